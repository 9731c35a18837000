"""What the lines mean that a local cluster is told. No I/O."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import dataclass
from difflib import get_close_matches
from typing import Final

from .view import (
    CUT_OFF,
    DOWN,
    FOLLOWER,
    LEADER,
    LEARNER,
    PAUSED,
    RUNNING,
    MemberView,
    has_quorum,
)

ORDERS: Final = {
    "status": ("", "show the members; an empty line does, too"),
    "kill": ("MEMBER...", "end it at once, as a power failure would"),
    "stop": ("MEMBER...", "let it shut down"),
    "start": ("[MEMBER...]", "start it again, or all that are down"),
    "pause": ("MEMBER...", "let it hang: it keeps its connections, and does not answer"),
    "resume": ("[MEMBER...]", "let it go on, or all that are paused"),
    "cut": ("MEMBER...", "cut it off from the other members, not from clients"),
    "heal": ("[MEMBER...]", "connect it again, or all"),
    "learner": ("", "add a learner"),
    "promote": ("[MEMBER]", "make a learner a voter"),
    "remove": ("MEMBER", "remove it for good"),
    "log": ("MEMBER", "show the end of its output"),
    "wait": ("[SECONDS]", "do nothing for so long, or until Ctrl-C"),
    "help": ("", "show this"),
    "quit": ("", "end the cluster, as Ctrl-C and Ctrl-D do"),
}
"""Their arguments, and what they do."""

_SYNONYMS: Final = {"exit": "quit", "?": "help", "": "status", "restart": "start"}
_ALONE: Final = frozenset({"status", "learner", "help", "quit"})
_ONE: Final = frozenset({"promote", "remove", "log"})
_NEED_QUORUM: Final = frozenset({"learner", "promote", "remove"})
_MAY_BE_UNNAMED: Final = frozenset({"start", "resume", "heal", "promote"})


def _is_up(member: MemberView) -> bool:
    return member.state != DOWN


_CONCERNED: Final[dict[str, Callable[[MemberView], bool]]] = {
    "start": lambda member: member.state == DOWN,
    "resume": lambda member: member.state == PAUSED,
    "heal": lambda member: member.state == CUT_OFF,
    "promote": lambda member: not member.votes,
    "kill": _is_up,
    "stop": _is_up,
    "pause": _is_up,
}
"""Which members ``all`` means, or no name; for other commands each one."""


class BadOrder(Exception):
    """A line that means nothing, or nothing for the members as they are."""


@dataclass(frozen=True, slots=True)
class Order:
    """What to do, with which members."""

    verb: str
    members: tuple[str, ...] = ()
    seconds: float | None = None
    """For ``wait``; None: without end."""


def understood(line: str, members: Sequence[MemberView]) -> Order:
    """Return what a line means. Raises BadOrder."""
    verb, *words = line.split("#")[0].split() or [""]
    verb = _SYNONYMS.get(verb.lower(), verb.lower())
    if verb not in ORDERS:
        near = get_close_matches(verb, ORDERS, n=1)
        hint = f"did you mean {near[0]!r}?" if near else "'help' lists the commands"
        raise BadOrder(f"unknown command {verb!r}; {hint}")
    if verb == "wait":
        return Order(verb, seconds=_seconds(words))
    if words and verb in _ALONE:
        raise BadOrder(f"{verb} takes no member: {' '.join(words)}")
    if verb in _NEED_QUORUM and not has_quorum(members):
        raise BadOrder(f"{verb} takes a majority of the voters: start, resume or heal some")
    if verb in _ALONE:
        return Order(verb)
    names = _named(verb, words, members)
    if len(names) > 1 and verb in _ONE:
        raise BadOrder(f"{verb} takes one member, not {' '.join(names)}")
    if verb == "remove" and [each.name for each in members if each.votes] == [*names]:
        raise BadOrder(f"{' '.join(names)} is the only voter; 'quit' ends the cluster")
    return Order(verb, names)


def _named(verb: str, words: Sequence[str], members: Sequence[MemberView]) -> tuple[str, ...]:
    if words and words != ["all"]:
        return tuple(dict.fromkeys(name for word in words for name in _meant(word, members)))
    if not words and verb not in _MAY_BE_UNNAMED:
        raise BadOrder(f"{verb} needs a member: {_choices(members)}")
    is_concerned = _CONCERNED.get(verb)
    if names := tuple(each.name for each in members if not is_concerned or is_concerned(each)):
        return names
    raise BadOrder(f"there is nothing to {verb}")


def _meant(word: str, members: Sequence[MemberView]) -> Sequence[str]:
    """Return the names that a word stands for: a member's own, or one for its role."""
    name = word.lower()
    if name == "all":
        return [each.name for each in members]
    if name in (LEADER, FOLLOWER, LEARNER):
        found = [each for each in members if name == (each.role if each.votes else LEARNER)]
        if not found:
            raise BadOrder(f"there is no {name} at the moment")
        return [min(found, key=lambda each: each.state != RUNNING).name]
    if name not in {each.name for each in members}:
        raise BadOrder(f"there is no member {word!r}: {_choices(members)}")
    return [name]


def completions(line: str, names: Sequence[str]) -> list[str]:
    """Return what the last word of a line may become. ``names``: those of the members."""
    *earlier, word = line.split(" ")
    choices = [*names, LEADER, FOLLOWER, LEARNER, "all"] if earlier else [*ORDERS]
    return [f"{choice} " for choice in choices if choice.startswith(word)]


def _choices(members: Sequence[MemberView]) -> str:
    return ", ".join([*(each.name for each in members), LEADER, FOLLOWER, "all"])


def _seconds(words: Sequence[str]) -> float | None:
    if not words:
        return None
    try:
        (seconds,) = (float(word.removesuffix("s")) for word in words)
    except ValueError:
        raise BadOrder(f"wait takes a number of seconds, not {' '.join(words)!r}") from None
    if not 0 <= seconds <= 1e6:
        raise BadOrder("wait takes up to a million seconds")
    return seconds
