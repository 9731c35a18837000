"""Arguments that many commands take."""

from __future__ import annotations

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
    help="l, or s: from any member, perhaps old.",
)


def check_count(words: Sequence[str], least: int, most: int, needed: str) -> None:
    """Raise BadArguments unless there are so many arguments."""
    if not least <= len(words) <= most:
        raise BadArguments(needed)


def check_names(words: Sequence[str], count: int, message: str) -> None:
    """Raise BadArguments unless there are ``count`` user or role names, all in UTF-8."""
    check_count(words, count, count, message)
    check_utf_8(*words)


def check_utf_8(*words: str) -> None:
    """Raise BadArguments for a name or password that a protobuf string cannot hold."""
    if not all(map(is_text, words)):
        raise BadArguments("names and passwords must be UTF-8; check the terminal's encoding")


def is_serializable(consistency: str) -> bool:
    """Tell whether any member may answer, though it may be behind."""
    if consistency not in ("l", "s"):
        raise Failure(f"--consistency is l or s, not {consistency!r}", BAD_FEATURE)
    return consistency == "s"


def member_id(word: str) -> int:
    """Read the id of a member, which etcd writes in hexadecimal."""
    number = int(word, 16) if _HEXADECIMAL.fullmatch(word) else 2**64
    if number >= 2**64:
        raise BadArguments(f"{word!r} is no member id: `member list` shows them, e.g. 8e9e05c52164")
    return number


def lease_id(word: str) -> int:
    """Read the id of a lease, which etcdctl writes in hexadecimal."""
    try:
        number = int(word, 16)
    except ValueError:
        number = -1
    if not 0 <= number < 2**63:
        raise BadArguments(f"{word!r} is no lease id: up to 16 hexadecimal digits are needed")
    return number
