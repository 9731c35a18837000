"""Parse a configuration file as editors save it."""

import re
from contextlib import suppress
from functools import reduce
from io import StringIO
from operator import getitem
from pathlib import Path
from typing import Any, Final, NamedTuple

from ...base.extras import install
from ...base.text.limits import MAX_FILE_BYTES
from ...base.text.nesting import TooDeep, check_depth, parse_toml
from ...base.text.text_files import UndecodableText, decode_text, paste_hint, read_limited
from ..errors import ConfigError
from ..formats.suffixes import format_of
from ..paths import full_path, usable_path
lazy from ..formats.json_file import read_json
lazy from ..formats.yaml_file import read_yaml
lazy from ..formats.yaml_scalars import Scalar, with_values

_SYNTAXES: Final = {"yaml": "YAML", "json": "JSON", "jsonc": "JSON"}
_OTHER_SUFFIX: Final = "; for YAML or JSON, the name must end in .yaml or .json"
_WITHOUT_SCHEMA: Final = ("balancer_options", "balancers", "grpc_options")
_MAX_REPARSED_CHARACTERS: Final = 200_000
_VARIABLE: Final = re.compile(r"^(export +)?[A-Z][A-Z\d_]* *=", re.MULTILINE)
_ENV_ADVICE: Final = (
    "is a .env file; load its ETCD_PINWHEEL_ variables into the environment instead, for example "
    "with dotenv.load_dotenv() or uv run --env-file"
)


class Document(NamedTuple):
    """A parsed file."""

    name: str
    text: str
    syntax: str
    values: dict[str, Any]

    def line_of(self, *path: str) -> int | None:
        """Return the line that defines a key, given the keys that lead to it.

        The parsers report no positions. So each place that has the key's text is renamed in turn,
        until the parser finds the new name in the right table.
        """
        *tables, key = path
        places = [each.start() for each in re.finditer(rf"(?<![\w-]){re.escape(key)}", self.text)]
        for at in places[: 1 + _MAX_REPARSED_CHARACTERS // (len(self.text) + 1)]:
            with suppress(ConfigError, LookupError, TypeError):
                if len(places) > 1:
                    text = f"{self.text[:at]}renamed-{self.text[at:]}"
                    values = _parse(self.name, text, self.syntax).values
                    reduce(getitem, (*tables, f"renamed-{key}"), values)
                return self.text.count("\n", 0, at) + 1
        return None


def load_toml(name: str) -> dict[str, Any]:
    """Parse a TOML file. Raises ConfigError."""
    return _parse(name, _read(name), "TOML").values


def load_document(name: str) -> Document:
    """Parse a TOML file, or else a YAML or JSON file with such a name. Raises ConfigError.

    TOML may have any name. This is unambiguous, because no YAML or JSON mapping is valid TOML.
    """
    text, named_format = _read(name), format_of(Path(name).name)
    if syntax := _SYNTAXES.get(str(named_format)):
        with suppress(ConfigError):
            return _parse(name, text, "TOML")
        return _parse(name, text, syntax)
    if named_format == "env" and _VARIABLE.search(text):
        raise ConfigError(name, _ENV_ADVICE)
    return _parse(name, text, "TOML", "" if named_format == "toml" else _OTHER_SUFFIX)


def _read(name: str) -> str:
    path = name
    try:
        path = full_path(name)
        text = decode_text(read_limited(usable_path(path), MAX_FILE_BYTES))
    except OSError as error:
        where = "" if path == name else f" ({path})"
        raise ConfigError(name, f"cannot be read: {error.strerror}{where}") from error
    except UndecodableText as error:
        raise ConfigError(name, f"{error}; save it as UTF-8") from error
    except ValueError as error:  # a null character in the name
        raise ConfigError(name, f"cannot be read: {error}") from error
    return StringIO(text, newline=None).read()  # normalizes line endings


def _parse(name: str, text: str, syntax: str, advice: str = "") -> Document:
    try:
        document = {"TOML": parse_toml, "YAML": _parse_yaml, "JSON": _parse_json}[syntax](text)
        repr(document)  # fails for a hexadecimal integer that is too long for an error message
    except ImportError as error:
        raise ConfigError(name, f"YAML requires ruamel.yaml: {install('yaml')}") from error
    except TooDeep, RecursionError:
        raise ConfigError(name, f"cannot be read: {TooDeep()}") from None
    except Exception as error:  # ruamel.yaml raises many types for malformed input
        problem = f"is not {syntax}: {error}{paste_hint(text) or advice}"
    else:
        return _document(name, text, syntax, document)
    # Raised outside the handler, because a parser's error holds the file, which may have a password
    raise ConfigError(name, problem)


def _document(name: str, text: str, syntax: str, document: object) -> Document:
    if not isinstance(document, dict):
        raise ConfigError(name, f"must be a mapping of settings; got {type(document).__name__}")
    values = {str(key): value for key, value in document.items()}  # YAML has keys of any type
    return Document(name, text, syntax, values)


def _parse_json(text: str) -> Any:
    return read_json(text)


def _parse_yaml(text: str) -> Any:
    documents = read_yaml(text)
    if len(documents) > 1:
        raise ValueError(f"it has {len(documents)} documents; keep only one")
    document = documents[0] if documents else {}
    check_depth(document)  # aliases add depth that the parser does not see
    table = document.get("etcd_pinwheel", document) if isinstance(document, dict) else None
    if isinstance(table, dict):
        with_values([table.get(name) for name in _WITHOUT_SCHEMA], _check_not_false)
        cluster_id = table.get("cluster_id")
        # Only a hexadecimal ID is written with a leading zero
        if isinstance(cluster_id, Scalar) and re.match(r"0[0-9]", cluster_id.text):
            table["cluster_id"] = cluster_id.text
    return with_values(document, _value)


def _value(scalar: Scalar) -> Any:
    """Return a scalar's meaning in the document's version of YAML, for the schema to check."""
    # After a %YAML 1.1 directive, only the older meaning of y and n is a boolean
    return scalar.value_1_1 if scalar.text in ("y", "Y", "n", "N") else scalar.value


def _check_not_false(scalar: Scalar) -> None:
    """Raise ValueError for ``off`` and ``no``, which would be truthy strings."""
    if scalar.value_1_1 is False and _value(scalar) is not False:
        raise ValueError(scalar.describe_ambiguity())
