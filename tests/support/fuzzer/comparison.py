"""Comparison of the members' replicated state, as each member reports it through the API."""

import time
from bisect import bisect_left
from collections.abc import Callable
from typing import Any

from etcd_pinwheel.protos import rpcs

from .cluster import ETCDS, Cluster, Failure
from .messages import ROOT, request

State = dict[str, Any]

_CONFIRMATIONS = 3
_MAX_OBSERVATIONS = 60
_MAX_PRINTED_CHARACTERS = 600


def compare(cluster: Cluster, *, with_lease_details: bool) -> None:
    """Raise ``Failure`` unless all running members are alive and have the same state."""
    _compare(cluster, _observe)
    if with_lease_details:
        _compare(cluster, _observe_leases)


def compare_stores(cluster: Cluster) -> None:
    """Like :func:`compare`, but quickly, for only the hashes and the revisions."""
    _compare(cluster, _observe_store)


def _compare(cluster: Cluster, observe: Callable[[Cluster, int], State]) -> None:
    """Observe all members until they agree, or until a difference persists.

    Leases expire and timed-out requests commit between the observations of two members. Each
    observation starts with a request that passes through the log, so a member that merely lags
    reports a newer state the next time.
    """
    previous, repeats = None, 0
    for _ in range(_MAX_OBSERVATIONS):
        cluster.check_alive()
        states = {index: observe(cluster, index) for index in cluster.up}
        if all(state == states[0] for state in states.values()):
            return
        repeats = repeats + 1 if states == previous else 0
        if repeats == _CONFIRMATIONS:
            break
        previous = states
        time.sleep(0.2 * repeats)
    raise Failure(_describe(cluster, states))


def _observe_store(cluster: Cluster, member: int) -> State:
    auth = cluster.require(request(rpcs.AUTH_AUTH_STATUS, member))
    hashed = cluster.require(request(rpcs.MAINTENANCE_HASH_KV, member))
    return {
        "auth enabled": auth.enabled,
        "auth revision": auth.authRevision,
        "revision": hashed.header.revision,
        "compact revision": hashed.compact_revision,
        "hash": hashed.hash,
    }


def _observe(cluster: Cluster, member: int) -> State:
    def get(rpc: Any) -> Any:
        return cluster.require(request(rpc, member))

    state: State = {
        **_observe_store(cluster, member),
        "alarms": sorted(
            (each.memberID, each.alarm) for each in get(rpcs.MAINTENANCE_ALARM).alarms
        ),
        "leases": sorted(each.ID for each in get(rpcs.LEASE_LEASE_LEASES).leases),
        "members": sorted(
            (each.ID, each.name, each.isLearner, sorted(each.peerURLs))
            for each in get(rpcs.CLUSTER_MEMBER_LIST).members
        ),
        # A member that wrongly concludes that it has diverged rejects this delete of no key.
        "write error": cluster.send(request(rpcs.KV_DELETE_RANGE, member, key=b"none")).error,
    }
    for name in get(rpcs.AUTH_USER_LIST).users:
        user = cluster.send(request(rpcs.AUTH_USER_GET, member, name=name))
        state[f"user {_short(name)}"] = user.error or [*map(_short, user.response.roles)]
    for name in get(rpcs.AUTH_ROLE_LIST).roles:
        if name == ROOT:  # Its permissions have no effect, and only etcd 3.5 reports them.
            state["role root"] = "exists"
            continue
        role = cluster.send(request(rpcs.AUTH_ROLE_GET, member, role=name))
        state[f"role {_short(name)}"] = role.error or [
            (_short(each.key), _short(each.range_end), each.permType) for each in role.response.perm
        ]
    return state


def _observe_leases(cluster: Cluster, member: int) -> State:
    """Return the granted TTL and the keys of each lease. Only a leader reports its own."""
    cluster.make_leader(member)
    cluster.require(request(rpcs.AUTH_AUTH_STATUS, member))
    state: State = {}
    for lease in cluster.require(request(rpcs.LEASE_LEASE_LEASES, member)).leases:
        found = cluster.require(
            request(rpcs.LEASE_LEASE_TIME_TO_LIVE, member, ID=lease.ID, keys=True)
        )
        state[f"lease {lease.ID}"] = (found.grantedTTL, sorted(found.keys))
    return state


def _short(name: bytes) -> str:
    return (
        repr(name)[2:-1]
        if len(name) < 20
        else f"{_short(name[:3])}...{_short(name[-3:])}:{len(name)}"
    )


def _describe(cluster: Cluster, states: dict[int, State]) -> str:
    etcds_agree = all(states[index] == states[0] for index in range(ETCDS))
    lines = ["a bundled member differs from the etcds" if etcds_agree else "the etcds disagree"]
    for name in dict.fromkeys(name for state in states.values() for name in state):
        values = {index: state.get(name, "missing") for index, state in states.items()}
        if all(value == values[0] for value in values.values()):
            continue
        lines.append(f"  {name}:")
        for index, value in values.items():
            shown = _without_common_start(value, list(values.values()))
            lines.append(f"    {cluster.label(index)}: {shown[:_MAX_PRINTED_CHARACTERS]}")
        if name == "hash":
            lines.append(f"    first at revision {_first_different_revision(cluster, states)}")
    return "\n".join(lines)


def _without_common_start(value: Any, values: list[Any]) -> str:
    if not all(isinstance(each, list) for each in values):
        return str(value)
    common = 0
    while common < len(value) and all(each[common:][:1] == [value[common]] for each in values):
        common += 1
    return f"{common} equal items, then {value[common:]}" if common else str(value)


def _first_different_revision(cluster: Cluster, states: dict[int, State]) -> int:
    def differs(revision: int) -> bool:
        asked = (request(rpcs.MAINTENANCE_HASH_KV, index, revision=revision) for index in states)
        outcomes = map(cluster.send, asked)
        return len({outcome.error or outcome.response.hash for outcome in outcomes}) > 1

    first = max(1, *(state["compact revision"] + 1 for state in states.values()))
    last = max(state["revision"] for state in states.values())
    return first + bisect_left(range(first, last), True, key=differs)
