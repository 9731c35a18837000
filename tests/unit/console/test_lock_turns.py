"""Reconstruction of lock queues and their history from keys."""

import pytest

from etcd_pinwheel import KeyValue
from etcd_pinwheel.client.recipes.lock_queue import LockQueue
from etcd_pinwheel.console.screens.locks import title
from etcd_pinwheel.console.screens.locks.lanes import timeline
from etcd_pinwheel.console.sources.claims import MIN_HISTORY, MIN_HISTORY_PER_LOCK, FormerClaims
from etcd_pinwheel.console.sources.queues import (
    Claim,
    by_lock,
    claim_of,
    is_lock_key,
    parse_claim_key,
    title_of,
    turns,
)


def claims(*entries, lock="jobs"):
    """Return claims, each given as its owner and its create and delete revisions."""
    return [
        Claim(b"", lock, owner.startswith("shared"), n + 1, joined, ended, owner.encode())
        for n, (owner, joined, ended) in enumerate(entries)
    ]


def holders(found, revision):
    return " ".join(turn.claim.owner for turn in found if turn.holds(revision))


def test_exclusive_claims_hold_in_order():
    found = turns(claims(("a", 1, 10), ("b", 2, 5), ("c", 3, 0), ("d", 12, 0)))
    assert [holders(found, revision) for revision in (1, 9, 10, 0)] == ["a", "a", "c", "c"]
    assert [turn.begin for turn in found] == [1, float("inf"), 10, float("inf")]
    assert title([found], 0) == [["locks.held", 1], ["locks.waiting", 1]]
    assert title([found], 10) == [["locks.held", 1], ["locks.waiting", 0]]


def test_shared_claims_hold_together():
    found = turns(
        claims(("shared-1", 1, 5), ("shared-2", 2, 0), ("exclusive", 3, 0), ("shared-3", 4, 0))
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
def test_this_clients_keys_are_recognized(shared):
    key = LockQueue.of("locks/jobs", shared=shared).key_of(0x694D)
    found = claim_of(KeyValue(key, b"worker-1", 3, 4, 2, 0x694D))
    assert (found.lock, found.is_shared, found.joined) == ("locks/jobs", shared, 3)
    assert (found.lease, is_lock_key(key), found.owner) == (0x694D, True, "worker-1")


def test_a_claim_without_a_value_is_named_by_its_lease():
    assert claim_of(KeyValue(b"mylock/694d", b"", 1, 1, 1, 0)).owner == "694d"


@pytest.mark.parametrize(
    "key",
    [
        b"services/web/10.0.0.7:80/694d",
        b"apps/web/10.0.0.7:80/694d",
        b"apps/web/[::1]:80/694d",
        b"settings/web/default/instances/694d",
        b"team.party/694d",
        b"x.barrier/arrived/694d",
        b"x.barrier/baton/694d",
        b"x.queue/claims/694d",
    ],
)
def test_other_recipes_are_not_locks(key):
    assert not is_lock_key(key)


@pytest.mark.parametrize("key", [b"carts/000123", b"694d", b"a/694D", b"a/xyz"])
def test_a_suffix_that_etcd_would_not_print_is_not_a_lease_id(key):
    assert parse_claim_key(key) is None


def test_secrets_in_an_owner_are_masked_whatever_the_locks_name():
    value = b'{"host": "web-1", "password": "hunter2"}'
    owner = claim_of(KeyValue(b"locks/token/694d", value, 1, 1, 1, 0x694D)).owner
    assert "web-1" in owner
    assert "hunter2" not in owner


def test_an_instance_under_any_prefix_is_not_a_lock():
    assert claim_of(KeyValue(b"apps/web/web-1:80/694d", b'{"Op":0}', 1, 1, 1, 0x694D)) is None


def test_lock_titles():
    assert title_of("locks/jobs") == ("locks/", "jobs", False)
    assert title_of("backup.once/turn") == ("", "backup", True)


def test_the_latest_former_claims_are_kept():
    """The order does not matter, because the history is read backward."""
    former = FormerClaims()
    for ended in range(MIN_HISTORY_PER_LOCK * 3, 0, -1):
        former.add(*claims(("a", ended, ended + 1), lock="busy"))
    kept = by_lock(former)["busy"]
    assert MIN_HISTORY_PER_LOCK <= len(kept) <= 2 * MIN_HISTORY_PER_LOCK
    assert kept[-1].joined == MIN_HISTORY_PER_LOCK * 3
    for n in range(MIN_HISTORY * 3):
        former.add(*claims(("a", 1000 + n, 1001 + n), lock=str(n)))
    assert len(list(former)) <= 2 * MIN_HISTORY
    assert str(MIN_HISTORY * 3 - 1) in by_lock(former)
