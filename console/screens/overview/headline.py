"""The health headline: the cluster's state, its most serious cause and the impact. No I/O."""

from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from itertools import chain
from typing import Final, Literal, TypeAlias

from ....client.doctor.health import NEAR_QUOTA
from ....client.operations.maintenance import Alarm, AlarmType
from ...member_state import MemberState
from ...sentences import Sentence, say
from .alarms import raised_by
from .failure_simulation import Cluster, without

Health: TypeAlias = Literal["healthy", "degraded", "unavailable", "unknown"]

_LABELS: Final[Mapping[Health, str]] = {
    "healthy": "overview.fine",
    "degraded": "overview.degraded",
    "unavailable": "overview.stopped",
    "unknown": "overview.not-noted",
}


@dataclass(frozen=True, slots=True)
class Headline:
    """The summary at the top of the screen."""

    health: Health
    cause: Sentence
    impact: Sentence

    @property
    def title(self) -> Sequence[Sentence]:
        """The health label, followed by the cause."""
        is_silent = self.cause == say("overview.silent-more")
        return [say("overview.silent" if is_silent else _LABELS[self.health]), self.cause]


def headline(
    members: Sequence[MemberState],
    alarms: Collection[Alarm] = (),
    severities: Sequence[str] = (),
    defragmenting: str = "",
) -> Headline:
    """Return the headline for the most serious condition that applies.

    Args:
        members: The states of all members.
        alarms: The active alarms.
        severities: The severity of each of the doctor's findings.
        defragmenting: The member that the console is defragmenting, if any.
    """
    cluster = without(members)
    return next(
        chain(
            _outages(members, cluster, alarms, defragmenting),
            _faults(members, cluster, severities, defragmenting),
            _remarks(members, cluster, severities),
        )
    )


def past_headline(members: Sequence[MemberState]) -> Headline:
    """Return the headline for recorded states, which include neither alarms nor sizes."""
    if all(each.role is None for each in members):
        return Headline("unknown", say("overview.not-noted-more"), say("overview.impact-no-record"))
    members = [each if each.role else replace(each, reason="unlisted") for each in members]
    return replace(headline(members), impact=say("overview.impact-past"))


def _outages(
    members: Sequence[MemberState], cluster: Cluster, alarms: Collection[Alarm], defragmenting: str
) -> Iterator[Headline]:
    """Yield the conditions that stop writes, most serious first."""

    def unavailable(cause: Sentence, impact: str) -> Headline:
        return Headline("unavailable", cause, say(impact))

    if defragmenting and not without(members, [defragmenting]).has_quorum:
        cause = say("overview.defragmenting", defragmenting)
        yield unavailable(cause, "overview.impact-blocked")
    if {each.role for each in members if each.reason != "unlisted"} == {"down"}:
        yield unavailable(say("overview.silent-more"), "overview.impact-silent")
    if not cluster.has_quorum:
        down = [each.name for each in members if not each.is_up and not each.is_learner]
        cause = say("overview.no-quorum", down, cluster.quorum, cluster.voters)
        yield unavailable(cause, "overview.impact-no-quorum")
    if not cluster.leaders and any(each.role for each in cluster.running):
        yield unavailable(say("overview.no-leader"), "overview.impact-no-leader")
    if {each.reason for each in cluster.running} - {"unlisted"} == {"no-token"}:
        yield unavailable(say("overview.no-token"), "overview.impact-no-token")
    if corrupt := raised_by(members, alarms, AlarmType.CORRUPT):
        yield unavailable(say("overview.corrupt", corrupt), "overview.impact-corrupt")
    if full := raised_by(members, alarms, AlarmType.NOSPACE):
        yield unavailable(say("overview.no-space", full), "overview.impact-no-space")


def _faults(
    members: Sequence[MemberState], cluster: Cluster, severities: Sequence[str], defragmenting: str
) -> Iterator[Headline]:
    """Yield the conditions that need attention while writes still work, most serious first."""

    def degraded(cause: Sentence, impact: Sentence) -> Headline:
        return Headline("degraded", cause, impact)

    # A member does not respond while it is being defragmented, which is no failure
    others = [each for each in members if each.name != defragmenting]
    tolerance = _tolerance(without(members, [defragmenting]))
    down = [each for each in others if each.role == "down" and each.reason != "not-started"]
    if voters := [each.name for each in down if not each.is_learner]:
        yield degraded(say("overview.down", voters, cluster.spare), tolerance)
    if partitioned := [each.name for each in others if each.role == "cut-off"]:
        yield degraded(say("overview.cut-off", partitioned), tolerance)
    for each in others:
        if each.role == "leads" and each.reason == "unreachable":
            cause = say("overview.leader-unreachable", each.name)
            yield degraded(cause, say("overview.impact-election"))
    if defragmenting:
        yield degraded(say("overview.defragmenting", defragmenting), tolerance)
    if down:
        cause = say("overview.learner-down", [each.name for each in down])
        yield degraded(cause, say("overview.impact-learner"))
    if not_started := sum(each.reason == "not-started" for each in members):
        yield degraded(say("overview.not-started", not_started), tolerance)
    share, fullest = max((each.quota_share or 0.0, each.name) for each in members)
    if share > NEAR_QUOTA:
        cause = say("overview.near-quota", round(share * 100), fullest)
        yield degraded(cause, say("overview.impact-near-quota"))
    if problems := severities.count("problem"):
        yield degraded(say("overview.look", problems), say("overview.impact-problems"))
    if lagging := [each.name for each in members if each.is_lagging and not each.is_learner]:
        impact = "overview.impact-slow-writes" if cluster.bottleneck else "overview.impact-lag"
        yield degraded(say("overview.late", lagging), say(impact))


def _remarks(
    members: Sequence[MemberState], cluster: Cluster, severities: Sequence[str]
) -> Iterator[Headline]:
    """Yield the headlines for a cluster with no known fault. The last one always applies."""

    def healthy(cause: Sentence, impact: Sentence) -> Headline:
        return Headline("healthy", cause, impact)

    unobserved = [each for each in members if each.role is None or each.reason == "pending"]
    if pending := [each.name for each in unobserved if each.reason not in ("unlisted", "denied")]:
        yield Headline("unknown", say("overview.asked", pending), say("overview.impact-pending"))
    if unlisted := [each.name for each in members if each.reason == "unlisted"]:
        cause = say("overview.unlisted", unlisted)
        yield Headline("unknown", cause, say("overview.impact-unlisted"))
    if any(each.reason == "denied" for each in members):
        yield healthy(say("overview.kept-from"), say("overview.impact-denied"))
    if warnings := severities.count("warning"):
        yield healthy(say("overview.look", warnings), _tolerance(cluster))
    if catching_up := [each.name for each in members if each.is_lagging]:
        yield healthy(say("overview.learning", catching_up), say("overview.impact-learner"))
    if cluster.voters == 1:
        yield healthy(say("overview.alone"), _tolerance(cluster))
    yield healthy(say("overview.all-data", len(members)), _tolerance(cluster))


def _tolerance(cluster: Cluster) -> Sentence:
    return say("overview.impact-tolerance", cluster.spare)
