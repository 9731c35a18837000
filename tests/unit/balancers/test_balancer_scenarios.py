"""Every built-in policy over a thousand calls or changes."""

from collections import Counter
from collections.abc import Iterator
from dataclasses import fields, is_dataclass
from random import Random
from typing import Any

import pytest

from etcd_pinwheel.balancers.api import Consistency, FailedOver, Failure, Health
from etcd_pinwheel.client.balancing import BUILT_IN
from etcd_pinwheel.client.error_handler.classification import Cause
from etcd_pinwheel.client.error_handler.decision import Idempotency, RetryDecision
from tests.support.balancers.driver import Driver, settled

POLICIES = list(BUILT_IN)
A, B, C = (f"http://10.0.0.{n}:2379" for n in range(1, 4))
MANY = [f"http://10.0.1.{n}:2379" for n in range(1, 200)]


# Endpoints come and go


def inside(value: Any, seen: set[int]) -> Iterator[Any]:
    """Yield everything that an object refers to, except random number generators."""
    if id(value) in seen or isinstance(value, (Random, type)) or callable(value):
        return
    seen.add(id(value))
    yield value
    parts: list[Any] = []
    if isinstance(value, dict):
        parts = [*value, *value.values()]
    elif isinstance(value, (list, tuple, set, frozenset)):
        parts = list(value)
    elif is_dataclass(value):
        parts = [getattr(value, field.name) for field in fields(value)]
    elif hasattr(value, "__dict__"):
        parts = list(vars(value).values())
    for part in parts:
        yield from inside(part, seen)


def references(driver: Driver) -> list[Any]:
    return list(inside(driver.balancer, set()))


def churn(driver: Driver, random: Random, changes: int) -> None:
    """Change the endpoints again and again, with connections, calls and probes in any state."""
    for _ in range(changes):
        driver.change(*random.sample(MANY, random.randint(1, 5)))
        for endpoint in sorted(driver.wanted - driver.connected):
            if random.random() < 0.7 and endpoint in driver.wanted:
                driver.connect(endpoint)
        for _ in range(3):
            if picked := driver.pick(random.choice(list(Consistency))):
                driver.open_picks.append(picked)
        while len(driver.open_picks) > 6:
            endpoint = driver.open_picks.pop(random.randrange(len(driver.open_picks)))
            failure = random.choice([None, *Failure])
            driver.done(endpoint, failure)
            if failure is not None:
                driver.send(FailedOver(endpoint, failure))
        if random.random() < 0.5:
            driver.answer_probes(Health(serving=random.random() < 0.5))
        driver.pass_time(random.choice([0.001, 0.3, 4.0]))
        assert driver.wanted <= set(driver.endpoints), (
            "a connection to a removed endpoint stays open"
        )


@pytest.mark.parametrize("policy", POLICIES)
def test_a_thousand_changes_of_endpoints_leave_nothing_behind(policy: str) -> None:
    driver = settled(policy, A, B)
    random = Random(7)
    churn(driver, random, 100)
    early = len(references(driver))
    churn(driver, random, 900)
    assert len(references(driver)) < 3 * early, "the state grows with every change"
    driver.change(A)
    driver.probes.clear()
    while driver.open_picks:
        driver.done(driver.open_picks.pop())
    driver.connect_all()
    assert driver.wanted == driver.connected == {A}
    for need in [*Consistency] * 2:  # a policy may cache its last candidates
        assert driver.picked(need) == A
    assert set(driver.balancer.standings(driver.now)) == {A}
    assert {each for each in references(driver) if isinstance(each, str) and "://" in each} == {A}


# Calls


@pytest.mark.parametrize(
    ("policy", "least", "most"),
    [
        ("pinned_multi", [0, 0, 600], [0, 0, 600]),
        ("pinned_single", [0, 0, 600], [0, 0, 600]),
        ("round_robin", [200, 200, 200], [200, 200, 200]),
        ("health_aware", [150, 150, 150], [250, 250, 250]),
    ],
)
def test_each_endpoint_gets_its_share(policy: str, least: list[int], most: list[int]) -> None:
    """Equal shares, except for the pinned policies."""
    for seed in range(5):
        driver = settled(policy, A, B, C, seed=seed)
        counted = Counter(dict.fromkeys((A, B, C), 0))
        for _ in range(600):
            driver.now += 0.01
            counted[str(driver.picked(Consistency.QUORUM))] += 1
        for low, count, high in zip(least, sorted(counted.values()), most, strict=True):
            assert low <= count <= high, f"seed {seed}: {counted}"


def call(driver: Driver, works: set[str], cause: Cause) -> str:
    """Make a call as this generation does, without retries; return the endpoint."""
    picked = driver.pick()
    if picked is None:
        driver.sleep_until_woken()
        driver.connect_all()
        return ""
    if picked in works:
        driver.now += 0.002
        driver.done(picked, None, 0.002)
        return picked
    driver.now += 1.0
    failure = Failure.TIMED_OUT if cause is Cause.DEADLINE_EXCEEDED else Failure.UNAVAILABLE
    driver.done(picked, failure, 1.0)
    verdict = BUILT_IN[driver.policy].table.verdict(cause, Idempotency.NON_IDEMPOTENT)
    if verdict in (RetryDecision.FAIL_OVER, RetryDecision.FAIL_OVER_AND_RAISE):
        driver.send(FailedOver(picked, failure))
    while driver.probes:
        endpoint = driver.probes[0]
        driver.probes[1:] = [each for each in driver.probes[1:] if each != endpoint]
        works_now = endpoint in works
        driver.answer_one(
            Health(serving=works_now or cause is Cause.NO_LEADER, has_leader=works_now)
        )
    driver.connect_all()
    return picked


@pytest.mark.parametrize("cause", [Cause.DEADLINE_EXCEEDED, Cause.NO_LEADER])
@pytest.mark.parametrize(
    ("policy", "failed"),
    [
        ("pinned_multi", range(300, 301)),  # all: no error moves the pin
        ("pinned_single", range(1, 40)),  # one per switch, and again after a tick
        ("round_robin", range(200, 201)),  # two thirds
    ],
)
def test_few_calls_fail_if_one_of_three_members_works(
    policy: str, failed: range, cause: Cause
) -> None:
    """The generations differ in what a failure changes."""
    for seed in range(5):
        driver = Driver(policy, seed)
        driver.change(A, B, C)
        for endpoint in (A, B, C):  # A is the first
            if endpoint in driver.wanted:
                driver.connect(endpoint)
        went = [call(driver, {C}, cause) for _ in range(300)]
        lost = sum(1 for endpoint in went if endpoint in (A, B))
        assert lost in failed, f"seed {seed}: {Counter(went)}"


@pytest.mark.parametrize("policy", POLICIES)
def test_rejected_and_canceled_calls_change_nothing(policy: str) -> None:
    shares = []
    for failure in (None, Failure.REFUSED, Failure.CANCELLED):
        driver = settled(policy, A, B, C)
        driver.answer_probes()
        went: Counter[str] = Counter()
        for _ in range(600):
            picked = driver.pick()
            assert picked is not None
            driver.now += 0.002
            driver.done(picked, failure if picked == A else None, 0.002)
            went[picked] += 1
        shares.append(went[A])
    assert max(shares) - min(shares) <= 100
