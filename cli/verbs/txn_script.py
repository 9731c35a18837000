"""The parser for the comparisons and requests of a ``txn`` script."""

import re
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import Any, Final

import click

from ...client.keys import bytes_of
from ...protos.etcdserverpb import Compare, RequestOp
from ..exits import INVALID_INPUT, Failure
from ..flags import connection_flags_in
from ..output.quoting import unquoted
from .arguments import lease_id
from .delete import delete, delete_request
from .get import get, range_request
from .put import put, put_request

_QUOTED: Final = r'"[^"\\]*(?:\\.[^"\\]*)*"'
_COMPARISON: Final = re.compile(rf'(\w+)\(\s*({_QUOTED})\s*\)\s*([^\s"]+)\s*({_QUOTED})')
_WORD: Final = re.compile(
    rf"(?P<double>{_QUOTED})|'(?P<single>[^']*)'|(?P<unclosed>['\"])|(?P<bare>\S+)"
)


def _integer(text: str) -> int:
    try:
        number = int(text)
    except ValueError:
        number = 2**63
    if not -(2**63) <= number < 2**63:
        raise ValueError(f"the operand must be a 64-bit integer; got {text!r}")
    return number


_OPERATORS: Final = {
    "=": Compare.EQUAL,
    "!=": Compare.NOT_EQUAL,
    ">": Compare.GREATER,
    "<": Compare.LESS,
}
_TARGETS: Final[dict[str, tuple[Compare.CompareTarget, str, Callable[[str], Any]]]] = {
    "version": (Compare.VERSION, "version", _integer),
    "create": (Compare.CREATE, "create_revision", _integer),
    "mod": (Compare.MOD, "mod_revision", _integer),
    "value": (Compare.VALUE, "value", bytes_of),
    "lease": (Compare.LEASE, "lease", lease_id),
}
_ABBREVIATIONS: Final = {"ver": "version", "c": "create", "m": "mod", "val": "value"}


def condition(line: str) -> Compare:
    """Parse a comparison such as ``mod("key") > "0"``. Raises Failure."""
    with _errors_quote(line):
        found = _COMPARISON.fullmatch(line)
        if found is None:
            raise ValueError('expected a comparison such as mod("key") > "0", or a blank line')
        target, key, operator, operand = found.groups()
        if (name := _ABBREVIATIONS.get(target, target)) not in _TARGETS:
            raise ValueError(f"the target must be one of {', '.join(_TARGETS)}; got {target!r}")
        if operator not in _OPERATORS:
            choices = ", ".join(_OPERATORS)
            raise ValueError(f"the operator must be one of {choices}; got {operator!r}")
        kind, field, parse = _TARGETS[name]
        compared = {field: parse(unquoted(operand))}
        return Compare(
            key=bytes_of(unquoted(key)), target=kind, result=_OPERATORS[operator], **compared
        )


def operation(line: str) -> RequestOp:
    """Parse a request such as ``put key "a value"``. Raises Failure."""
    name, *rest = words_of(line)
    with _errors_quote(line):
        if not rest:
            raise ValueError("expected a request such as put KEY VALUE, or a blank line")
        match name:
            case "get":
                params = _parse_as(get, rest)
                del params["print_value_only"], params["stream"]
                return RequestOp(request_range=range_request(**params))
            case "put":
                return RequestOp(request_put=put_request(**_parse_as(put, rest)))
            case "del":
                params = _parse_as(delete, rest)
                del params["is_range"]
                return RequestOp(request_delete_range=delete_request(**params))
            case _:
                raise ValueError(f"a request must start with get, put or del; got {name!r}")


def words_of(line: str) -> list[str]:
    """Split a line into words. Raises Failure.

    A word may be in single quotes, or in double quotes with Go's escape sequences.
    """
    with _errors_quote(line):
        return [_unquote(found) for found in _WORD.finditer(line)] or [""]


def _unquote(word: re.Match[str]) -> str:
    if word["unclosed"]:
        raise ValueError(f"the quote in column {word.start() + 1} is not closed")
    return unquoted(word["double"]) if word["double"] else word["bare"] or word["single"]


def _parse_as(command: click.Command, words: list[str]) -> dict[str, Any]:
    """Parse words as the arguments and flags of a command, without running it."""
    try:
        with click.Context(command, info_name=command.name, obj={}) as context:
            command.parse_args(context, words)
    except click.UsageError as error:
        raise ValueError(error.format_message()) from None
    except click.exceptions.Exit:
        raise ValueError("--help is not allowed in a request") from None
    if global_flags := connection_flags_in(context):
        raise ValueError(f"--{global_flags[0]} is a global option; pass it to txn itself")
    return context.params


@contextmanager
def _errors_quote(line: str) -> Iterator[None]:
    """Start the message of any error with the line. A ValueError becomes a Failure."""
    try:
        yield
    except ValueError as error:
        raise Failure(f"{line!r}: {error}", INVALID_INPUT) from None
    except Failure as error:
        raise Failure(f"{line!r}: {error}", error.exit_code) from None
