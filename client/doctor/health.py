"""Checks of the members and their storage. No I/O."""

from collections.abc import Iterator, Sequence
from typing import Final

from ..operations.maintenance import AlarmType
from ..operations.members import Member
from .findings import Finding, note, problem, warning
from .observations import Observations
from .text import Text

MIB: Final = 1 << 20
DEFAULT_QUOTA_BYTES: Final = 2048 * MIB
"""etcd's default ``--quota-backend-bytes``. Before 3.6, etcd does not report its quota."""
NEAR_QUOTA: Final = 0.8
WASTED_BYTES: Final = 100 * MIB
LAG_ENTRIES: Final = 1000
_NEEDS_QUORUM: Final = Text(
    "Start the missing members, or repair the network. Membership cannot change without a quorum."
)


def judge(seen: Observations) -> Iterator[Finding]:
    """Yield the findings about the members."""
    yield from _leader(seen)
    yield from _quorum(seen)
    yield from _learners(seen)
    yield from _versions(seen)
    yield from _alarms(seen)
    yield from _space(seen)
    yield from _lag(seen)
    yield from _hashes(seen)


def _leader(seen: Observations) -> Iterator[Finding]:
    if seen.read_error:
        is_any_silent = any(each.is_silent for each in seen.endpoints)
        is_any_down = is_any_silent or not all(map(seen.is_up, seen.members))
        yield problem(
            "No key can be read.",
            "A linearizable read failed: {reason}.",
            "Start the members that are down."
            if is_any_down
            else "Check the routes and access rules of any proxy in front of etcd, "
            "and the members' logs.",
            reason=seen.read_error,
        )
    leaderless = tuple(name for name, has_leader in seen.leaders_seen.items() if not has_leader)
    if seen.is_leaderless:
        yield problem(
            "There is no leader.",
            "The cluster has lost its quorum, or an election is in progress. "
            "Writes, linearizable reads and logins fail.",
            "Bring back a majority of the voters. If their data is lost, restore a snapshot.",
        )
    elif leaderless:
        yield problem(
            "{names} has no leader; others do."
            if len(leaderless) == 1
            else "{names} have no leader; others do.",
            "The network between the members is partitioned.",
            "Check the network and firewalls.",
            names=leaderless,
        )


def _quorum(seen: Observations) -> Iterator[Finding]:
    voters = [member for member in seen.members if not member.learner]
    if not voters or len(seen.clusters) > 1:
        return
    has_quorum = not seen.is_leaderless and sum(map(seen.is_up, voters)) > len(voters) // 2
    for member in voters:
        if not member.client_urls:
            yield problem(
                "The member at {urls} was added but never started.",
                "It still counts toward the quorum size.",
                "Start it or remove it." if has_quorum else _NEEDS_QUORUM,
                urls=tuple(member.peer_urls),
            )
    if any(member.client_urls and not seen.is_up(member) for member in voters):
        yield _down(voters, seen, has_quorum=has_quorum)
    elif len(voters) == 1:
        yield note("There is only one voter.", "It is a single point of failure.")
    elif len(voters) % 2 == 0:
        yield warning(
            "There are {voters} voters, an even number.",
            "They tolerate no more failures than {fewer} would.",
            "Add or remove one voter.",
            voters=len(voters),
            fewer=len(voters) - 1,
        )


def _down(voters: Sequence[Member], seen: Observations, *, has_quorum: bool) -> Finding:
    names = tuple(each.name for each in voters if each.client_urls and not seen.is_up(each))
    left, quorum = sum(map(seen.is_up, voters)), len(voters) // 2 + 1
    return problem(
        "{names} is down or unreachable."
        if len(names) == 1
        else "{names} are down or unreachable.",
        "{left} of {voters} voters are left, and {quorum} are needed for writes: "
        "one more failure stops them."
        if left == quorum
        else "{left} of {voters} voters are left, and {quorum} are needed for writes.",
        "Restart or replace the failed members, one at a time." if has_quorum else _NEEDS_QUORUM,
        names=names,
        left=left,
        voters=len(voters),
        quorum=quorum,
    )


def _learners(seen: Observations) -> Iterator[Finding]:
    learners = [member for member in seen.members if member.learner]
    for member in learners:
        if not member.name:
            yield note(
                "The member at {urls} was added but never started.",
                advice="Start it or remove it.",
                urls=tuple(member.peer_urls),
            )
    if names := tuple(member.name for member in learners if member.name):
        yield note(
            "{names}: a learner, which does not vote.",
            advice="To make it a voter, run: pinwheel member promote.",
            names=names,
        )


def _versions(seen: Observations) -> Iterator[Finding]:
    versions = {each.name: status.version for each, status in seen.answering}
    downgrades = [status.downgrade for _, status in seen.answering if status.downgrade.enabled]
    if downgrades:
        yield note(
            "The cluster is being downgraded to {version}.",
            advice="Replace the binary on one member at a time, or run: pinwheel downgrade cancel.",
            version=downgrades[0].target_version,
        )
    elif len(set(versions.values())) > 1:
        yield warning(
            "The members run different versions.",
            "{versions}.",
            "Finish the upgrade. New features stay disabled until all members are upgraded.",
            versions=tuple(f"{name} {version}" for name, version in versions.items()),
        )


def _alarms(seen: Observations) -> Iterator[Finding]:
    for alarm in seen.alarms:
        name = seen.member_name(alarm.member_id)
        if alarm.type is AlarmType.NOSPACE and _has_room(seen, alarm.member_id):
            yield problem(
                "{name} has space again, but all writes are still rejected.",
                advice="Clear the alarm: pinwheel alarm disarm.",
                name=name,
            )
        elif alarm.type is AlarmType.NOSPACE:
            yield problem(
                "{name} has no space left: all writes are rejected.",
                advice="Delete unused keys, compact, defragment each member, "
                "then run: pinwheel alarm disarm.",
                name=name,
            )
        else:
            yield problem(
                "The data of {name} is corrupt.",
                "It differs from the data of the other members.",
                "Remove the member, then add it again with an empty data directory.",
                name=name,
            )


def _has_room(seen: Observations, member_id: int) -> bool:
    """Return whether a member is well below its quota. Always False before etcd 3.6."""
    return any(
        status.db_size_bytes < NEAR_QUOTA * status.db_size_quota_bytes
        for _, status in seen.answering
        if status.header.member_id == member_id
    )


def _space(seen: Observations) -> Iterator[Finding]:
    for each, status in seen.answering:
        quota = status.db_size_quota_bytes or DEFAULT_QUOTA_BYTES
        size, used = status.db_size_bytes, status.db_size_in_use_bytes
        if used > NEAR_QUOTA * quota:
            yield warning(
                "{name} has used {percent}% of its space."
                if status.db_size_quota_bytes
                else "{name} has used {percent}% of its space, assuming the default quota.",
                "At 100%, all writes are rejected.",
                "Compact the history, delete keys, or raise --quota-backend-bytes.",
                name=each.name,
                percent=round(used / quota * 100),
            )
        elif size - used > max(WASTED_BYTES, used):
            yield warning(
                "The database of {name} is {size} MiB, but only {used} MiB is in use.",
                "The unused space also counts toward the quota.",
                "Defragment it: pinwheel defrag --cluster.",
                name=each.name,
                size=size // MIB,
                used=used // MIB,
            )


def _lag(seen: Observations) -> Iterator[Finding]:
    latest = max((status.raft_index for _, status in seen.answering), default=0)
    for each, status in seen.answering:
        behind = latest - status.raft_applied_index
        if behind > LAG_ENTRIES and status.leader:
            yield warning(
                "{name} is {entries:,} log entries behind.",
                "Its disk or network is too slow, or it was down and is catching up.",
                "Check again in a minute. If the lag persists, check its disk.",
                name=each.name,
                entries=behind,
            )


def _hashes(seen: Observations) -> Iterator[Finding]:
    hashes = {
        each.name: (each.hash.hash, each.hash.compact_revision)
        for each, _ in seen.answering
        if each.hash is not None
    }
    compacted = {revision for _, revision in hashes.values()}
    if len(compacted) == 1 and len(set(hashes.values())) > 1:
        yield problem(
            "The members have different data at the same revision.",
            "{hashes}.",
            "Remove the member that differs from the majority, then add it again with no data.",
            hashes=tuple(f"{name} {number:08x}" for name, (number, _) in hashes.items()),
        )
