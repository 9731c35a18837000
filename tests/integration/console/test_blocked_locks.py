"""Blocked locks in the console's view, among many healthy locks and ordinary keys."""

from etcd_pinwheel.console.sources.claims import MAX_VERIFIED_CLAIMS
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
    eventually(lambda: blockers(served) == stuck | {"healthy": ["nested"] * 3})

    etcd.leases.revoke(waiter)
    eventually(lambda: blockers(served) == stuck)  # a stuck key stays listed without waiters
    for prefix in ("detached/", "shadowed/"):
        etcd.delete(prefix, prefix=True)


def test_a_release_is_not_deleted_to_unblock_a_lock(served, etcd):
    release = "prod/settings/billing/default/releases/0000000001"
    known, waiter = etcd.put(release, "{}").revision, etcd.leases.grant(600).id
    etcd.put(f"prod/{waiter:x}", "", lease=waiter)
    eventually(lambda: "prod" in blockers(served))
    status, response = served.ask("api/locks/unblock", {"key": release, "known": known})
    assert (status, response["cannot"]) == (409, ["locks.blocker-protected", release])
    assert etcd.delete(release).deleted == 1


def test_claims_beyond_the_bound_are_counted_as_unverified(served, etcd):
    def unverified():
        return served.ask("api/locks")[1]["view"]["unverified"]

    lease = etcd.leases.grant(600).id
    for hundred in range(MAX_VERIFIED_CLAIMS // 100 + 1):
        etcd.put_many({f"many/{hundred}-{n}/{lease:x}": "" for n in range(100)}, lease=lease)
    eventually(lambda: unverified() > 0)
    etcd.leases.revoke(lease)
    eventually(lambda: unverified() == 0)
