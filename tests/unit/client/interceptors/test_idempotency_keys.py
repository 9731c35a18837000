"""Allocation of the marker keys of exactly-once writes, with a fake clock."""

import math
from random import Random

import pytest

from etcd_pinwheel.client.interceptors.idempotency_keys import IdempotencyKeys, Slot
from etcd_pinwheel.client.process.clock import clock_that_counts_sleep


def made(slots: IdempotencyKeys, now: float = 0.0, seconds: float = 5.0, revision: int = 7) -> Slot:
    """Take a slot as a call does that makes it."""
    slot = slots.take(now, seconds)
    slot.lease.is_granted = True
    slot.mod_revision = slot.mod_revision or revision
    return slot


def test_a_slot_is_exclusive_until_it_is_released() -> None:
    slots = IdempotencyKeys(b"once/", Random(1))
    first, second = made(slots), made(slots)
    assert first.key != second.key
    assert first.key.startswith(b"once/")
    slots.give_back(first)
    assert slots.take(0.0, 5.0) is first
    assert slots.take(0.0, 5.0) not in (first, second)


def test_slots_of_one_period_share_a_lease() -> None:
    slots = IdempotencyKeys(b"once/", Random(1))
    assert slots.take(0.0, 5.0).lease is slots.take(1.0, 5.0).lease


def test_a_slot_that_could_not_be_created_is_not_reused() -> None:
    slots = IdempotencyKeys(b"once/", Random(1))
    slot = slots.take(0.0, 5.0)
    slots.give_back(slot)
    assert slots.take(0.0, 5.0) is not slot


def test_a_lease_is_replaced_after_half_of_its_ttl() -> None:
    slots = IdempotencyKeys(b"once/", Random(1))
    old, kept = made(slots, now=100.0), made(slots, now=100.0)
    half = old.lease.ttl_seconds / 2
    slots.give_back(old)
    assert slots.take(100.0 + half, 5.0) is old
    slots.give_back(old)
    new = made(slots, now=100.1 + half)
    assert new.lease is not old.lease
    assert new.lease.lease_id != old.lease.lease_id
    slots.give_back(kept)  # of the lease before: left to expire with it
    assert slots.take(100.1 + half, 5.0) not in (old, kept)


@pytest.mark.parametrize(
    ("timeout", "ttl"), [(1.0, 60), (16.1, 65), (100.0, 400), (1e6, 3600), (math.inf, 3600)]
)
def test_a_lease_outlives_the_calls_of_a_client(timeout: float, ttl: int) -> None:
    slots = IdempotencyKeys(b"once/", Random(1), timeout_seconds=timeout)
    assert slots.take(0.0, timeout).lease.ttl_seconds == ttl


def test_a_longer_call_than_others_gets_a_longer_lease() -> None:
    slots = IdempotencyKeys(b"once/", Random(1))
    usual = made(slots)
    long = made(slots, seconds=1000.0)
    assert long.lease.ttl_seconds >= 2000
    assert long.lease is not usual.lease
    assert slots.take(0.0, 5.0).lease is long.lease


def test_a_call_without_a_timeout_uses_the_current_lease() -> None:
    slots = IdempotencyKeys(b"once/", Random(1))
    assert made(slots).lease is slots.take(0.0, math.inf).lease


def test_slots_of_an_expired_lease_are_not_reused() -> None:
    slots = IdempotencyKeys(b"once/", Random(1))
    first, other = made(slots), made(slots)
    slots.give_back(first)
    slots.end(first.lease)
    new = made(slots)
    assert new.lease is not first.lease
    slots.give_back(other)
    slots.end(first.lease)  # told once more, by a call that was late
    assert slots.take(0.0, 5.0).lease is new.lease


def test_ids_differ_between_clients_and_operations() -> None:
    """By default from the system: a fork must not make two clients alike."""
    ids = {IdempotencyKeys().operation_id() for _ in range(10)}
    assert len(ids) == 10
    assert len({made(IdempotencyKeys()).key for _ in range(10)}) == 10
    assert len({made(IdempotencyKeys()).lease.lease_id for _ in range(10)}) == 10


def test_a_lease_expires_during_system_sleep() -> None:
    assert IdempotencyKeys().clock is clock_that_counts_sleep
