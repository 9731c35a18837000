"""Parsing and validation of the arguments that several commands share."""

import re
from collections.abc import Sequence
from typing import Final

import click

from ...client.arguments import is_text
from ..exits import BAD_FEATURE, BadArguments, Failure
from ..flags import completing

_HEXADECIMAL: Final = re.compile("[0-9a-fA-F]+")


consistency_flag = click.option(
    "--consistency",
    default="l",
    shell_complete=completing("l", "s"),
    metavar="l|s",
    help="Linearizable (l), or serializable (s), which may be stale.  [default: l]",
)


def check_count(words: Sequence[str], minimum: int, maximum: int, message: str) -> None:
    """Raise BadArguments unless the number of arguments is within the inclusive bounds."""
    if not minimum <= len(words) <= maximum:
        raise BadArguments(message)


def check_names(words: Sequence[str], count: int, message: str) -> None:
    """Raise BadArguments unless there are ``count`` user or role names, all in UTF-8."""
    check_count(words, count, count, message)
    check_utf_8(*words)


def check_utf_8(*words: str) -> None:
    """Raise BadArguments for a name or password that a protobuf string cannot hold."""
    if not all(map(is_text, words)):
        raise BadArguments("names and passwords must be UTF-8; check the terminal's encoding")


def is_serializable(consistency: str) -> bool:
    """Return whether ``--consistency`` selects a serializable read, which any member may serve."""
    if consistency not in ("l", "s"):
        raise Failure(f"--consistency must be 'l' or 's'; got {consistency!r}", BAD_FEATURE)
    return consistency == "s"


def member_id(word: str) -> int:
    """Parse a hexadecimal member ID. Raises BadArguments."""
    number = int(word, 16) if _HEXADECIMAL.fullmatch(word) else 2**64
    if number >= 2**64:
        raise BadArguments(
            f"member ID must be a hexadecimal number from 'member list'; got {word!r}"
        )
    return number


def lease_id(word: str) -> int:
    """Parse a hexadecimal lease ID. Raises BadArguments."""
    try:
        number = int(word, 16)
    except ValueError:
        number = -1
    if not 0 <= number < 2**63:
        raise BadArguments(f"lease ID must be a hexadecimal number of up to 63 bits; got {word!r}")
    return number
