"""Who held a lock when, and which keys are locks at all."""

import pytest

from etcd_pinwheel import KeyValue
from etcd_pinwheel.client.recipes.lock_queue import LockQueue
from etcd_pinwheel.console.screens.locks import title
from etcd_pinwheel.console.screens.locks.lanes import timeline
from etcd_pinwheel.console.sources.claims import KEPT_CLAIMS, KEPT_OF_LOCK, FormerClaims
from etcd_pinwheel.console.sources.queues import (
    Claim,
    by_lock,
    claim_of,
    is_claim,
    lease_in,
    title_of,
    turns,
)


def claims(*lives, lock="jobs"):
    """Return claims, each given as its name, when it came, and when it ended."""
    return [
        Claim(b"", lock, who.startswith("shared"), n + 1, came, ended, who.encode())
        for n, (who, came, ended) in enumerate(lives)
    ]


def holders(found, revision):
    return " ".join(turn.claim.who for turn in found if turn.holds(revision))


def test_one_after_the_other():
    found = turns(claims(("a", 1, 10), ("b", 2, 5), ("c", 3, 0), ("d", 12, 0)))
    assert [holders(found, revision) for revision in (1, 9, 10, 0)] == ["a", "a", "c", "c"]
    assert [turn.begin for turn in found] == [1, float("inf"), 10, float("inf")]
    assert title([found], 0) == [["locks.held", 1], ["locks.waiting", 1]]
    assert title([found], 10) == [["locks.held", 1], ["locks.waiting", 0]]


def test_shared_ones_hold_together():
    found = turns(
        claims(("shared-1", 1, 5), ("shared-2", 2, 0), ("whole", 3, 0), ("shared-3", 4, 0))
    )
    assert [holders(found, revision) for revision in (2, 4, 0)] == [
        "shared-1 shared-2",
        "shared-1 shared-2",
        "shared-2",
    ]
    (lane,) = timeline({"jobs": found}, ["jobs"], []).lanes
    assert [(each.start, each.end, each.text) for each in lane.segments] == [
        (1, None, "shared-1, shared-2")
    ]


@pytest.mark.parametrize("shared", [False, True])
def test_keys_of_this_client_are_found(shared):
    key = LockQueue.of("locks/jobs", shared=shared).key_of(0x694D)
    found = claim_of(KeyValue(key, b"worker-1", 3, 4, 2, 0x694D))
    assert (found.lock, found.is_shared, found.joined) == ("locks/jobs", shared, 3)
    assert (lease_in(key), is_claim(key), found.who) == (0x694D, True, "worker-1")


def test_a_claim_without_a_value_is_called_by_its_lease():
    assert claim_of(KeyValue(b"mylock/694d", b"", 1, 1, 1, 0)).who == "694d"


@pytest.mark.parametrize(
    "key",
    [
        b"services/web/10.0.0.7:80/694d",
        b"apps/web/10.0.0.7:80/694d",
        b"apps/web/[::1]:80/694d",
        b"settings/web/default/instances/694d",
        b"team.party/694d",
        b"x.barrier/arrived/694d",
        b"x.queue/claims/694d",
    ],
)
def test_other_recipes_are_no_locks(key):
    assert not is_claim(key)


def test_numbers_are_no_leases():
    assert [lease_in(key) for key in (b"carts/000123", b"694d", b"a/694D", b"a/xyz")] == [0] * 4


def test_an_instance_under_any_prefix_is_no_lock():
    assert claim_of(KeyValue(b"apps/web/web-1:80/694d", b'{"Op":0}', 1, 1, 1, 0x694D)) is None


def test_names():
    assert title_of("locks/jobs") == ("locks/", "jobs", False)
    assert title_of("backup.once/turn") == ("", "backup", True)


def test_the_latest_former_claims_are_kept():
    """Whatever their order: the history is read backwards."""
    former = FormerClaims()
    for ended in range(KEPT_OF_LOCK * 3, 0, -1):
        former.add(*claims(("a", ended, ended + 1), lock="busy"))
    kept = by_lock(former)["busy"]
    assert KEPT_OF_LOCK <= len(kept) <= 2 * KEPT_OF_LOCK
    assert kept[-1].joined == KEPT_OF_LOCK * 3
    for n in range(KEPT_CLAIMS * 3):
        former.add(*claims(("a", 1000 + n, 1001 + n), lock=str(n)))
    assert len(list(former)) <= 2 * KEPT_CLAIMS
    assert str(KEPT_CLAIMS * 3 - 1) in by_lock(former)
