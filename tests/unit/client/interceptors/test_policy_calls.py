"""Calls under each of clientv3's policies, with a fake runtime and clock."""

from contextlib import closing

import pytest

from etcd_pinwheel import (
    Client,
    Config,
    ConnectionLost,
    NoLeader,
    OutcomeUnknown,
    TimedOut,
    Unauthenticated,
)
from etcd_pinwheel.balancers.api import Failure
from etcd_pinwheel.balancers.pinned_multi import PinnedMulti
from etcd_pinwheel.balancers.pinned_single import PinnedSingle
from etcd_pinwheel.client.channel.endpoint_view import ConnectivityState
from etcd_pinwheel.client.error_handler.decision import Idempotency
from etcd_pinwheel.client.runtime.flow import AttemptFailed, Send
from etcd_pinwheel.protos import errors as table
from etcd_pinwheel.protos import rpcs
from etcd_pinwheel.protos.errors import Code
from etcd_pinwheel.protos.etcdserverpb import RangeRequest, RangeResponse, TxnRequest
from tests.support.client.harness import A, B, C, ClientHarness

NOT_SENT = AttemptFailed(Code.UNAVAILABLE, "failed to connect to all addresses")
BROKEN = AttemptFailed(Code.UNAVAILABLE, "Stream removed (Socket closed)")
NO_LEADER = AttemptFailed(Code.UNAVAILABLE, table.NO_LEADER.text)
CANCELLED = AttemptFailed(Code.CANCELLED, "context canceled")
LATE = AttemptFailed(Code.DEADLINE_EXCEEDED, "Deadline Exceeded")
NO_TOKEN = AttemptFailed(Code.UNAUTHENTICATED, table.INVALID_AUTH_TOKEN.text)
OK = RangeResponse()

PINNED = ("pinned_multi", "pinned_single")


class LazyConnectionsHarness(ClientHarness):
    """A client whose endpoints connect in order, as soon as a call waits for them."""

    connect_seconds = 0.0

    def __init__(self, policy: str, *urls: str) -> None:
        super().__init__(policy, *urls, ready=())

    @property
    def open_urls(self) -> list[str]:
        return [subchannel.url for subchannel in self.runtime.open_links]

    @property
    def pin(self) -> str | None:
        view = self.channel.view()
        return next((url for url, each in view.items() if each.status.pinned), None)


def pinned(policy: str, *urls: str) -> LazyConnectionsHarness:
    harness = LazyConnectionsHarness(policy, *urls)
    harness.runtime.connect(harness.channel)
    assert harness.pin == urls[0]
    return harness


@pytest.mark.parametrize("policy", PINNED)
def test_a_call_waits_until_an_endpoint_is_pinned(policy: str) -> None:
    harness = LazyConnectionsHarness(policy, A, B)
    assert harness.script(harness.put(), OK) is OK
    assert harness.sent_to == [A]


@pytest.mark.parametrize("policy", PINNED)
def test_each_policy_keeps_its_connections(policy: str) -> None:
    harness = pinned(policy, A, B, C)
    assert harness.open_urls == ([A, B, C] if policy == "pinned_multi" else [A])


# pinned_multi


@pytest.mark.parametrize("failure", [BROKEN, NO_LEADER])
def test_pinned_multi_retries_a_read_on_the_pin_without_backoff(failure: AttemptFailed) -> None:
    """Its known weakness: no other endpoint is tried, and nothing slows it down."""
    harness = pinned("pinned_multi", A, B, C)
    with pytest.raises((ConnectionLost, NoLeader)):
        harness.script(harness.get(timeout=1.0), failure)
    assert set(harness.sent_to) == {A}
    assert len(harness.sent) >= 99
    assert harness.pauses == []


def test_pinned_multi_retries_a_read_on_the_next_pin() -> None:
    harness = pinned("pinned_multi", A, B)
    flow = harness.get()
    assert isinstance(next(flow), Send)
    harness.channel.pool.subchannel_changed(
        harness.channel.pool.current[A], ConnectivityState.FAILING, "reset"
    )
    step = flow.throw(BROKEN)
    assert isinstance(step, Send)
    assert step.subchannel.endpoint.url == B


@pytest.mark.parametrize("failure", [BROKEN, NO_LEADER, CANCELLED, LATE])
def test_pinned_multi_never_resends_a_sent_write(failure: AttemptFailed) -> None:
    harness = pinned("pinned_multi", A, B)
    with pytest.raises((OutcomeUnknown, NoLeader)):
        harness.script(harness.put(), failure)
    assert harness.sent_to == [A]
    assert harness.pin == A


# pinned_single


@pytest.mark.parametrize("failure", [BROKEN, NO_LEADER])
def test_pinned_single_switches_and_retries_a_read_immediately(failure: AttemptFailed) -> None:
    harness = pinned("pinned_single", A, B, C)
    assert harness.script(harness.get(), failure, OK) is OK
    assert harness.sent_to == [A, B]
    assert harness.pauses == []
    assert harness.open_urls == [B]


@pytest.mark.parametrize("failure", [BROKEN, NO_LEADER, LATE])
def test_pinned_single_switches_without_retrying_a_write(failure: AttemptFailed) -> None:
    harness = pinned("pinned_single", A, B)
    with pytest.raises((OutcomeUnknown, NoLeader)):
        harness.script(harness.put(), failure)
    assert harness.sent_to == [A]
    assert harness.pin is None
    harness.script(harness.put(), OK)
    assert harness.sent_to == [A, B]


def test_pinned_single_switches_when_a_read_times_out() -> None:
    """The false positive: the member may be as well as any."""
    harness = pinned("pinned_single", A, B)
    harness.attempt_seconds = 0.2
    with pytest.raises(TimedOut):
        harness.script(harness.get(timeout=0.1), LATE)
    assert harness.pin is None
    assert harness.channel.view()[A].status.reason == "unhealthy"


@pytest.mark.parametrize("kind", ["get", "put"])
def test_pinned_single_raises_a_server_cancellation_without_switching(kind: str) -> None:
    harness = pinned("pinned_single", A, B)
    with pytest.raises(OutcomeUnknown):
        harness.script(getattr(harness, kind)(), CANCELLED)
    assert harness.sent_to == [A]
    assert harness.pin == A


def test_pinned_single_does_not_switch_when_the_caller_cancels() -> None:
    harness = pinned("pinned_single", A, B)
    flow = harness.get()
    next(flow)
    flow.close()
    assert harness.pin == A


def test_pinned_single_resends_an_unsent_write_without_switching() -> None:
    harness = pinned("pinned_single", A, B)
    assert harness.script(harness.put(), NOT_SENT, NOT_SENT, OK) is OK
    assert harness.sent_to == [A, A, A]


def test_pinned_single_cycles_through_failing_endpoints_until_the_timeout() -> None:
    harness = pinned("pinned_single", A, B, C)
    with pytest.raises(NoLeader):
        harness.script(harness.get(timeout=1.0), NO_LEADER)
    assert harness.sent_to[:4] == [A, B, C, A]
    assert len(harness.sent) >= 99
    assert harness.pauses == []
    assert len(harness.runtime.open_links) <= 3


def test_pinned_single_switches_once_for_concurrent_failures() -> None:
    harness = pinned("pinned_single", A, B)
    other = harness.get()
    step = next(other)
    assert isinstance(step, Send)
    with pytest.raises(ConnectionLost):
        harness.script(harness.put(), BROKEN)
    assert step.subchannel.handle is not None  # what is on it may end
    assert harness.open_urls == [A, B]
    with pytest.raises(StopIteration):
        other.send(OK)
    assert step.subchannel.handle is None
    assert harness.open_urls == [B]


# Streams, calls to one endpoint, tokens


@pytest.mark.parametrize("policy", ["pinned_multi", "pinned_single", "round_robin"])
def test_a_broken_stream_does_not_move_the_pin(policy: str) -> None:
    harness = LazyConnectionsHarness(policy, A, B)
    harness.runtime.connect(harness.channel)
    pin = harness.pin
    subchannel = harness.channel.pool.current[A]
    for failed in (BROKEN, NO_LEADER, LATE):
        failure, _ = harness.call.classify_stream_end(
            rpcs.WATCH_WATCH, subchannel, failed, harness.now
        )
        assert failure in Failure
    assert harness.pin == pin


def test_a_call_to_an_unconnected_endpoint_gets_a_dedicated_connection() -> None:
    harness = pinned("pinned_single", A, B)
    flow = harness.call.at("b", rpcs.KV_RANGE, RangeRequest(key=b"k"))
    step = next(flow)
    assert isinstance(step, Send)
    assert step.subchannel.endpoint.url == B
    assert harness.open_urls == [A, B]
    with pytest.raises(StopIteration):
        flow.send(OK)
    assert harness.open_urls == [A]
    assert harness.pin == A


@pytest.mark.parametrize("policy", ["pinned_multi", "pinned_single", "round_robin"])
def test_an_expired_token_is_raised_without_a_password(policy: str) -> None:
    harness = LazyConnectionsHarness(policy, A, B)
    with pytest.raises(Unauthenticated):
        harness.script(harness.get(), NO_TOKEN)
    assert len(harness.sent) == 1


@pytest.mark.parametrize(
    ("policy", "attempts"), [("pinned_multi", 2), ("pinned_single", 1), ("round_robin", 1)]
)
def test_a_read_only_transaction_follows_the_policy(policy: str, attempts: int) -> None:
    """clientv3 stopped repeating it in 3.2.10 (etcd#8735)."""
    harness = LazyConnectionsHarness(policy, A, B)
    flow = harness.call.invoke(rpcs.KV_TXN, TxnRequest(), kind=Idempotency.IDEMPOTENT)
    try:
        assert harness.script(flow, BROKEN, OK) is OK
    except ConnectionLost:
        assert attempts == 1
    assert len(harness.sent) == attempts


@pytest.mark.parametrize(
    ("policy", "kind", "option", "has_option"),
    [
        ("pinned_multi", PinnedMulti, 'on_error = "switch"', lambda made: made._switches),
        (
            "pinned_single",
            PinnedSingle,
            "dial_timeout_seconds = 7",
            lambda made: made.hold_seconds == 7,
        ),
    ],
    ids=PINNED,
)
def test_a_policy_is_selected_by_name_in_a_file_and_in_the_environment(
    policy, kind, option, has_option, tmp_path, monkeypatch
):
    def balancer_of(client):
        with closing(client):
            return client._caller.channel._balancer

    file = tmp_path / "client.toml"
    file.write_text(f'balancer = "{policy}"\n[balancer_options]\n{option}\n')
    from_file = balancer_of(Client(config=Config.from_toml(file)))
    assert isinstance(from_file, kind)
    assert has_option(from_file)

    monkeypatch.setenv("ETCD_PINWHEEL_BALANCER", policy)
    from_environment = balancer_of(Client())
    assert isinstance(from_environment, kind)
    assert not has_option(from_environment)
