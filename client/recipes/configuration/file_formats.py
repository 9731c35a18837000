"""The supported file formats. Each imports its library on first use, because most are optional."""

from __future__ import annotations

import json
import re
from collections.abc import Mapping, Sequence
from typing import Any, Final, get_args

from ....nesting import parse_toml
from .file_options import Format
from .json_file import read_json
from .values import all_values

FORMATS: Final[tuple[Format, ...]] = get_args(Format)

_BY_SUFFIX: Final[Mapping[str, Format]] = {"yml": "yaml", **{name: name for name in FORMATS}}
_SUFFIX: Final = re.compile(
    rf"(?:^|\.)({'|'.join(_BY_SUFFIX)})(?:\.(?:bak|default|dist|example|local|sample|template))*$"
)
_ENV_FILE: Final = re.compile(r"\.env[._-]|^\.flaskenv$")


def format_of(name: str) -> Format | None:
    """Return the format that a file name implies, such as ``env`` for ``.env.production``."""
    if "." in name and (suffix := _SUFFIX.search(name.lower())):
        return _BY_SUFFIX[suffix[1]]
    return "env" if _ENV_FILE.search(name.lower()) else None


def parse(
    text: str, file_format: Format, *, use_environment: bool = True
) -> tuple[Sequence[Any], Sequence[str]]:
    """Return a file's documents and any warnings. Raises ValueError or ImportError."""
    match file_format:
        case "json" | "jsonc":
            return [read_json(text)], ()
        case "toml":
            return [parse_toml(text)], ()
        case "yaml":
            from .yaml_file import read_yaml

            documents, warnings = read_yaml(text)
            return [each for each in documents if each is not None], warnings
        case "env":
            from .env_file import read_env

            return [read_env(text, use_environment=use_environment)], ()
        case "properties":
            from .properties_file import read_properties

            return read_properties(text)


def serialize(values: Mapping[str, Any], file_format: Format) -> str:
    """Serialize JSON values. Raises ValueError or ImportError."""
    match file_format:
        case "json" | "jsonc":
            return json.dumps(values, ensure_ascii=False, indent=2) + "\n"
        case "toml":
            from tomli_w import dumps

            for path, value in all_values(values):
                if value is None:
                    raise ValueError(f"{path} is null, which TOML cannot hold")
            return dumps(values)
        case "yaml":
            from .yaml_file import write_yaml

            return write_yaml(values)
        case "env":
            from .env_file import write_env

            return write_env(values)
        case "properties":
            from .properties_file import write_properties

            return write_properties(values)
