"""The supported file formats. Each imports its library on first use, because most are optional."""

import json
from collections.abc import Mapping, Sequence
from typing import Any

lazy from tomli_w import dumps

from ....base.text.nesting import parse_toml
from ...formats.json_file import read_json
from ...formats.suffixes import Format
from .file_options import FileOptions
from .values import all_values
lazy from ...formats.yaml_file import read_yaml, write_yaml
lazy from .env_file import read_env, write_env
lazy from .ini_file import read_ini
lazy from .properties_file import read_properties, write_properties


def parse(
    text: str, file_format: Format, options: FileOptions
) -> tuple[Sequence[Any], Sequence[str]]:
    """Return a file's documents and any warnings. Raises ValueError or ImportError."""
    match file_format:
        case "json" | "jsonc":
            return [read_json(text)], ()
        case "toml":
            return [parse_toml(text)], ()
        case "yaml":
            return read_yaml(text), ()
        case "env":
            return [read_env(text, use_environment=options.use_environment)], ()
        case "properties":
            return read_properties(text, options)
        case "ini":
            return [read_ini(text)], ()


def serialize(values: Mapping[str, Any], file_format: Format) -> str:
    """Serialize JSON values. Raises ValueError or ImportError."""
    match file_format:
        case "json" | "jsonc":
            return json.dumps(values, ensure_ascii=False, indent=2) + "\n"
        case "toml":
            for path, value in all_values(values):
                if value is None:
                    raise ValueError(f"{path} is null, which TOML cannot hold")
            return dumps(values)
        case "yaml":
            return write_yaml(values)
        case "env":
            return write_env(values)
        case "properties":
            return write_properties(values)
        case "ini":
            raise ValueError("INI files can only be read")
