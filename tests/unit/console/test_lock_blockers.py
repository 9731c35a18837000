"""Detection of keys that block a lock, and of ordinary keys that only look like claims."""

from dataclasses import replace

import pytest

from etcd_pinwheel import KeyValue
from etcd_pinwheel.console.screens.locks import title
from etcd_pinwheel.console.screens.locks.lanes import timeline
from etcd_pinwheel.console.sources.blockers import KeyScan, blocker_of, blocks
from etcd_pinwheel.console.sources.ending_leases import KnownLease
from etcd_pinwheel.console.sources.queues import claim_of, turns

LIVE, EXPIRED, OTHER = 0x694DA2C31D527F22, 0x694DA2C31D527F10, 0x694DA2C31D527F36


def kv(key, created=5, lease=0):
    return KeyValue(key.encode(), b"", created, created, 1, lease)


def claim(prefix, created=10, lease=LIVE):
    return claim_of(kv(f"{prefix}{lease:x}", created, lease))


def scan_of(*kvs, known=()):
    scan = KeyScan({LIVE, OTHER}, known)
    for each in sorted(kvs, key=lambda each: each.key):
        scan.add(each)
    return scan


@pytest.mark.parametrize(
    ("key", "known"),
    [
        (kv(f"jobs/{LIVE:x}"), []),
        (kv(f"jobs/{LIVE:x}", lease=OTHER), []),
        (kv(f"jobs/{EXPIRED:x}", lease=OTHER), [claim("jobs/")]),
        (kv("jobs/7b"), [claim("jobs/", lease=0x7B)]),
        (kv(f"locks/backup/{EXPIRED:x}"), []),
        (kv(f"mylock/shared/{EXPIRED:x}"), []),
        (kv(f"/app/leader-election/{EXPIRED:x}"), []),
    ],
)
def test_an_orphan_is_found_without_waiters(key, known):
    assert scan_of(key, known=known).is_orphan(key)


@pytest.mark.parametrize(
    "key",
    [
        kv("carts/123"),
        kv("locks/backup/cafe"),
        kv("traces/9f86d081884c7d65"),
        kv("blocks/9f86d081884c7d65"),
        kv("leaderboard/9f86d081884c7d65"),
        kv("locks/audit/1767033765000"),
        kv("/locks/9f86d081884c7d65", lease=OTHER),
        kv(f"locks/backup/{LIVE:x}", lease=LIVE),
        kv("__etcd_pinwheel/once/9f86d081884c7d659a2feaa0c55ad015/1", lease=OTHER),
    ],
)
def test_ordinary_keys_and_healthy_claims_are_not_orphans(key):
    scan = scan_of(key, known=[claim("locks/other/")])
    assert not scan.is_orphan(key)
    assert not scan.possible_orphans()


@pytest.mark.parametrize(
    ("neighbor", "is_mixed"),
    [
        ("jobs/", True),
        ("jobs/.lock", True),
        ("jobs/readme", True),
        ("jobs/123", True),
        (f"jobs/nested/{OTHER:x}", True),
        (f"jobs/{OTHER:x}", False),
        (f"jobs/shared/{OTHER:x}", False),
        ("jobs", False),
        ("jobs0", False),
    ],
)
def test_the_scan_notices_foreign_keys_under_a_lock(neighbor, is_mixed):
    scan = scan_of(kv(f"jobs/{LIVE:x}"), kv(neighbor))
    assert (b"jobs/" in scan.mixed_prefixes) is is_mixed


@pytest.mark.parametrize(
    ("key", "queue", "expected"),
    [
        (kv("jobs/readme"), [claim("jobs/")], True),
        (kv("jobs/readme", created=11), [claim("jobs/")], False),
        (kv("jobs/readme", created=11), [claim("jobs/"), claim("jobs/", 12, OTHER)], True),
        (kv("jobs/owner", 11, LIVE), [claim("jobs/"), claim("jobs/", 12, OTHER)], False),
        (kv("jobs/owner", 9, LIVE), [claim("jobs/")], True),
        (kv(f"jobs/{OTHER:x}", lease=OTHER), [claim("jobs/")], False),
        (kv("jobs/readme"), [claim("jobs/shared/")], True),
        (kv("jobs/todo"), [claim("jobs/shared/")], False),
    ],
)
def test_a_claim_waits_for_older_keys_in_its_range(key, queue, expected):
    assert blocks(key, queue) is expected


@pytest.mark.parametrize(
    ("key", "kind"),
    [
        (kv(f"jobs/{EXPIRED:x}"), "no-lease"),
        (kv(f"jobs/{EXPIRED:x}", lease=OTHER), "other-lease"),
        (kv(f"jobs/nested/{OTHER:x}", lease=OTHER), "nested"),
    ],
)
def test_the_kind_of_a_blocker(key, kind):
    assert blocker_of(key, b"jobs/").blocker == kind


def test_a_waiter_holds_the_lock_only_after_its_blocker_is_deleted():
    blocker = replace(blocker_of(kv("jobs/readme"), b"jobs/"), ended=20)
    history = turns([blocker, claim("jobs/")])
    assert title([history], 7) == [["locks.blocked", 1], ["locks.blocked-waiters", 0]]
    assert title([history], 15) == [["locks.blocked", 1], ["locks.blocked-waiters", 1]]
    assert title([history], 0) == [["locks.held", 1], ["locks.waiting", 0]]
    (lane,) = timeline({"jobs": history}, ["jobs"], []).lanes
    segments = [(each.start, each.end, each.look) for each in lane.segments]
    assert segments == [(5, 20, "warn"), (20, None, "live")]


def test_waiting_for_a_nested_lock_is_not_reported_as_blocked():
    nested = blocker_of(kv(f"jobs/nested/{OTHER:x}", lease=OTHER), b"jobs/")
    assert title([turns([nested, claim("jobs/")])], 0) == [["locks.held", 0], ["locks.waiting", 1]]


@pytest.mark.parametrize("ttl", [2, 3, 5, 60])
def test_a_lease_with_a_keep_alive_is_not_ending(ttl):
    just_before_renewal = int(ttl * 2 / 3 - 0.1)
    assert not KnownLease(1, just_before_renewal, ttl, (), 0.0).is_ending
