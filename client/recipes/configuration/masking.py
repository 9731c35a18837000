"""Masking of the secrets in a text, which are recognized by their names and formats. No I/O.

Masking keeps secrets out of deployment logs, screen shares and screenshots. It is not access
control: a user who may read a key in etcd can reveal its value.

The text may be truncated or malformed, so it is scanned instead of parsed. Each scan continues
after the value that it has measured, which keeps the time linear.
"""

import re
from collections.abc import Callable, Iterable, Iterator
from typing import Final, Protocol

from .secret_names import AUTH_VALUE, name_of

type Span = tuple[int, int]
type Cover = Callable[[str], str]
"""A function that returns the replacement for a secret."""

DOTS: Final = "••••••••"
"""The replacement for a secret. Its length does not depend on the secret's."""
PAIR_NAMES: Final = ("name", "key", "parameterkey")
PAIR_VALUES: Final = ("value", "parametervalue")
"""The members of a pair such as ``{"name": "DB_PASSWORD", "value": "..."}``, in lowercase."""

_SECRET_FORMAT: Final = re.compile(
    r"-----BEGIN [A-Z ]{0,20}PRIVATE KEY[A-Z ]{0,10}-----(?s:(.*?))(?:-----END|\Z)"
    # The password in a URL may have a slash, but a port may be followed by a path with an @
    r"|://[^\s:/\"'\[]*+:(?![0-9]{2,5}(?:/|\?\w++=|,[\w.-]++:[0-9]))"
    r"((?:(?!://)[^\s\"'])+)@"
    r"|://(?=[A-Za-z_-]*+[0-9])([\w-]{20,}+)@"  # a token as the user of a URL, as in a Sentry DSN
    r"|:([^\s:/\"']{1,500})@(?:tcp|unix)\("  # the password in a Go MySQL DSN
    r"|(?:hooks\.slack\.com/services|discord\.com/api/webhooks|/open-apis/bot/v2/hook)/([\w/-]+)"
    r"|\bBearer ([\w.~+/=-]{20,})"
    rf"|(?<![A-Za-z])(?i:auth)\\?[\"']? ?[:=] ?\\?[\"']?({AUTH_VALUE})"  # as Docker stores it
    r"|\blogin \S{1,200}+ password (\S+)"  # .netrc
    r"|(?<![\w-])("
    r"eyJ[\w-]{8,}+\.[\w-]{8,}+\.[\w-]*"  # a JWT
    r"|(?:gh[oprsu]_|github_pat_|glpat-|xox[abprs]-|[rs]k_live_|sk-)[\w-]{20,}"
    r")"
)

_NAME: Final = r"[\w.-]{1,200}+"
_EQUALS: Final = r"\\?[\"']?[ \t]{0,80}+[:=](?!//)[ \t]*+"
_ASSIGNMENT: Final = re.compile(rf"(?<![\w.-])({_NAME}){_EQUALS}")
"""The start of ``name: value`` or ``name = value`` in JSON, YAML, TOML, .env or a query string."""
_ARGUMENT: Final = re.compile(
    rf"(?<![\w-])--?(?!-?no-)({_NAME})"
    r"(?:[\"']?[ \t]*+\r?\n[ \t]*+- ++|\\?[\"'],\s*+|[ \t]++(?:\\\r?\n[ \t]*+)?)(?!\\?[\"']?-)"
    rf"|(?m:^)[ \t]*+(?!-)({_NAME})[ \t]++(?=(?:[^\s:=]\S*+|\"[^\"\n]*+\";?)[ \t\r]*+(?:#|(?m:$)))"
    r"|\b(requirepass|masterauth)[ \t]++(?![:=])"
)
"""The start of ``--name value``, also in a list of arguments, or of a line ``name value``."""
_TWO_WORDS: Final = re.compile(r"(?i:password|passphrase|secret|token|credential|pass)s? [a-z]+\.?")
"""A whole text such as ``Password rotation``."""
_ELEMENT: Final = re.compile(r"<([\w.:-]{1,200}+)(\s[^<>]*+)?(?<!/)>")
_NAME_ATTRIBUTE: Final = re.compile(rf"\s(?:name|key)=\\?[\"']({_NAME})")
_CHILD_ELEMENT: Final = re.compile(r"\s*+<(?!!\[CDATA)")
_PAIR_MEMBER: Final = re.compile(
    rf"(?i)(?<![\w.-])({'|'.join(PAIR_NAMES + PAIR_VALUES)})(?:{_EQUALS}|(?<=<name)>|(?<=<value)>)"
)
_PAIR_NAME: Final = re.compile(r"\\?[\"']?([\w./:-]{0,200})")
_PAIR_END: Final = re.compile(r"\}\s*+[,\]]|\n[ \t]*+(?:- |\[)|/>|</(?!name>|value>)")
_SENTENCE: Final = re.compile(r"(?<=: )[A-Z][a-z]++ [a-z]")

_QUOTED: Final = re.compile(
    r'(?s)"""(.*?)(?:"""|\Z)|"((?:[^"\\]|\\.)*+)|\'((?:[^\']|\'\')*+)|\\"(.*?)(?:\\"|\Z)'
)
_JSON_SCALAR: Final = re.compile(r"[^\s,}\]]*")
_DELIMITED_WORD: Final = re.compile(r"\w++(?=, |\}| ++#)")
"""A value in YAML's flow style, or before a comment."""
_SHELL_WORD: Final = re.compile(r"[^\s\"']*")
_REST_OF_WORD: Final = re.compile(r"[^\s,;}\]\"'\\<][^\s\"']*")
_BLOCK_START: Final = re.compile(r"(?:[|>][+-]?)?[ \t]*+\r?\n")
_LINE: Final = re.compile(r"[^\r\n]*")
_BRACKET: Final = re.compile(r'"(?:[^"\\]|\\.?)*+"?|[\[\]{}]')
_INDENTED_LINE: Final = re.compile(r"(?:[ \t\r]*+\n)*+( *+)([^\r\n]*+)")


def dots(_secret: str) -> str:
    """Return the usual replacement for a secret."""
    return DOTS


class Masker(Protocol):
    """A function with the signature of :func:`mask`."""

    def __call__(self, name: str, text: str, cover: Cover = dots) -> str: ...


def mask(name: str, text: str, cover: Cover = dots) -> str:
    """Return a value's text with its secrets replaced.

    Args:
        name: The value's key or dotted path. If it names a secret, the whole text is replaced.
        text: The value, or its beginning.
        cover: Returns the replacement for each secret.
    """
    return cover(text) if name_of(name).hides(text) else covered(text, secret_spans(text), cover)


def secret_spans(text: str, *, is_message: bool = False) -> list[Span]:
    """Return where a text has secrets. The spans may overlap.

    ``is_message`` spares a sentence after a name, as in ``password: Field required``.
    """
    spans = [found.span(found.lastindex or 0) for found in _SECRET_FORMAT.finditer(text)]
    spans += _assigned_secrets(text, is_message=is_message)
    for scan in (_argument_secrets, _element_secrets, _paired_secrets):
        spans += scan(text)
    return spans


def covered(text: str, spans: Iterable[Span], cover: Cover = dots) -> str:
    """Return a text with each span replaced. Spans that overlap or touch are replaced as one."""
    joined: list[Span] = []
    for start, end in sorted(spans):
        if joined and start <= joined[-1][1]:
            joined[-1] = joined[-1][0], max(end, joined[-1][1])
        else:
            joined.append((start, end))
    parts, position = [], 0
    for start, end in joined:
        parts += [text[position:start], cover(text[start:end])]
        position = end
    return "".join([*parts, text[position:]])


def _assigned_secrets(text: str, *, is_message: bool) -> Iterator[Span]:
    """Yield each value that the text assigns to a secret's name."""
    position = 0
    while found := _ASSIGNMENT.search(text, position):
        position, name = found.end(), name_of(found[1])
        is_section = text.startswith(("{", "\r", "\n"), position)
        if not (name.is_secret_section if is_section else name.is_secret):
            continue
        if is_message and _SENTENCE.match(text, position):
            continue
        word = _DELIMITED_WORD.match(text, position)
        if word and not name.hides(word[0]):
            continue
        start, position = _value_span(text, found)
        if (name.below("value") if is_section else name).hides(text[start:position]):
            yield start, position


def _argument_secrets(text: str) -> Iterator[Span]:
    """Yield each value that follows a secret's name after a space, as in ``--password x``."""
    if _TWO_WORDS.fullmatch(text):
        return
    position = 0
    while found := _ARGUMENT.search(text, position):
        position, name = found.end(), name_of(found[found.lastindex or 0])
        if name.is_secret:
            start, position = _quoted_or(_SHELL_WORD, text, position)
            is_bracket = text[start:position] in ("{", "[", "(")
            if not is_bracket and name.hides(text[start:position].removesuffix(";")):
                yield start, position


def _element_secrets(text: str) -> Iterator[Span]:
    """Yield the content of each XML element whose tag or ``name`` attribute names a secret."""
    position = 0
    while found := _ELEMENT.search(text, position):
        position = found.end()
        attribute = _NAME_ATTRIBUTE.search(found[2] or "")
        name = name_of(found[1])
        if attribute and not name.is_secret:
            name = name_of(attribute[1])
        if _CHILD_ELEMENT.match(text, position):
            name = name.below("value")
        if name.is_secret:
            start, position = _content_span(text, found)
            if name.hides(text[start:position]):
                yield start, position


def _paired_secrets(text: str) -> Iterator[Span]:
    """Yield each ``value`` next to a ``name`` that holds a secret's name, in either order."""
    position = 0
    value: re.Match[str] | None = None
    name: re.Match[str] | None = None
    while found := _PAIR_MEMBER.search(text, position):
        position = found.end()
        if found[1].lower() in PAIR_VALUES:
            value = found
        else:
            name = _PAIR_NAME.match(text, position)
        if name is None or value is None:
            continue

        if (judged := name_of(name[1])).is_secret:
            is_element = value[0].endswith(">")
            start, end = _content_span(text, value) if is_element else _value_span(text, value)
            position = max(position, end)
            between = (name.end(), value.start()) if value is found else (end, found.start())
            if not _PAIR_END.search(text, *between) and judged.hides(text[start:end]):
                yield start, end
        # The later member may still belong to the next pair.
        name, value = (None, value) if value is found else (name, None)


def _content_span(text: str, tag: re.Match[str]) -> Span:
    end = text.find(f"</{tag[1]}", tag.end())
    return tag.end(), end if end >= 0 else len(text)


def _value_span(text: str, assignment: re.Match[str]) -> Span:
    start = assignment.end()
    if text.startswith(("{", "["), start):
        end = _closing_bracket(text, start)
        rest = _REST_OF_WORD.match(text, end)  # A password may start with brackets.
        return start, rest.end() if rest else end
    if block := _BLOCK_START.match(text, start):
        return _indented_block(text, assignment.start(), block.end())
    is_json = text.startswith('"', assignment.end(1))
    return _quoted_or(_JSON_SCALAR if is_json else _LINE, text, start)


def _quoted_or(unquoted: re.Pattern[str], text: str, start: int) -> Span:
    found = _QUOTED.match(text, start) or unquoted.match(text, start)
    return found.span(found.lastindex or 0) if found else (start, start)


def _closing_bracket(text: str, start: int) -> int:
    """Return the position after the bracket that closes the one at ``start``, or the text's end."""
    depth = 0
    for token in _BRACKET.finditer(text, start):
        depth += (token[0] in ("{", "[")) - (token[0] in ("}", "]"))
        if not depth:
            return token.end()
    return len(text)


def _indented_block(text: str, name_start: int, start: int) -> Span:
    """Return the span of the YAML lines from ``start`` on that belong to the name above them."""
    column = name_start - text.rfind("\n", 0, name_start) - 1
    first, end = None, start
    while (line := _INDENTED_LINE.match(text, end)) and line[2]:
        is_item = len(line[1]) == column and line[2].startswith("- ")
        if len(line[1]) <= column and not is_item:
            break
        first, end = first or line.start(2), line.end()
    return first or start, end
