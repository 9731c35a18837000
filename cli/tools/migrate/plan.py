"""The text of a migration plan: its steps, their irreversible effects and the flags to match."""

import textwrap
from collections.abc import Iterator, Mapping, Sequence
from typing import Final

from ....protos.etcdserverpb import Member, StatusResponse
from ...output.quoting import one_line
from ..screen import COLUMNS
from .steps import Replacement

Release = tuple[int, ...]
"""A major and minor version, such as (3, 6)."""
Statuses = Mapping[int, StatusResponse]
"""The status of each running member, by member ID."""

_OLDEST_FOR_BUNDLED: Final = (3, 5)
"""The oldest release whose clusters the bundled server can join."""
_BUNDLED: Final = (3, 7)
_MATCHING_FLAGS: Final = {
    "Quota": "--quota-backend-bytes",
    "Tokens": "--auth-token (with the same JWT keys), --auth-token-ttl",
    "Timeouts": "--heartbeat-interval, --election-timeout",
    "Limits": "--max-request-bytes, --max-txn-ops, --max-learners",
    "Compaction": "--auto-compaction-mode, --auto-compaction-retention",
    "Features": "--feature-gates",
}
_UNKNOWN_VERSIONS: Final = (
    "The members' versions are unknown, because the cluster is not healthy. Removing the last"
    " member of an older etcd release raises the cluster version, which cannot be undone either."
)


def wrap(text: str, prefix: str = "") -> list[str]:
    """Wrap text for an 80-column terminal, with a hanging indent as wide as ``prefix``."""
    return textwrap.wrap(
        one_line(text),
        COLUMNS,
        initial_indent=prefix,
        subsequent_indent=" " * len(prefix),
        break_long_words=False,
        break_on_hyphens=False,
    )


def plan_lines(
    plan: Sequence[Replacement], members: Sequence[Member], statuses: Statuses
) -> Iterator[str]:
    """Yield the remaining steps and the flags to match. ``statuses`` is empty if unknown."""
    yield "Plan:"
    number, remaining = 0, list(members)
    for each in plan:
        old = each.old_in(members)
        if old is None:
            yield from wrap(f"{each.name} has already replaced {each.old}.", "   - ")
            continue
        for step in _steps(each, each.new_in(members)):
            number += 1
            yield from wrap(step, f"{number:>3}. ")
        for warning in removal_warnings(old, remaining, statuses):
            yield from wrap(warning, " " * 5)
        remaining.remove(old)
    if number and not statuses:
        yield from ("", *wrap(_UNKNOWN_VERSIONS))
    if any(not (new := each.new_in(members)) or not new.name for each in plan):
        yield ""
        yield "Start every new member with the current members' values for these flags:"
        for subject, flags in _MATCHING_FLAGS.items():
            note = _quota_note(statuses) if subject == "Quota" else ""
            yield from wrap(flags + note, f"  {subject:<12}")
    yield ""


def _steps(replacement: Replacement, new: Member | None) -> Iterator[str]:
    old, name = replacement.old, replacement.name
    if new is None:
        yield f"Add {name} as a learner at {', '.join(replacement.peer_urls)}."
    if new is None or not new.name:
        yield f"Wait for you to start {name}."
    if new is None or new.isLearner:
        yield f"Promote {name} once it has caught up."
    yield f"Ask you to add the endpoint of {name} to your applications."
    yield f"Remove {old}. If it is the leader, move leadership to {name} first."


def removal_warnings(old: Member, members: Sequence[Member], statuses: Statuses) -> Iterator[str]:
    """Yield the irreversible effects of removing ``old`` from ``members``."""
    yield f"Cannot be undone: {old.name} can only rejoin as a new member."
    releases = {each.ID: _release(statuses[each.ID]) for each in members if each.ID in statuses}
    own = releases.pop(old.ID, None)
    if own is None or own >= max([_BUNDLED, *releases.values()]):
        return
    if all(other > own for other in releases.values()):
        etcd = _name(own)
        yield (
            f"Cannot be undone: {old.name} is the last member on {etcd}. Unless a new member runs"
            f" {etcd}, the cluster version rises, and {etcd} can no longer join without a"
            " cluster downgrade."
        )


def start_instructions(name: str, statuses: Statuses) -> str:
    """Return the instructions that precede the environment variables of a new member."""
    oldest = min(map(_release, statuses.values()))
    program = _name(oldest) + (" or the bundled server" if oldest >= _OLDEST_FOR_BUNDLED else "")
    return (
        f"Start {name} now, using {program}. Give it a new data directory, its own listen and"
        " client URLs, the flags listed in the plan, and these variables:"
    )


def _quota_note(statuses: Statuses) -> str:
    """Return the current quota as a parenthetical. etcd 3.5 does not report it."""
    quotas = sorted({status.dbSizeQuota for status in statuses.values()} - {0})
    return f" (currently {', '.join(map(str, quotas))})" if quotas else ""


def _release(status: StatusResponse) -> Release:
    return tuple(map(int, status.version.split(".")[:2]))


def _name(release: Release) -> str:
    return "etcd {}.{}".format(*release)
