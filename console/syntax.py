"""Syntax checks for JSON and YAML values, with the position of the first error.

Only syntax matters, so custom YAML tags and multiple documents are valid. YAML is checked as a
stream of parser events, which never expands an alias or constructs an object.
"""

import asyncio
import json
import re
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field
from typing import Any, Final, Literal, TypeAlias, cast, get_args

from ruamel.yaml import YAML, events
from ruamel.yaml.error import MarkedYAMLError
from ruamel.yaml.reader import ReaderError

from ..base.text.nesting import MAX_DEPTH
from ..base.text.yaml_tabs import TabScanner
from ..client.errors import InvalidArgument
from ..client.formats.suffixes import format_of
from .fields import Fields
from .view_context import ViewContext

Language: TypeAlias = Literal["json", "yaml", "text"]

MAX_CHARACTERS: Final[Mapping[Language, int]] = {"json": 2 << 20, "yaml": 256 << 10}
"""The longest text that is checked. The YAML parser is pure Python and needs seconds for this."""

_MESSAGES: Final = {
    "too-large": "the text is too long to check",
    "too-deep": f"nesting deeper than {MAX_DEPTH} levels cannot be checked",
    "unclosed-string": "the string has no closing quote",
    "bad-escape": "invalid escape sequence",
    "control-character": "control characters are not allowed here",
    "expected-value": "expected a value; strings need double quotes",
    "expected-name": "expected a property name in double quotes",
    "expected-colon": "a ':' or the space after it is missing",
    "expected-comma": "expected ',' or a closing bracket",
    "extra-data": "unexpected text after the end of the value",
    "trailing-comma": "JSON does not allow a trailing comma",
    "comment": "JSON does not allow comments",
    "not-a-number": "JSON does not allow NaN or Infinity",
    "unexpected-colon": "unexpected ':'; check this line and the one above, or quote the value",
    "indentation": "this does not fit the enclosing block; check the indentation and quotes",
    "tab": "indentation must use spaces, not tabs",
    "reserved-character": "a string that starts with this character must be quoted",
    "undefined-alias": "the alias has no anchor; a string that starts with '*' must be quoted",
    "duplicate-key": "duplicate key",
    "unknown-version": "the YAML version must be 1.1 or 1.2",
}
"""The message for each cause. page/text/zh/editor.js has the translations."""
_JSON_CAUSES: Final = {
    "Unterminated string": "unclosed-string",
    "Invalid \\": "bad-escape",
    "Invalid control character": "control-character",
    "Expecting value": "expected-value",
    "Expecting property name": "expected-name",
    "Expecting ':'": "expected-colon",
    "Expecting ','": "expected-comma",
    "Extra data": "extra-data",
}
_YAML_CAUSES: Final = {
    "found unexpected end of stream": "unclosed-string",
    "found unexpected document separator": "unclosed-string",
    "found unknown escape": "bad-escape",
    "expected escape sequence": "bad-escape",
    "could not find expected ':'": "expected-colon",
    "expected ',' or": "expected-comma",
    "mapping values are not allowed": "unexpected-colon",
    "expected <block end>": "indentation",
    "found character": "reserved-character",
}
"""Causes by the start of the parser's message."""

_JSON_TOKEN: Final = re.compile(r'"(?:[^"\\]|\\.)*+"?|([\[{])|([\]}])|(NaN|-?Infinity)')
_JSON_START: Final = re.compile(r'\s*+(?:\{\s*+["}]|\[\s*+[\[{"\]])')
_YAML_START: Final = re.compile(r"%YAML |---\s*$")
_YAML_KEY: Final = re.compile(r"(?:- +)?[\w./-]+:(?:\s|$)")
_SAMPLE_CHARACTERS: Final = 4096


@dataclass(frozen=True, slots=True)
class SyntaxProblem:
    """The first syntax error in a text. Lines and columns start at 1 and count code points."""

    line: int
    column: int
    message: str
    cause: str = ""
    """The key by which the page translates the message. Empty for rare parser errors."""


def language_of(name: str, text: str) -> Language:
    """Return the language of a key's value, from the key's extension or else from the content.

    Broken content is still recognized by how it starts. Almost any text is valid YAML, so YAML
    needs a document marker, or a key on the first line and more structure on the second.
    """
    match format_of(name.rpartition("/")[2]):
        case "json":
            return "json"
        case "yaml":
            return "yaml"
        case None | "ini" if not name.lower().endswith((".txt", ".md", ".ini", ".xml")):
            return _language_of_content(text)
        case _:
            return "text"


def _language_of_content(text: str) -> Language:
    sample = text[:_SAMPLE_CHARACTERS]
    if _JSON_START.match(sample) and not re.match(r"\s*\[\[[^\W\d][\w.-]*\]\]", sample):  # TOML
        return "json"
    if sample.lstrip().startswith("[") and check_syntax(text, "json") is None:
        return "json"
    lines = [line for line in sample.splitlines() if line.strip()[:1] not in ("", "#")]
    if len(lines) < 2:
        return "text"
    first, second = lines[:2]
    opens_block = first.rstrip().endswith(":") and second.lstrip().startswith("- ")
    is_mapping = _YAML_KEY.match(first) and (opens_block or _YAML_KEY.match(second.lstrip()))
    return "yaml" if is_mapping or _YAML_START.match(first) else "text"


def check_syntax(text: str, language: Language) -> SyntaxProblem | None:
    """Return the first syntax error, or None if the text is valid or blank.

    A text that is too long or too deeply nested to check is reported as a problem too. Checking
    YAML can take seconds, so call this function in a thread.
    """
    if language == "text" or not text.strip():
        return None
    if len(text) > MAX_CHARACTERS[language]:
        return _problem(text, MAX_CHARACTERS[language], "too-large")
    return _check_json(text) if language == "json" else _check_yaml(text)


async def preview(context: ViewContext, fields: Fields) -> Mapping[str, SyntaxProblem | None]:
    """Check the request's ``text`` in its ``language``, without blocking the event loop."""
    text, language = fields.text("text"), fields.text("language")
    if language not in get_args(Language):
        raise InvalidArgument(f"language must be 'json', 'yaml' or 'text'; got {language!r:.40}")
    return {"problem": await asyncio.to_thread(check_syntax, text, cast("Language", language))}


def _problem(text: str, offset: int, cause: str, fallback: str = "") -> SyntaxProblem:
    lines = re.split(r"\r\n?|\n", text[:offset])
    return SyntaxProblem(len(lines), len(lines[-1]) + 1, _MESSAGES.get(cause, fallback), cause)


def _cause_of(message: str, causes: Mapping[str, str]) -> str:
    return next((cause for start, cause in causes.items() if message.startswith(start)), "")


def _check_json(text: str) -> SyntaxProblem | None:
    offset, cause = _json_limit(text)
    try:
        json.loads(text[:offset], parse_int=str)  # int() rejects very long numbers.
    except json.JSONDecodeError as error:
        if not cause or error.pos < offset:
            return _json_problem(text, error)
    return _problem(text, offset, cause) if cause else None


def _json_limit(text: str) -> tuple[int, str]:
    """Return the offset and cause of the first error that ``json.loads`` would not locate."""
    depth = 0
    for token in _JSON_TOKEN.finditer(text):
        opening, closing, constant = token.groups()
        depth += bool(opening) - bool(closing)
        if constant or depth > MAX_DEPTH:
            return token.start(), "not-a-number" if constant else "too-deep"
    return len(text), ""


def _json_problem(text: str, error: json.JSONDecodeError) -> SyntaxProblem:
    after = text[error.pos :]
    if after.startswith(("//", "/*", "#")):
        return _problem(text, error.pos, "comment")
    if error.msg.startswith("Illegal trailing comma"):
        return _problem(text, error.pos, "trailing-comma")
    cause = _cause_of(error.msg, _JSON_CAUSES)
    if cause == "control-character" and after.startswith(("\r", "\n")):
        cause = "unclosed-string"
    return _problem(text, error.pos, cause, error.msg)


class _ScanFailed(Exception):
    """A scanner failure. The arguments are its offset and its cause."""


class _Scanner(TabScanner):
    """A scanner that locates the errors that are raised without a position."""

    def fetch_more_tokens(self) -> Any:
        try:
            return super().fetch_more_tokens()
        except ValueError, OverflowError:  # An escape sequence beyond Unicode.
            raise _ScanFailed(self.reader.index, "bad-escape") from None


def _check_yaml(text: str) -> SyntaxProblem | None:
    yaml = YAML(typ="safe", pure=True)
    yaml.Scanner = _Scanner
    try:
        return _check_events(text, yaml.parse(text))
    except MarkedYAMLError as error:
        return _yaml_problem(text, error)
    except ReaderError as error:
        return _problem(text, error.position, "control-character")
    except _ScanFailed as error:
        return _problem(text, *error.args)
    except AssertionError:  # ruamel.yaml asserts that it knows the version.
        return _problem(text, max(text.find("%YAML"), 0), "unknown-version")


def _yaml_problem(text: str, error: MarkedYAMLError) -> SyntaxProblem:
    cause, offset = _cause_of(str(error.problem), _YAML_CAUSES), error.problem_mark.index
    if text.startswith("\t", offset):
        cause = "tab"
    elif cause in ("unclosed-string", "expected-colon"):
        offset = error.context_mark.index  # The parser notices these errors lines later.
    return _problem(text, offset, cause, str(error.problem))


@dataclass(slots=True)
class _Collection:
    """A YAML mapping or sequence that is still open."""

    is_mapping: bool
    children: int = 0
    keys: set[tuple[Any, ...]] = field(default_factory=set)

    def add(self, event: Any) -> bool:
        """Count a child node, and return whether it is a duplicate key."""
        self.children += 1
        is_key = self.is_mapping and self.children % 2 == 1
        if not is_key or not isinstance(event, events.ScalarEvent) or event.value == "<<":
            return False
        key = (event.tag, event.value, event.style is None)  # 1 and "1" are different keys.
        is_duplicate = key in self.keys
        self.keys.add(key)
        return is_duplicate


def _check_events(text: str, stream: Iterable[Any]) -> SyntaxProblem | None:
    """Find the errors that the parser leaves to later stages."""
    anchors: set[str] = set()
    stack: list[_Collection] = []
    for event in stream:
        offset = event.start_mark.index
        if isinstance(event, events.DocumentStartEvent):
            anchors.clear()
        elif isinstance(event, events.CollectionEndEvent):
            stack.pop()
        elif isinstance(event, events.NodeEvent):
            if isinstance(event, events.AliasEvent) and event.anchor not in anchors:
                return _problem(text, offset, "undefined-alias")
            anchors.add(event.anchor)
            if stack and stack[-1].add(event):
                return _problem(text, offset, "duplicate-key")
            if isinstance(event, events.CollectionStartEvent):
                stack.append(_Collection(isinstance(event, events.MappingStartEvent)))
            if len(stack) > MAX_DEPTH:
                return _problem(text, offset, "too-deep")
    return None
