"""Processes of the last release and of this version share recipes, as in a rolling upgrade."""

import json
import re
from collections import defaultdict
from contextlib import closing
from itertools import product
from urllib.request import urlopen

import pytest

import etcd_pinwheel
from tests.support.effort import scaled
from tests.support.paths import ROOT
from tests.support.promises.participant import Pool
from tests.support.promises.participant_process import CommandFailed, Participant
from tests.support.waiting import TIMEOUT_SECONDS, eventually

pytestmark = pytest.mark.process

VERSIONS = {"old": "1.1.0", "new": etcd_pinwheel.__version__}
CLIENTS = scaled(3, 5)
"""Per process, in the tests that let them race."""


@pytest.fixture(scope="module")
def processes(released_server):
    source = released_server.parent / "src"
    with closing(Participant(source)) as old, closing(Participant(ROOT / "src")) as new:
        started = {"old": old, "new": new}
        assert {name: each.call("version") for name, each in started.items()} == VERSIONS
        yield started


@pytest.fixture
def both(processes, server):
    """Both processes, connected to an empty server."""
    for each in processes.values():
        each.call("connect", server.endpoint)
    yield list(processes.values())
    for each in processes.values():
        each.call("disconnect")


@pytest.fixture(params=["old, new", "new, old"])
def pair(request, processes, both):
    """Both processes, in each order."""
    return [processes[name] for name in request.param.split(", ")]


@pytest.fixture
def settle(server):
    """Provide a function that returns once no client has sent a message for 50 ms.

    A stalled process can end it early. That can hide a fault, but cannot fail a correct run.
    """

    def received():
        with urlopen(f"{server.client_url}/metrics") as response:
            return re.findall(rb"(?m)^grpc_server_msg_received_total.*", response.read())

    def wait():
        readings = [None]

        def is_unchanged():
            readings.append(received())
            return readings[-1] == readings[-2]

        eventually(is_unchanged, interval_seconds=0.05)

    return wait


def results(calls):
    return [call.result(TIMEOUT_SECONDS) for call in calls]


def are_waiting(calls):
    return not any(call.done() for call in calls)


def wait_for_count(etcd, prefix, count):
    eventually(lambda: etcd.count(prefix, prefix=True) == count)


def max_overlap(ranges):
    return max(sum(first <= start <= last for first, last in ranges) for start, _ in ranges)


# Job queues


def wait_until_empty(etcd, workers):
    eventually(lambda: not etcd.queue("jobs").count() or not are_waiting(workers))
    assert not [worker.exception() for worker in workers if worker.done()]


def recorded_attempts(etcd):
    """Return the attempt numbers of each job, in order, and the releases that made them."""
    attempts, releases = defaultdict(list), set()
    for kv in sorted(etcd.get_prefix("attempts/"), key=lambda kv: kv.create_revision):
        record = json.loads(kv.value)
        attempts[record["job"]] += [record["attempt"]] * kv.version
        releases.add(record["release"])
    return attempts, releases


@pytest.mark.sampled(cases=1)
def test_jobs_are_taken_by_priority_and_then_in_order(pair):
    priorities = [3, 2, 2, 1, 3, 3, 2, 1, 2, 3]
    pair[0].call("put", "not due", priority=0, delay=3600)
    for position, priority in enumerate(priorities):
        pair[position // 2 % 2].call("put", str(position), priority=priority)
    # No job is finished, so each take must skip the claims of both releases
    taken = [pair[turn % 2].call("take", turn)["text"] for turn in range(len(priorities))]
    assert list(map(int, taken)) == sorted(range(len(priorities)), key=priorities.__getitem__)


@pytest.mark.sampled(cases=1)
@pytest.mark.parametrize("state", ["backlog", "idle"])
def test_racing_workers_make_each_attempt_once(both, direct, settle, state):
    expected = {}

    def put(number):
        attempts, delay = 1 + (number % 4 == 3) + (number % 8 == 7), 0.05 * (number % 5 == 4)
        options = {"priority": number % 3, "delay": delay or None}
        job = both[number % 2].call("put", {"attempts": attempts}, **options)
        expected[job] = list(range(1, attempts + 1))

    for number in range(scaled(24, 60) if state == "backlog" else 2 * CLIENTS):
        put(number)
    workers = [each.start("work", meet=2) for each in both * CLIENTS]
    wait_until_empty(direct, workers)
    if state == "idle":
        for number in range(scaled(8, 16)):
            settle()
            put(number)
            wait_until_empty(direct, workers)
    assert recorded_attempts(direct) == (expected, set(VERSIONS.values()))
    assert direct.queue("jobs").failed.count() == 0


def test_attempts_add_up_across_releases(pair, direct):
    first, second = pair
    job = first.call("put", "job", dedup_key="key")
    assert second.call("put", "duplicate", dedup_key="key") == job

    def take(process, name):
        return process.start("take", name, max_attempts=4, retry_delay=0.02)

    def attempt(call):
        taken = call.result(TIMEOUT_SECONDS)
        return taken["id"], taken["attempts"]

    assert attempt(take(first, "returned")) == (job, 1)
    waiting = take(second, "delayed")
    first.call("end_job", "returned", "nack", delay=0)
    assert attempt(waiting) == (job, 2)

    waiting = take(first, "crashed")
    second.call("raise_in_job", "delayed", "try again")
    assert attempt(waiting) == (job, 3)

    last = take(second, "last")
    direct.leases.revoke(waiting.result()["lease"])
    assert attempt(last) == (job, 4)

    second.call("raise_in_job", "last", "give up")
    dead = first.call("take", "dead", failed=True)
    assert (dead["id"], dead["failed_after"], dead["last_error"]) == (job, 4, "OSError: give up")
    first.call("end_job", "dead", "requeue")
    assert attempt(take(second, "requeued")) == (job, 1)


@pytest.mark.sampled(cases=1)
def test_frozen_idle_workers_do_not_stop_the_other_release(pair, direct, settle):
    frozen, running = pair
    sleepers = [frozen.start("work") for _ in range(CLIENTS)]
    jobs = [frozen.call("put", {"attempts": 1})]
    wait_until_empty(direct, sleepers)
    settle()  # so they have waited longest
    workers = [running.start("work") for _ in range(CLIENTS)]
    settle()
    with frozen.frozen():
        for options in ({}, {"delay": 0.05}):
            jobs.append(running.call("put", {"attempts": 2}, **options))
            wait_until_empty(direct, workers)
    settle()
    assert recorded_attempts(direct)[0] == dict(zip(jobs, ([1], [1, 2], [1, 2]), strict=True))
    assert are_waiting(sleepers)


def test_a_frozen_worker_holds_up_only_its_own_job(pair, direct, settle):
    frozen, running = pair
    stuck, other = running.call("put", "stuck"), running.call("put", "other")
    lease = frozen.call("take", "job")["lease"]
    with frozen.frozen():
        assert running.call("take", "job")["id"] == other
        running.call("end_job", "job", "done")
        waiting = running.start("take", "job")
        settle()
        assert are_waiting([waiting])
        direct.leases.revoke(lease)  # instead of waiting for its TTL
        taken = waiting.result(TIMEOUT_SECONDS)
    assert (taken["id"], taken["attempts"]) == (stuck, 2)
    with pytest.raises(CommandFailed, match=r"^ClaimLost"):
        frozen.call("end_job", "job", "done")
    running.call("end_job", "job", "done")
    assert direct.queue("jobs").count() == 0


# Semaphores


@pytest.mark.sampled(cases=1)
@pytest.mark.parametrize("leaver", ["oldest", "newest"])
def test_each_release_of_a_slot_admits_the_next_waiter(pair, direct, settle, leaver):
    slots, owners, calls = 2, [pair[index] for index in (0, 1, 0, 1, 1, 0)], []
    for name, owner in enumerate(owners):
        calls.append(owner.start("acquire", name, slots))
        wait_for_count(direct, "slots", name + 1)
    holders = list(range(slots))
    results(calls[:slots])
    for waiter in range(slots, len(owners)):
        settle()
        assert are_waiting(calls[waiter:])
        name = holders.pop(0 if leaver == "oldest" else -1)
        owners[name].call("release", name)
        results([calls[waiter]])
        holders.append(waiter)


def test_racing_clients_all_get_their_turns_within_the_limit(both):
    slots, turns = 2, scaled(3, 8)
    calls = [each.start("use_semaphore", slots, turns) for each in both * CLIENTS]
    ranges = [turn for client in results(calls) for turn in client]
    assert len(ranges) == 2 * CLIENTS * turns
    assert max_overlap(ranges) <= slots


# Barriers


def test_a_barrier_blocks_both_releases_until_the_other_opens_it(pair, settle):
    holder, other = pair
    assert [holder.call("hold_barrier"), other.call("hold_barrier")] == [True, False]
    waiters = [each.start("wait_at_barrier") for each in pair]
    settle()
    assert are_waiting(waiters)
    other.call("release_barrier")
    results(waiters)


def double_barrier_orders():
    """Yield the releases that arrive first and last, and those that leave first and last."""
    for order in product(VERSIONS, repeat=4):
        is_mixed = order[0] != order[1] and order[2] != order[3]
        yield pytest.param(order, id="-".join(order), marks=[] if is_mixed else [pytest.mark.slow])


def ordered(first, last):
    """Order two participants of each release, given the releases of the first and the last."""
    names = [f"{release} {number}" for number in (1, 2) for release in VERSIONS]
    return sorted(names, key=lambda name: (name == f"{last} 2") - (name == f"{first} 1"))


@pytest.mark.sampled(cases=1)
@pytest.mark.parametrize("order", list(double_barrier_orders()))
@pytest.mark.usefixtures("both")
def test_a_double_barrier_waits_for_the_last_of_either_release(processes, direct, settle, order):
    def all_wait_for_the_last(names, counts, method, *arguments):
        calls = []
        for name, count in zip(names, counts, strict=True):
            if name == names[-1]:
                settle()
                assert are_waiting(calls)
            calls.append(processes[name.split()[0]].start(method, name, *arguments))
            wait_for_count(direct, "round.barrier/arrived/", count)
        results(calls)

    all_wait_for_the_last(ordered(*order[:2]), [1, 2, 3, 4], "enter", 4)
    all_wait_for_the_last(ordered(*order[2:]), [3, 2, 1, 0], "leave")


def test_extra_arrivals_form_later_rounds(both):
    count, rounds = 3, scaled(2, 6)
    calls = [
        both[number % 2].start("use_double_barrier", count) for number in range(count * rounds)
    ]
    ranges = sorted(results(calls))
    groups = [ranges[start : start + count] for start in range(0, len(ranges), count)]
    assert max_overlap([(group[0][0], max(last for _, last in group)) for group in groups]) == 1


# Dynamic configuration


@pytest.mark.slow
@pytest.mark.usefixtures("both")
def test_a_canary_rolls_out_to_instances_of_both_releases(processes, direct):
    old, releases = processes["old"], direct.releases("shop", env="prod")
    old.call("manage", "publish", {"size": 1})
    direct.releases("cart", env="prod").publish({})
    fleet = {f"{version}-{zone}": processes[version] for version in VERSIONS for zone in "ab"}
    for name, process in fleet.items():
        app, inherits = ("shop", []) if name.endswith("a") else ("cart", ["shop"])
        process.call("start_instance", name, app, inherits=inherits, labels={"zone": name[-1]})

    def expect_sizes(a, b):
        expected = {name: a if name.endswith("a") else b for name in fleet}
        eventually(
            lambda: {name: it.call("size_of", name) for name, it in fleet.items()} == expected
        )

    eventually(lambda: releases.reach().total == len(fleet))
    invalid = releases.start_trial({"size": "2O"}, labels={"zone": "b"})
    assert str(invalid.reach) == "selects 2 of 4 instances"
    rejected_by = ("new-b (cart/prod)", "old-b (cart/prod)")
    eventually(lambda: releases.reach(2).rejected_by == rejected_by)
    with pytest.raises(etcd_pinwheel.CanaryRejected):
        releases.promote(2)
    releases.end_trial(2)

    old.call("manage", "start_trial", {"size": 3}, labels={"zone": "a"})
    expect_sizes(3, 1)
    releases.widen_trial(3, labels={})
    expect_sizes(3, 3)
    eventually(lambda: not releases.reach(3).rejected_by)
    releases.promote(3)
    releases.start_trial({"size": 4}, labels={"zone": "a"})
    expect_sizes(4, 3)
    releases.end_trial(4)
    expect_sizes(3, 3)

    # The records outlast both a rewrite of the pointer by the last release and a compaction.
    old.call("manage", "publish", {"size": "5O"})
    direct.compact(direct.put("clock", "").revision)
    assert old.call("history") == [5, 4, 3]
    with direct.settings("shop", Pool, env="prod", start_on_last_valid=True) as late:
        assert late.releases == {"shop/prod": 3}


# Counters


def test_every_add_counts_once(both, direct):
    times = scaled(5, 12)
    calls = [each.start("add", CLIENTS, times) for each in both]
    total = 2 * CLIENTS * times
    assert sorted(value for values in results(calls) for value in values) == [*range(1, total + 1)]
    assert direct.counter("total").value() == total
