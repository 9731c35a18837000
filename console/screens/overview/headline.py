"""The sentence on top: the worst thing that is known, or that everything works. No I/O."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Final

from ....client.operations.maintenance import Alarm, AlarmType
from ...sentences import Sentence, say
from ...standing import NO_TOKEN, NOT_STARTED, Standing
from .stopping import Cluster, without

NEAR_QUOTA: Final = 0.8


@dataclass(frozen=True, slots=True)
class Store:
    """What the members say of what they store. Of the past nobody knows it."""

    alarms: Sequence[Alarm] = ()
    bytes: int = 0
    """The size of the largest one."""
    quota_bytes: int = 0
    """At which writes are refused; 0: not known."""

    @property
    def share(self) -> float:
        return self.bytes / self.quota_bytes if self.quota_bytes else 0.0


def headline(
    members: Sequence[Standing], store: Store, worst: Mapping[str, int]
) -> Sequence[Sentence]:
    """Return the state, and what is notable.

    ``worst``: how many findings of each severity the doctor has.
    """
    now = without(members)
    stopped = _stopped(members, now, store)
    if stopped:
        return stopped
    return [say("overview.fine"), _notable(members, now, store, worst)]


def _stopped(members: Sequence[Standing], now: Cluster, store: Store) -> Sequence[Sentence]:
    """Say why nothing can be changed; nothing: it can."""
    down = [each.name for each in members if not each.is_up]
    if not now.running:
        return [say("overview.silent"), say("overview.silent-more")]
    if not now.has_quorum:
        return [say("overview.stopped"), say("overview.no-quorum", down, now.quorum, now.voters)]
    if not now.leaders and any(each.role for each in members):
        return [say("overview.stopped"), say("overview.no-leader")]
    if all(each.trouble == NO_TOKEN for each in now.running):
        return [say("overview.stopped"), say("overview.no-token")]
    if full := _with_alarm(members, store, AlarmType.NOSPACE):
        return [say("overview.stopped"), say("overview.no-space", full)]
    return ()


def _notable(
    members: Sequence[Standing], now: Cluster, store: Store, worst: Mapping[str, int]
) -> Sentence:
    """Say the worst thing that does not stop changes."""
    down = [each.name for each in members if each.role == "down" and each.trouble != NOT_STARTED]
    cut_off = [each.name for each in members if each.role == "cut-off"]
    absent = sum(each.trouble == NOT_STARTED for each in members)
    waiting = [each.name for each in members if each.role is None and not each.trouble]
    late = [each.name for each in members if each.is_late and not each.is_learner]
    learning = [each.name for each in members if each.is_late and each.is_learner]
    corrupt = _with_alarm(members, store, AlarmType.CORRUPT)
    count = len(members)
    found = (
        (corrupt, say("overview.corrupt", corrupt)),
        (down, say("overview.down", down, now.spare)),
        (cut_off, say("overview.cut-off", cut_off)),
        (absent, say("overview.not-started", absent)),
        (store.share > NEAR_QUOTA, say("overview.near-quota", round(store.share * 100))),
        (worst.get("problem"), say("overview.look", worst.get("problem", 0))),
        (late, say("overview.late", late)),
        (waiting, say("overview.asked", waiting)),
        (worst.get("warning"), say("overview.look", worst.get("warning", 0))),
        (not now.leaders, say("overview.kept-from")),
        (learning, say("overview.learning", learning)),
        (now.voters == 1, say("overview.alone")),
    )
    return next((sentence for is_so, sentence in found if is_so), say("overview.all-data", count))


def _with_alarm(members: Sequence[Standing], store: Store, kind: AlarmType) -> Sequence[str]:
    """Return the names of the members that have raised an alarm."""
    names = {each.id: each.name for each in members}
    ids = dict.fromkeys(alarm.member_id for alarm in store.alarms if alarm.type is kind)
    return [names.get(each, f"{each:x}") for each in ids]
