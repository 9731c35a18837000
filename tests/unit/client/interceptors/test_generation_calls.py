"""A call's life under each of clientv3's generations, with a fake runtime and clock."""

from __future__ import annotations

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
from tests.support.client.scene import A, B, C, Scene

NOT_SENT = AttemptFailed(Code.UNAVAILABLE, "failed to connect to all addresses")
BROKEN = AttemptFailed(Code.UNAVAILABLE, "Stream removed (Socket closed)")
NO_LEADER = AttemptFailed(Code.UNAVAILABLE, table.NO_LEADER.text)
CANCELLED = AttemptFailed(Code.CANCELLED, "context canceled")
LATE = AttemptFailed(Code.DEADLINE_EXCEEDED, "Deadline Exceeded")
NO_TOKEN = AttemptFailed(Code.UNAUTHENTICATED, table.INVALID_AUTH_TOKEN.text)
OK = RangeResponse()

PINNED = ("pinned_multi", "pinned_single")


class Stage(Scene):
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


def pinned(policy: str, *urls: str) -> Stage:
    stage = Stage(policy, *urls)
    stage.runtime.connect(stage.channel)
    assert stage.pin == urls[0]
    return stage


@pytest.mark.parametrize("policy", PINNED)
def test_a_call_waits_until_somebody_is_pinned(policy: str) -> None:
    stage = Stage(policy, A, B)
    assert stage.script(stage.put(), OK) is OK
    assert stage.sent_to == [A]


@pytest.mark.parametrize("policy", PINNED)
def test_connections_kept(policy: str) -> None:
    stage = pinned(policy, A, B, C)
    assert stage.open_urls == ([A, B, C] if policy == "pinned_multi" else [A])


# pinned_multi


@pytest.mark.parametrize("failure", [BROKEN, NO_LEADER])
def test_multi_a_read_is_repeated_on_the_pin_as_fast_as_it_fails(failure: AttemptFailed) -> None:
    """Its known weakness: no other endpoint is tried, and nothing slows it down."""
    stage = pinned("pinned_multi", A, B, C)
    with pytest.raises((ConnectionLost, NoLeader)):
        stage.script(stage.get(timeout=1.0), failure)
    assert set(stage.sent_to) == {A}
    assert len(stage.sent) >= 99
    assert stage.pauses == []


def test_multi_a_read_goes_on_where_the_next_pin_is() -> None:
    stage = pinned("pinned_multi", A, B)
    flow = stage.get()
    assert isinstance(next(flow), Send)
    stage.channel.pool.subchannel_changed(
        stage.channel.pool.current[A], ConnectivityState.FAILING, "reset"
    )
    step = flow.throw(BROKEN)
    assert isinstance(step, Send)
    assert step.subchannel.endpoint.url == B


@pytest.mark.parametrize("failure", [BROKEN, NO_LEADER, CANCELLED, LATE])
def test_multi_a_write_that_was_sent_is_sent_once(failure: AttemptFailed) -> None:
    stage = pinned("pinned_multi", A, B)
    with pytest.raises((OutcomeUnknown, NoLeader)):
        stage.script(stage.put(), failure)
    assert stage.sent_to == [A]
    assert stage.pin == A


# pinned_single


@pytest.mark.parametrize("failure", [BROKEN, NO_LEADER])
def test_single_a_read_switches_and_is_repeated_elsewhere_at_once(failure: AttemptFailed) -> None:
    stage = pinned("pinned_single", A, B, C)
    assert stage.script(stage.get(), failure, OK) is OK
    assert stage.sent_to == [A, B]
    assert stage.pauses == []
    assert stage.open_urls == [B]


@pytest.mark.parametrize("failure", [BROKEN, NO_LEADER, LATE])
def test_single_a_write_switches_and_is_not_repeated(failure: AttemptFailed) -> None:
    stage = pinned("pinned_single", A, B)
    with pytest.raises((OutcomeUnknown, NoLeader)):
        stage.script(stage.put(), failure)
    assert stage.sent_to == [A]
    assert stage.pin is None
    stage.script(stage.put(), OK)
    assert stage.sent_to == [A, B]


def test_single_a_read_whose_own_deadline_passes_switches_all_the_same() -> None:
    """The false positive: the member may be as well as any."""
    stage = pinned("pinned_single", A, B)
    stage.attempt_seconds = 0.2
    with pytest.raises(TimedOut):
        stage.script(stage.get(timeout=0.1), LATE)
    assert stage.pin is None
    assert stage.channel.view()[A].status.reason == "unhealthy"


@pytest.mark.parametrize("kind", ["get", "put"])
def test_single_what_the_other_side_cancels_is_told_and_switches_nothing(kind: str) -> None:
    stage = pinned("pinned_single", A, B)
    with pytest.raises(OutcomeUnknown):
        stage.script(getattr(stage, kind)(), CANCELLED)
    assert stage.sent_to == [A]
    assert stage.pin == A


def test_single_a_caller_who_gives_up_switches_nothing() -> None:
    stage = pinned("pinned_single", A, B)
    flow = stage.get()
    next(flow)
    flow.close()
    assert stage.pin == A


def test_single_a_write_that_was_not_sent_is_sent_again_without_a_switch() -> None:
    stage = pinned("pinned_single", A, B)
    assert stage.script(stage.put(), NOT_SENT, NOT_SENT, OK) is OK
    assert stage.sent_to == [A, A, A]


def test_single_with_everybody_failing_goes_round_without_a_pause_until_time_is_up() -> None:
    stage = pinned("pinned_single", A, B, C)
    with pytest.raises(NoLeader):
        stage.script(stage.get(timeout=1.0), NO_LEADER)
    assert stage.sent_to[:4] == [A, B, C, A]
    assert len(stage.sent) >= 99
    assert stage.pauses == []
    assert len(stage.runtime.open_links) <= 3


def test_single_of_calls_under_way_one_switches_and_the_others_go_on() -> None:
    stage = pinned("pinned_single", A, B)
    other = stage.get()
    step = next(other)
    assert isinstance(step, Send)
    with pytest.raises(ConnectionLost):
        stage.script(stage.put(), BROKEN)
    assert step.subchannel.handle is not None  # what is on it may end
    assert stage.open_urls == [A, B]
    with pytest.raises(StopIteration):
        other.send(OK)
    assert step.subchannel.handle is None
    assert stage.open_urls == [B]


# Streams, calls to one endpoint, tokens


@pytest.mark.parametrize("policy", ["pinned_multi", "pinned_single", "round_robin"])
def test_a_stream_that_breaks_switches_nothing(policy: str) -> None:
    stage = Stage(policy, A, B)
    stage.runtime.connect(stage.channel)
    pin = stage.pin
    subchannel = stage.channel.pool.current[A]
    for failed in (BROKEN, NO_LEADER, LATE):
        failure, _ = stage.call.classify_stream_end(rpcs.WATCH_WATCH, subchannel, failed, stage.now)
        assert failure in Failure
    assert stage.pin == pin


def test_a_call_to_an_endpoint_that_is_not_connected_has_a_connection_of_its_own() -> None:
    stage = pinned("pinned_single", A, B)
    flow = stage.call.at("b", rpcs.KV_RANGE, RangeRequest(key=b"k"))
    step = next(flow)
    assert isinstance(step, Send)
    assert step.subchannel.endpoint.url == B
    assert stage.open_urls == [A, B]
    with pytest.raises(StopIteration):
        flow.send(OK)
    assert stage.open_urls == [A]
    assert stage.pin == A


@pytest.mark.parametrize("policy", ["pinned_multi", "pinned_single", "round_robin"])
def test_an_old_token_is_told_since_there_is_no_password_to_get_another(policy: str) -> None:
    stage = Stage(policy, A, B)
    with pytest.raises(Unauthenticated):
        stage.script(stage.get(), NO_TOKEN)
    assert len(stage.sent) == 1


@pytest.mark.parametrize(
    ("policy", "attempts"), [("pinned_multi", 2), ("pinned_single", 1), ("round_robin", 1)]
)
def test_a_transaction_that_only_reads(policy: str, attempts: int) -> None:
    """clientv3 stopped repeating it in 3.2.10 (etcd#8735)."""
    stage = Stage(policy, A, B)
    flow = stage.call.invoke(rpcs.KV_TXN, TxnRequest(), kind=Idempotency.IDEMPOTENT)
    try:
        assert stage.script(flow, BROKEN, OK) is OK
    except ConnectionLost:
        assert attempts == 1
    assert len(stage.sent) == attempts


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
def test_it_is_chosen_by_name_in_a_file_and_in_the_environment(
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
