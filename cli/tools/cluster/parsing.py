"""Parsing, validation and completion of the playground's commands (sans-I/O)."""

from collections.abc import Collection, Sequence
from dataclasses import dataclass
from difflib import get_close_matches
from typing import Final

from ....client.platforms import END_OF_INPUT_KEYS
from .view import DOWN, FOLLOWER, LEADER, LEARNER, PAUSED, RUNNING, MemberView, has_quorum

VERBS: Final = {
    "status": ("", "Show the members (or press Enter)."),
    "kill": ("MEMBER...", "Kill members without a graceful shutdown."),
    "stop": ("MEMBER...", "Shut members down gracefully."),
    "start": ("[MEMBER...]", "Start members. Default: all that are down."),
    "pause": ("MEMBER...", "Freeze members, leaving their connections open."),
    "resume": ("[MEMBER...]", "Resume members. Default: all that are paused."),
    "partition": ("MEMBER...", "Isolate members from their peers, not from clients."),
    "heal": ("[MEMBER...]", "Reconnect members. Default: all that are partitioned."),
    "learner": ("", "Add a learner."),
    "promote": ("[MEMBER]", "Promote a learner to a voter."),
    "remove": ("MEMBER", "Remove a member permanently."),
    "log": ("MEMBER", "Show the end of a member's log."),
    "wait": ("[SECONDS]", "Wait for SECONDS, or until Ctrl-C."),
    "help": ("", "Show this help."),
    "quit": ("", f"Stop the cluster (or press Ctrl-C or {END_OF_INPUT_KEYS})."),
}
"""The arguments and help text of each command."""
ALIASES: Final = {"": "status", "?": "help", "cut": "partition", "exit": "quit", "restart": "start"}
MAX_WAIT_SECONDS: Final = 1_000_000

_NO_ARGUMENTS: Final = frozenset({"status", "learner", "help", "quit"})
_ONE_MEMBER: Final = frozenset({"promote", "remove", "log"})
_REQUIRE_QUORUM: Final = frozenset({"learner", "promote", "remove"})
_DEFAULT_TO_ALL: Final = frozenset({"start", "resume", "heal", "promote"})


class CommandError(Exception):
    """A command that is malformed, or impossible in the cluster's current state."""


@dataclass(frozen=True, slots=True)
class Command:
    """A parsed command, with roles and ``all`` resolved to member names."""

    verb: str
    members: tuple[str, ...] = ()
    seconds: float | None = None
    """The duration of a ``wait``, or None to wait until Ctrl-C."""


def parse(line: str, members: Sequence[MemberView], partitioned: Collection[str] = ()) -> Command:
    """Parse one line of input.

    Args:
        line: The command. ``#`` starts a comment.
        members: The current members.
        partitioned: The names of the partitioned members. Their state does not show the partition
            while they are down or paused.

    Raises:
        CommandError: The command is malformed, or does not apply to these members.
    """
    typed, *words = line.split("#")[0].split() or [""]
    typed = typed.lower()
    verb = ALIASES.get(typed, typed)
    if verb not in VERBS:
        close = get_close_matches(verb, VERBS, n=1)
        hint = f"did you mean {close[0]!r}?" if close else "type 'help' to list the commands"
        raise CommandError(f"unknown command {verb!r}; {hint}")
    if verb == "wait":
        return Command(verb, seconds=_parse_seconds(words))
    if words and verb in _NO_ARGUMENTS:
        raise CommandError(f"{typed} takes no arguments; got {' '.join(words)!r}")
    if verb in _REQUIRE_QUORUM and not has_quorum(members):
        raise CommandError(f"{typed} requires a quorum; start, resume or heal more voters first")
    if verb in _NO_ARGUMENTS:
        return Command(verb)
    if not words and verb not in _DEFAULT_TO_ALL:
        raise CommandError(f"{typed} requires a member; choose from {_choices(members)}")
    if words and words != ["all"]:
        names = tuple(dict.fromkeys(name for word in words for name in _resolve(word, members)))
    else:
        names = tuple(each.name for each in members if _applies_to(verb, each, partitioned))
    if not names:
        raise CommandError(f"there is nothing to {typed}")
    if len(names) > 1 and verb in _ONE_MEMBER:
        raise CommandError(f"{typed} takes one member; got {', '.join(names)}")
    voters = [each.name for each in members if each.votes]
    if verb == "remove" and voters == [*names]:
        raise CommandError(f"cannot remove {voters[0]}, the only voter; 'quit' stops the cluster")
    return Command(verb, names)


def _applies_to(verb: str, member: MemberView, partitioned: Collection[str]) -> bool:
    """Return whether ``all``, or a command without members, includes this member."""
    match verb:
        case "start":
            return member.state == DOWN
        case "kill" | "stop" | "pause":
            return member.state != DOWN
        case "resume":
            return member.state == PAUSED
        case "heal":
            return member.name in partitioned
        case "promote":
            return not member.votes
        case _:
            return True


def _resolve(word: str, members: Sequence[MemberView]) -> Sequence[str]:
    """Resolve a name, a role or ``all``. A role selects one member, preferably a running one."""
    name = word.lower()
    if name == "all":
        return [each.name for each in members]
    if name in (LEADER, FOLLOWER, LEARNER):
        found = [each for each in members if name == (each.role if each.votes else LEARNER)]
        if not found:
            raise CommandError(f"the cluster currently has no {name}")
        return [min(found, key=lambda each: each.state != RUNNING).name]
    if name not in {each.name for each in members}:
        raise CommandError(f"unknown member {word!r}; choose from {_choices(members)}")
    return [name]


def completions(line: str, names: Sequence[str]) -> list[str]:
    """Return the completions of a line's last word, given the members' names."""
    *earlier, word = line.split(" ")
    choices = [*names, LEADER, FOLLOWER, LEARNER, "all"] if earlier else [*VERBS]
    return [f"{choice} " for choice in choices if choice.startswith(word)]


def _choices(members: Sequence[MemberView]) -> str:
    return ", ".join([*(each.name for each in members), LEADER, FOLLOWER, "all"])


def _parse_seconds(words: Sequence[str]) -> float | None:
    if not words:
        return None
    try:
        (seconds,) = (float(word.removesuffix("s")) for word in words)
    except ValueError:
        raise CommandError(f"wait takes a number of seconds; got {' '.join(words)!r}") from None
    if not 0 <= seconds <= MAX_WAIT_SECONDS:
        raise CommandError(f"wait takes 0 to {MAX_WAIT_SECONDS:,} seconds; got {words[0]!r}")
    return seconds
