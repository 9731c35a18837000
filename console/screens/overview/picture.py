"""The picture of the members: who leads, who has everything, who has stopped. No I/O."""

from __future__ import annotations

from collections.abc import Collection, Sequence
from dataclasses import dataclass

from ...sentences import Sentence, say
from ...standing import NOT_STARTED, Standing
from .stopping import Cluster, without


@dataclass(frozen=True, slots=True)
class Drawn:
    """A member as the picture has it."""

    name: str
    what: Sentence
    is_here: bool
    """Whether it runs, or would."""
    leads: bool
    behind: int
    """How many changes wait to be taken over; 0: it is not worth to show them."""


@dataclass(frozen=True, slots=True)
class Picture:
    """The members, and whether changes reach them."""

    members: Sequence[Drawn]
    works: bool
    leader: str
    """Where changes go; empty: nobody knows, or nowhere."""


def picture(members: Sequence[Standing], stopped: Collection[str]) -> Picture:
    """Return the members as they are, or would be if some had stopped.

    The one that really leads comes first, next to the programs.
    """
    cluster = without(members, stopped)
    leader = cluster.leaders[0] if cluster.leaders else ""
    here = {each.name for each in cluster.running}
    return Picture(
        [
            Drawn(
                each.name,
                _what(each, cluster, leader, stopped),
                each.name in here,
                each.name == leader,
                each.behind if each.is_late and each.name in here else 0,
            )
            for each in sorted(members, key=lambda each: each.role != "leads")
        ],
        cluster.has_quorum,
        leader,
    )


def _what(member: Standing, cluster: Cluster, leader: str, stopped: Collection[str]) -> Sentence:
    if member.role == "cut-off":
        return say("overview.is-cut-off")
    if member.trouble == NOT_STARTED:
        return say("overview.is-not-started")
    if not member.is_up:
        return say("overview.is-down")
    if member.name in stopped:
        return say("overview.is-stopped")
    if member.name == leader:
        return say("overview.leads")
    if not cluster.has_quorum:
        return say("overview.waits")
    if member.role is None:
        return say("overview.is-unknown")
    if member.is_late:
        return say("overview.is-late", member.behind)
    return say("overview.learns" if member.is_learner else "overview.has-all")
