"""Heuristics that recognize secrets by their names and formats. No I/O.

Masking keeps secrets out of screen shares and screenshots. It is not access control: a user who may
read a key in etcd can reveal its value.
"""

import re
from collections.abc import Callable, Iterator, Mapping
from typing import Final, TypeAlias

Masker: TypeAlias = Callable[[str, str], str]
"""A function with the signature of :func:`mask`."""

DOTS: Final = "••••••••"
"""The replacement for a secret. Its length does not depend on the secret's."""

_WORD: Final = re.compile(r"[A-Z]+(?![a-z])|[A-Z]?[a-z]+|密[码钥]")
_SECRET_WORD: Final = re.compile(
    r"(?:passwords?|passwd|passphrase|secrets?|token|credentials?|密[码钥]"
    r"|\b(?:pass|pwd|authorization)"
    r"|(?:access|api|auth|bearer) ?tokens"  # other plurals are counts, as in max_tokens
    r"|(?:access|account|aes|api|app|auth|client|encryption|hmac|jwt|license|master|private|secret"
    r"|signing|ssh|tls) ?keys?)\b"
)
_ATTRIBUTE: Final = re.compile(
    r"age|algorithm|attempts|audience|count|days|enabled|endpoint|expiration|expiry|file|header"
    r"|hours|id|interval|issuer|len|length|lifetime|limit|minutes|ms|name|path|policy|prefix|rate"
    r"|seconds|size|threshold|timeout|ttl|type|uri|url|version"
)
"""A last word with which a name describes a secret instead of holding it, as in ``token_ttl``."""
_COMPONENT: Final = re.compile(r"bucket|cache|manager|reset|server|service")
"""A last word with which a section or prefix names a component, as in ``token-service/port``."""
_SEPARATOR: Final = re.compile(r"[./](?!(?i:key))")
"""The end of a section or prefix. ``api.key`` is one name."""

_SECRET_FORMAT: Final = re.compile(
    r"-----BEGIN [A-Z ]{0,20}PRIVATE KEY[A-Z ]{0,10}-----(?s:(.*?))(?:-----END|\Z)"
    r"|://[^\s:/@\"']{0,200}:([^\s/\"']{1,500})@"  # the password in a URL
    r"|://([0-9a-f]{32,64})@"  # a key as the user of a URL, as in a Sentry DSN
    r"|:([^\s:/\"']{1,500})@(?:tcp|unix)\("  # the password in a Go MySQL DSN
    r"|(?:hooks\.slack\.com/services|discord\.com/api/webhooks|/open-apis/bot/v2/hook)/([\w/-]+)"
    r"|\bBearer ([\w.~+/=-]{20,})"
    r"|(?<![\w-])("
    r"eyJ[\w-]{8,}\.[\w-]{8,}\.[\w-]*"  # a JWT
    r"|(?:gh[oprsu]_|github_pat_|glpat-|xox[abprs]-|[rs]k_live_|sk-)[\w-]{20,}"
    r")"
)
_ASSIGNMENT: Final = re.compile(r"(?<![\w.-])([\w.-]{1,200})\\?[\"']?[ \t]{0,80}[:=](?!//)[ \t]*")
"""The start of ``name: value`` or ``name = value`` in JSON, YAML, TOML, .env or a query string."""
_QUOTED: Final = re.compile(
    r'(?s)"""(.*?)(?:"""|\Z)|"((?:[^"\\]|\\.)*)|\'((?:[^\']|\'\')*)|\\"(.*?)(?:\\"|\Z)'
)
_JSON_SCALAR: Final = re.compile(r"[^\s,}\]]*")
_BLOCK_START: Final = re.compile(r"(?:[|>][+-]?)?[ \t]*\r?\n")
_LINE: Final = re.compile(r"[^\r\n]*")
_BRACKET: Final = re.compile(r'"(?:[^"\\]|\\.?)*"?|[\[\]{}]')
_NOT_SECRET: Final = re.compile(r"(?i)\s*(?:true|false|null|\{\}|\[\]|secret://\S*|)\s*")


def looks_secret(name: str, value: object) -> bool:
    """Return whether a JSON value is or contains a secret.

    Booleans, empty values and ``secret://`` references are never secrets.

    Args:
        name: The value's key or dotted path.
        value: A string, number, list or mapping.
    """
    pending = [(name, value)]
    while pending:
        path, item = pending.pop()
        if isinstance(item, Mapping):
            pending += [(f"{path}.{key}", each) for key, each in item.items()]
        elif isinstance(item, list | tuple):
            pending += [(path, each) for each in item]
        elif item is not None and mask(path, str(item)) != str(item):
            return True
    return False


def mask(name: str, text: str) -> str:
    """Return a value's text with its secrets replaced by dots.

    Args:
        name: The value's key or dotted path. If it names a secret, the whole text is replaced.
        text: The value, or its beginning.
    """
    if _is_secret_name(name):
        return text if _NOT_SECRET.fullmatch(text) else DOTS
    formats = (found.span(found.lastindex or 0) for found in _SECRET_FORMAT.finditer(text))
    parts, position = [], 0
    for start, end in sorted([*formats, *_assigned_secrets(text)]):
        if start >= position:
            parts += [text[position:start], DOTS]
        position = max(position, end)
    return "".join([*parts, text[position:]])


def _is_secret_name(name: str) -> bool:
    parts = [words for part in _SEPARATOR.split(name) if (words := _words(part))]
    if not parts or _ATTRIBUTE.fullmatch(parts[-1][-1]):
        return False
    sections = [
        words
        for words in parts[:-1]
        if not (_ATTRIBUTE.fullmatch(words[-1]) or _COMPONENT.fullmatch(words[-1]))
    ]
    return any(_SECRET_WORD.search(" ".join(words)) for words in (*sections, parts[-1]))


def _words(name: str) -> list[str]:
    return [word.lower() for word in _WORD.findall(name)]


def _assigned_secrets(text: str) -> Iterator[tuple[int, int]]:
    """Yield the span of each value that the text assigns to a secret's name."""
    position = 0
    while found := _ASSIGNMENT.search(text, position):
        position = found.end()
        is_section = text.startswith(("{", "\r", "\n"), position)
        if _is_secret_name(f"{found[1]}.value" if is_section else found[1]):
            start, position = _value_span(text, found)
            if not _NOT_SECRET.fullmatch(text, start, position):
                yield start, position


def _value_span(text: str, assignment: re.Match[str]) -> tuple[int, int]:
    start = assignment.end()
    if quoted := _QUOTED.match(text, start):
        return quoted.span(quoted.lastindex or 0)
    if text.startswith(("{", "["), start):
        return start, _closing_bracket(text, start)
    if block := _BLOCK_START.match(text, start):
        return _indented_block(text, assignment.start(), block.end())
    is_json = text.startswith('"', assignment.end(1))
    plain = (_JSON_SCALAR if is_json else _LINE).match(text, start)
    return start, plain.end() if plain else start


def _closing_bracket(text: str, start: int) -> int:
    """Return the position after the bracket that closes the one at ``start``, or the text's end."""
    depth = 0
    for token in _BRACKET.finditer(text, start):
        depth += (token[0] in ("{", "[")) - (token[0] in ("}", "]"))
        if not depth:
            return token.end()
    return len(text)


def _indented_block(text: str, name_start: int, start: int) -> tuple[int, int]:
    """Return the span of the YAML lines from ``start`` on that belong to the name above them."""
    column = name_start - text.rfind("\n", 0, name_start) - 1
    lines = re.compile(rf"\s*?^(?: {{{column + 1},}}| {{{column}}}(?=- ))([^\r\n]*)", re.MULTILINE)
    if (first := lines.match(text, start)) is None:
        return start, start
    last = first
    while following := lines.match(text, last.end()):
        last = following
    return first.start(1), last.end()
