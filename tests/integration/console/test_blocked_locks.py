"""Blocked locks in the console's view, among many healthy locks and ordinary keys."""

from __future__ import annotations

from etcd_pinwheel.console.sources.queues import MAX_LOCKS
from tests.support.waiting import eventually


def blockers(served):
    """Return the kinds of each blocked lock's blockers."""
    rows = served.ask("api/locks")[1]["view"]["locks"]
    found = {row["lock"]: [each["kind"] for each in row["blockers"]] for row in rows}
    return {lock: kinds for lock, kinds in found.items() if kinds}


def test_blocked_locks_are_listed_ahead_of_healthy_ones(served, etcd):
    healthy, detached, waiter = (etcd.leases.grant(600).id for _ in range(3))
    for number in range(MAX_LOCKS + 1):
        etcd.put(f"healthy/{number}/{healthy:x}", "", lease=healthy)
    etcd.put_many({"carts/123": "x", "traces/9f86d081884c7d65": ""})
    etcd.put(f"detached/{detached:x}", "")
    etcd.put("shadowed/a/b", "data")
    for lock in ("shadowed", "healthy"):
        etcd.put(f"{lock}/{waiter:x}", "", lease=waiter)
    stuck = {"detached": ["no-lease"], "shadowed": ["no-lease"]}
    eventually(lambda: blockers(served) == stuck | {"healthy": ["nested"] * 3}, "all are found")

    etcd.leases.revoke(waiter)
    eventually(lambda: blockers(served) == stuck, "a blocker outlasts its waiters")
