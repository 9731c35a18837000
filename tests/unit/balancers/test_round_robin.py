"""round_robin: the behavior of clientv3 on grpc 1.23 and later, each point with its test.

- One subconnection per endpoint, all connected at once: it_connects_to_every_endpoint
- The picker rotates over those that are READY: it_rotates_in_order, it_spreads_calls_evenly
- The start is random whenever the READY ones change: clients_start, a_change_of_the_ready_endpoints
- This holds for each RPC and each new stream: need_and_tried_endpoints_do_not_matter
- Latency, health, leader and errors have no weight: nothing_but_the_connection_counts
- Only connectivity changes the rotation: a_disconnected_endpoint_drops_out
- None is READY: calls wait: without_a_ready_endpoint_calls_wait
- SetEndpoints closes removed endpoints gracefully: it_connects_to_every_endpoint
- SetEndpoints with the same endpoints: the_same_endpoints_again_change_nothing

The retry interceptor with its backoff and error classes, learners and tokens are in
test_policy_tables.py. Reconnecting, keepalive and message sizes are grpc's part.
"""

from collections import Counter
from random import Random

from etcd_pinwheel.balancers.api import (
    Connect,
    Connected,
    Consistency,
    Disconnect,
    Disconnected,
    EndpointsChanged,
    FailedOver,
    Failure,
    Health,
    Probed,
)
from etcd_pinwheel.balancers.round_robin import RoundRobin

A, B, C = "http://a:2379", "http://b:2379", "http://c:2379"


def over(*endpoints: str, seed: int = 0) -> RoundRobin:
    balancer = RoundRobin(Random(seed))
    balancer.update(EndpointsChanged(endpoints), 0.0)
    for endpoint in endpoints:
        balancer.update(Connected(endpoint), 0.0)
    return balancer


def picks(balancer: RoundRobin, count: int) -> list[str | None]:
    return [balancer.pick(Consistency.QUORUM, 0.0) for _ in range(count)]


def test_it_connects_to_every_endpoint() -> None:
    balancer = RoundRobin(Random(0))
    actions = balancer.update(EndpointsChanged((A, B)), 0.0)
    assert actions == [Connect(A), Connect(B)]
    actions = balancer.update(EndpointsChanged((B, C)), 0.0)
    assert actions == [Connect(B), Connect(C), Disconnect(A, graceful=True)]


def test_it_spreads_calls_evenly() -> None:
    assert set(Counter(picks(over(A, B, C), 300)).values()) == {100}


def test_it_rotates_in_order() -> None:
    first, second, third, fourth = picks(over(A, B, C), 4)
    assert first == fourth
    assert {first, second, third} == {A, B, C}


def test_clients_start_at_different_endpoints() -> None:
    starts = Counter(picks(over(A, B, C, seed=seed), 1)[0] for seed in range(100))
    assert len(starts) == 3


def test_a_disconnected_endpoint_drops_out_and_comes_back() -> None:
    balancer = over(A, B, C)
    balancer.update(Disconnected(B, "reset"), 0.0)
    assert set(picks(balancer, 6)) == {A, C}
    balancer.update(Connected(B), 0.0)
    assert set(picks(balancer, 6)) == {A, B, C}


def test_only_connectivity_counts() -> None:
    """A known weakness: a member that fails every call still gets its share."""
    balancer = over(A, B)
    for _ in range(50):
        assert balancer.done(A, Failure.TIMED_OUT, 5.0, 0.0) == ()
        assert balancer.update(FailedOver(A, Failure.TIMED_OUT), 0.0) == ()
        assert balancer.update(Probed(A, Health(serving=False, has_leader=False)), 0.0) == ()
    assert Counter(picks(balancer, 10)) == {A: 5, B: 5}


def test_consistency_and_tried_endpoints_do_not_matter() -> None:
    balancer = over(A, B, C)
    turns = [
        balancer.pick(need, 0.0, [A, B, C][:tried]) for need in Consistency for tried in range(3)
    ]
    assert turns[:3] == turns[3:]
    assert set(turns) == {A, B, C}


def test_without_a_ready_endpoint_calls_wait() -> None:
    balancer = RoundRobin(Random(0))
    balancer.update(EndpointsChanged((A, B)), 0.0)
    assert picks(balancer, 2) == [None, None]
    balancer.update(Connected(B), 0.0)
    assert picks(balancer, 2) == [B, B]
    balancer.update(Disconnected(B, "reset"), 0.0)
    assert picks(balancer, 2) == [None, None]


def test_a_change_of_the_ready_endpoints_restarts_at_random() -> None:
    """Otherwise all clients that lost a member would stay synchronized."""
    nexts: Counter[str | None] = Counter()
    for seed in range(100):
        balancer = over(A, B, C, seed=seed)
        while balancer.pick(Consistency.QUORUM, 0.0) != A:
            pass
        balancer.update(Disconnected(C, "reset"), 0.0)
        nexts[balancer.pick(Consistency.QUORUM, 0.0)] += 1
    assert set(nexts) == {A, B}


def test_the_same_endpoints_again_change_nothing() -> None:
    balancer, twin = over(A, B, C), over(A, B, C)
    picks(balancer, 1), picks(twin, 1)
    assert balancer.update(EndpointsChanged((A, B, C)), 0.0) == [*map(Connect, (A, B, C))]
    assert balancer.update(Connected(A), 0.0) == ()
    assert picks(balancer, 5) == picks(twin, 5)
