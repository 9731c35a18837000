"""The format that a file's name implies."""

import re
from collections.abc import Mapping
from typing import Final, Literal, TypeAlias, get_args

Format: TypeAlias = Literal["toml", "yaml", "json", "env", "properties", "jsonc", "ini"]
FORMATS: Final[tuple[Format, ...]] = get_args(Format)
WRITABLE_FORMATS: Final[tuple[Format, ...]] = tuple(each for each in FORMATS if each != "ini")
"""INI has no lists and no deeper levels."""

_BY_SUFFIX: Final[Mapping[str, Format]] = {
    "yml": "yaml",
    "cfg": "ini",
    "cnf": "ini",
    **{name: name for name in FORMATS},
}
_SUFFIX: Final = re.compile(
    rf"(?:^|\.)({'|'.join(_BY_SUFFIX)})(?:\.(?:bak|default|dist|example|local|sample|template))*$"
)
_ENV_FILE: Final = re.compile(r"\.env[._-]|^\.flaskenv$")


def format_of(name: str) -> Format | None:
    """Return the format that a file name implies, such as ``env`` for ``.env.production``."""
    if "." in name and (suffix := _SUFFIX.search(name.lower())):
        return _BY_SUFFIX[suffix[1]]
    return "env" if _ENV_FILE.search(name.lower()) else None
