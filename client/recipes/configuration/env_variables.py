"""The expansion of variables in the values of a ``.env`` file.

``${...}`` follows the POSIX shell. Where a shell and python-dotenv give two plausible results, as
for ``$HOME`` and ``'${HOME}'``, the value is rejected, because its author may have meant either.

Messages quote only the variables in braces, because the rest of a value may be a password.
"""

import json
import os
import re
from collections import ChainMap
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from typing import Final

from dotenv.variables import Variable, parse_variables

from ....base.text.limits import Expansion
from ....base.text.nesting import MAX_DEPTH, TooDeep

_TOKEN: Final = re.compile(r"\$\$?\{|\$\w+|\$.|[^$}]+|.", re.ASCII | re.DOTALL)
_HEAD: Final = re.compile(r"([^\W\d][\w.]*)(:?[-+?]|(?=\}))")
_HEAD_WITH_HYPHENS: Final = re.compile(r"([\w.-]+)(:[-+?]|(?=\}))")
"""A shell has no such names, so ``${a-b}`` means this only if ``a-b`` is set."""
_SPECIAL_IN_BRACES: Final = re.compile(r"""["'\\`]|\$[\w(@*#?!$-]""")
_ESCAPED_DOLLAR: Final = re.compile(r"(?<!\\)(?:\\\\)*\\\$")
_MAYBE_JSON: Final = re.compile(r"[{\[][^$]*")
# Generated keys and password hashes have $ and ( at random, so these two patterns are narrow
_LIKELY_VARIABLE: Final = re.compile(
    r"""
    \A\$[A-Za-z_]\w*\Z                      # the whole value
    | (?<![A-Za-z0-9])\$[A-Z][A-Z0-9_]*\b   # an uppercase name at the start of a word
    | (?<!\$2[abxy]\$\d\d)                  # a longer one anywhere, except as a bcrypt salt
      \$[A-Z](?:\d*[A-Z_]){3}[A-Z0-9_]*\b
    """,
    re.VERBOSE,
)
_LIKELY_COMMAND: Final = re.compile(
    r"\A`.+`|\$\([^()\s]*\s|(?<![A-Za-z0-9])\$\((?:[A-Za-z_./]{3,}|\([^()]*\))\)"
)

_FOR_LITERALS: Final = "use a .yaml file for literal values"
_UNSUPPORTED: Final = (
    "${...} is unclosed or has an unsupported form; write ${NAME}, ${NAME:-default}, "
    f"${{NAME:+other}} or ${{NAME:?message}}, or {_FOR_LITERALS}"
)


@dataclass(frozen=True, slots=True)
class _Reference:
    """``${name}``, or a form such as ``${name:-word}``."""

    name: str
    operator: str
    word: list[str | _Reference] = field(default_factory=list)


class Variables:
    """The variables that a file has set so far, and optionally those of the environment."""

    def __init__(self, *, use_environment: bool) -> None:
        self.assigned: dict[str, str] = {}
        self._known: Mapping[str, str] = self.assigned
        self._searched = "earlier in the file"
        if use_environment:
            self._known = ChainMap(self.assigned, os.environ)
            self._searched += " or in the environment"
        self._expansion = Expansion("variables")

    def assign(self, name: str, value: str, written: str) -> None:
        """Expand a value and set a variable. Raises ValueError.

        ``written`` is the value as it is in the file, with its quotes and escapes.
        """
        if written.startswith("'"):
            if has_variable(value):
                raise ValueError(
                    "python-dotenv expands ${...} in single quotes, but a shell does not; "
                    f"use double quotes to expand it, or {_FOR_LITERALS}"
                )
            parts: Sequence[str | _Reference] = [value]
        else:
            _check_shell_syntax(value, written)
            parts = self._parse(value, is_quoted=written.startswith('"'))
        self.assigned[name] = "".join(self._expand(parts))

    def _parse(self, value: str, *, is_quoted: bool) -> list[str | _Reference]:
        whole = _Reference("", "")
        unclosed = [whole]
        position = 0
        while found := _TOKEN.match(value, position):
            token, position = found[0], found.end()
            inner = unclosed[-1]
            if token == "${":
                head = self._head(value, position)
                default = _json_at(value, head.end())
                position = head.end() + len(default)
                if not is_quoted and value.startswith("~", position):
                    raise ValueError("~ is not expanded; write ${HOME}, or use double quotes")
                unclosed.append(_Reference(head[1], head[2], [default]))
                inner.word.append(unclosed[-1])
                if len(unclosed) > MAX_DEPTH:
                    raise TooDeep
            elif token in ("}", "$}") and inner is not whole:
                unclosed.pop().word.append(token.removesuffix("}"))
            else:
                self._check_text(found, inner.operator)
                inner.word.append(token)
        if len(unclosed) > 1:
            raise ValueError(_UNSUPPORTED)
        return whole.word

    def _head(self, value: str, position: int) -> re.Match[str]:
        """Match the name and the operator that follow an opening brace."""
        head = _HEAD_WITH_HYPHENS.match(value, position)
        if head and head[1] in self._known:
            return head
        if head and head[2] and "-" in head[1]:
            raise ValueError(
                "a shell ends the name in ${a-b:-c} at the hyphen, but python-dotenv does not; "
                "use _ in the name"
            )
        if head := _HEAD.match(value, position):
            return head
        raise ValueError(_UNSUPPORTED)

    def _check_text(self, found: re.Match[str], operator: str) -> None:
        """Raise ValueError if a shell user would not expect this text to stay as it is.

        ``operator`` is that of the enclosing braces, and is empty outside braces.
        """
        token = found[0]
        if token == "$${":
            raise ValueError(f"shells and Compose read $${{ differently; {_FOR_LITERALS}")
        # A message never becomes a value. But an open quote could hide its closing brace.
        if operator.endswith("?") and token.count('"') % 2 == 0:
            return
        if operator and _SPECIAL_IN_BRACES.search(token):
            raise ValueError(
                "${...} cannot contain quotes, backslashes or a $NAME without braces; "
                "assign that text to a variable, and refer to it as in ${NAME:-${OTHER}}"
            )
        # The environment is not consulted, so that a file is valid or invalid on every machine
        is_assigned = token.startswith("$") and token[1:] in self.assigned
        if is_assigned or _LIKELY_VARIABLE.match(found.string, found.start()):
            raise ValueError(
                "a shell expands $NAME, but python-dotenv does not; "
                "write ${NAME} to expand it, or put the value in single quotes"
            )

    def _expand(self, parts: Sequence[str | _Reference]) -> Iterator[str]:
        for part in parts:
            result = part if isinstance(part, str) else self._substitute(part)
            if isinstance(result, str):
                self._expansion.add(len(result))
                yield result
            else:
                yield from self._expand(result)

    def _substitute(self, reference: _Reference) -> str | Sequence[str | _Reference]:
        """Return a variable's value, or the word that takes its place."""
        value = self._known.get(reference.name)
        if value == "" and reference.operator.startswith(":"):
            state, value = "empty", None
        else:
            state = f"not set {self._searched}"
        if reference.operator.endswith("+"):
            return "" if value is None else reference.word
        if value is not None:
            return value
        if reference.operator.endswith("-"):
            return reference.word
        problem = f"${{{reference.name}}} is {state}"
        if not reference.operator:
            raise ValueError(f"{problem}; set it, give it a default, or {_FOR_LITERALS}")
        # Variables in the message stay unexpanded, because they may hold secrets
        message = "".join(
            each if isinstance(each, str) else f"${{{each.name}}}" for each in reference.word
        )
        raise ValueError(f"{problem}: {message or 'set it':.200}")


def has_variable(text: str) -> bool:
    """Return whether python-dotenv would expand a part of this text."""
    return any(isinstance(part, Variable) for part in parse_variables(text))


def _json_at(value: str, position: int) -> str:
    """Return any JSON object or array at a position, whose quotes and braces are not syntax."""
    if found := _MAYBE_JSON.match(value, position):
        with suppress(ValueError):
            return found[0][: json.JSONDecoder().raw_decode(found[0])[1]]
    return ""


def _check_shell_syntax(value: str, written: str) -> None:
    """Raise ValueError for an escaped dollar sign or a command, outside single quotes."""
    is_quoted = written.startswith('"')
    if "\\$" in value and (not is_quoted or _ESCAPED_DOLLAR.search(written)):
        raise ValueError(
            r"a shell drops the backslash in \$, but python-dotenv keeps it; put a literal "
            r"value in single quotes, or write a backslash as \\ in double quotes"
        )
    if _LIKELY_COMMAND.search(value):
        raise ValueError(
            "a command in $(...) or backticks is never run; "
            "write its result, or put the value in single quotes"
        )
