"""Calls of a client with a password, with a fake runtime."""

import math
from collections import deque
from collections.abc import Callable, Generator
from typing import Any
from unittest.mock import Mock

import pytest

from etcd_pinwheel import (
    CallError,
    ClientClosed,
    NotEtcd,
    NotSent,
    PermissionDenied,
    Unauthenticated,
)
from etcd_pinwheel.client.auth.sources import Password
from etcd_pinwheel.client.auth.token import (
    MAX_REJECTION_SECONDS,
    REPLICATION_SECONDS,
)
from etcd_pinwheel.client.balancing import BUILT_IN
from etcd_pinwheel.client.channel.endpoint_view import ConnectivityState
from etcd_pinwheel.client.runtime.flow import AttemptFailed, AwaitChange, Flow, Send, Step
from etcd_pinwheel.protos import errors as table
from etcd_pinwheel.protos import rpcs
from etcd_pinwheel.protos.errors import Code, Refusal
from etcd_pinwheel.protos.etcdserverpb import (
    AuthenticateRequest,
    AuthenticateResponse,
    HashKVRequest,
    PutRequest,
    PutResponse,
    StatusRequest,
    StatusResponse,
)
from etcd_pinwheel.protos.rpc import Rpc
from tests.support.client.harness import A, B, C, ClientHarness

ALL = tuple(BUILT_IN)
OK = PutResponse()


def refused(row: Refusal) -> AttemptFailed:
    return AttemptFailed(row.wire_code, row.text)


OLD = refused(table.INVALID_AUTH_TOKEN)
NOT_ENABLED = refused(table.AUTH_NOT_ENABLED)
WRONG = refused(table.AUTH_FAILED)
NO_LEADER = refused(table.NO_LEADER)
UNSENT = AttemptFailed(Code.UNAVAILABLE, "failed to connect to all addresses")
BROKEN = AttemptFailed(Code.UNAVAILABLE, "Stream removed (Socket closed)")
LEARNER = AttemptFailed(Code.UNAVAILABLE, table.NOT_SUPPORTED_FOR_LEARNER.text)


class LoginHarness(ClientHarness):
    """A client's inside, and servers that hand out the tokens t1, t2, ...

    ``logins`` are the outcomes of the next Authenticates, ``outcomes`` of other calls; after them
    all goes well. ``tokens`` has each call's token, and "login" for each Authenticate.
    """

    attempt_seconds = 0.0
    connect_seconds = None

    def __init__(self, policy: str = "round_robin", *urls: str, seed: int = 1) -> None:
        self.credentials = Password("alice", "secret")
        super().__init__(policy, *urls or (A, B), seed=seed, credentials=self.credentials)
        for subchannel in self.runtime.open_links:  # a quorum check is then a single Range
            subchannel.learn(version="")
        self.logins: deque[Any] = deque()
        self.outcomes: deque[Any] = deque()
        self.tokens: list[str] = []
        self.at: list[str] = []
        self.given = 0
        self.only_issuers_know = False
        """Whether a token is known only to the member that issued it."""
        self._issuers: dict[str, str] = {}

    def idle(self) -> None:
        """Let so much time pass that a token is no longer new."""
        self.now += REPLICATION_SECONDS

    def answer(self, step: Send) -> Any:
        """Answer a Send, or raise its AttemptFailed."""
        self.now += 0.01
        self.at.append(step.subchannel.endpoint.url)
        is_login = step.rpc is rpcs.AUTH_AUTHENTICATE
        if is_login:
            assert step.request == AuthenticateRequest(name="alice", password="secret")
            assert "token" not in dict(step.metadata or ())
            self.tokens.append("login")
        else:
            self.tokens.append(dict(step.metadata or ()).get("token", ""))
        due = self.logins if is_login else self.outcomes
        outcome = due.popleft() if due else None
        if isinstance(outcome, AttemptFailed):
            raise AttemptFailed(outcome.code, outcome.text)
        if is_login and outcome is None:
            self.given += 1
            self._issuers[f"t{self.given}"] = self.at[-1]
            return AuthenticateResponse(token=f"t{self.given}")
        if self.only_issuers_know and self._issuers.get(self.tokens[-1]) != self.at[-1]:
            raise AttemptFailed(OLD.code, OLD.text)
        return outcome or OK

    def run_flow(self, flow: Flow[Any]) -> Any:
        return super().run_flow(flow, self.answer)


class Crowd:
    """Concurrent calls, each waiting at its latest step."""

    def __init__(self, harness: LoginHarness, flows: list[Flow[Any]]) -> None:
        self.harness = harness
        self.steps: dict[Generator[Step, Any, Any], Step] = {}
        self.ends: list[Any] = []
        for flow in flows:
            self._go(flow, lambda flow=flow: next(flow))

    def at(self, kind: type[Any], rpc: Rpc[Any, Any] | None = None) -> list[Flow[Any]]:
        """Those who are at such a step."""
        found = []
        for flow, step in self.steps.items():
            if isinstance(step, kind) and (rpc is None or getattr(step, "rpc", None) is rpc):
                found.append(flow)
        return found

    def go(self, *flows: Flow[Any]) -> None:
        """Resume these calls: their requests get responses, and their waits end."""
        for flow in flows:
            step = self.steps.pop(flow)
            try:
                outcome = self.harness.answer(step) if isinstance(step, Send) else None
            except AttemptFailed as failed:
                self._go(flow, lambda flow=flow, failed=failed: flow.throw(failed))
            else:
                self._go(flow, lambda flow=flow, outcome=outcome: flow.send(outcome))

    def throw(self, flow: Flow[Any], error: BaseException) -> None:
        del self.steps[flow]
        self._go(flow, lambda: flow.throw(error))

    def _go(self, flow: Flow[Any], move: Callable[[], Step]) -> None:
        try:
            self.steps[flow] = move()
        except StopIteration as stop:
            self.ends.append(stop.value)
        except (CallError, ClientClosed, KeyboardInterrupt) as error:
            self.ends.append(error)


def test_the_first_call_logs_in_and_later_calls_reuse_the_token() -> None:
    harness = LoginHarness()
    for _ in range(3):
        harness.run_flow(harness.put())
    assert harness.tokens == ["login", "t1", "t1", "t1"]


@pytest.mark.parametrize("policy", ALL)
def test_a_write_with_a_rejected_token_is_resent_with_a_new_one(policy: str) -> None:
    harness = LoginHarness(policy)
    harness.run_flow(harness.put())
    harness.idle()
    harness.outcomes.append(OLD)
    assert harness.run_flow(harness.put()) is OK
    assert harness.tokens == ["login", "t1", "t1", "login", "t2"]


@pytest.mark.parametrize(
    ("policy", "row"),
    [
        *((policy, table.INVALID_AUTH_TOKEN) for policy in ALL),
        ("round_robin", table.STORE_INVALID_AUTH_TOKEN),
        ("health_aware", table.STORE_INVALID_AUTH_TOKEN),
    ],
)
def test_a_new_token_that_a_member_does_not_know_yet_is_sent_again(
    policy: str, row: Refusal
) -> None:
    """Members learn of it one after the other: etcd since 3.5.16."""
    harness = LoginHarness(policy)
    harness.outcomes.extend([refused(row)] * 4)
    assert harness.run_flow(harness.put()) is OK
    assert harness.tokens == ["login", *["t1"] * 5]
    if policy in ("round_robin", "health_aware"):
        assert harness.at[1] != harness.at[2]  # the member that issued it knows it


@pytest.mark.parametrize("seed", range(20))
@pytest.mark.parametrize("policy", ["round_robin", "health_aware"])
def test_the_member_that_issued_a_token_is_found_soon(policy: str, seed: int) -> None:
    """However long the others take to learn of it."""
    harness = LoginHarness(policy, A, B, C, seed=seed)
    harness.run_flow(harness.put())
    for _ in range(5):
        harness.idle()
        harness.tokens.clear()
        harness.at.clear()
        harness.only_issuers_know = True
        assert harness.run_flow(harness.put()) is OK
        assert harness.tokens.count("login") <= 1
        assert len(harness.tokens) <= 5


@pytest.mark.parametrize("policy", ALL)
@pytest.mark.parametrize("is_directed", [False, True])
@pytest.mark.parametrize(
    ("timeout", "most"), [(None, 5.0), (3.0, 3.0), (math.inf, MAX_REJECTION_SECONDS + 1.0)]
)
def test_a_call_that_is_always_rejected_times_out(
    policy: str, is_directed: bool, timeout: float | None, most: float
) -> None:
    harness = LoginHarness(policy)
    harness.outcomes.extend([OLD] * 1000)
    request = PutRequest(key=b"k")
    flow = (
        harness.call.at(A, rpcs.KV_PUT, request, timeout) if is_directed else harness.put(timeout)
    )
    started = harness.now
    with pytest.raises(Unauthenticated) as caught:
        harness.run_flow(flow)
    assert most - 1.0 < harness.now - started <= most
    assert caught.value.attempts == len(harness.tokens) - harness.tokens.count("login") < 60
    assert caught.value.text == table.INVALID_AUTH_TOKEN.text
    assert 1 < harness.tokens.count("login") < 10
    harness.idle()
    harness.outcomes.clear()
    assert harness.run_flow(harness.put()) is OK


class SlowLogins(LoginHarness):
    def answer(self, step: Send) -> Any:
        self.now += 4.5 * (step.rpc is rpcs.AUTH_AUTHENTICATE)
        return super().answer(step)


@pytest.mark.parametrize("policy", ALL)
def test_a_slow_login_and_a_lagging_member_do_not_blame_the_password(policy: str) -> None:
    harness = SlowLogins(policy)
    harness.run_flow(harness.put())
    harness.now += 10
    harness.outcomes.extend([OLD] * 1000)
    with pytest.raises(NotSent, match="no token"):
        harness.run_flow(harness.put())
    assert harness.given == 2


def test_the_token_of_a_slow_login_gets_longer_to_replicate() -> None:
    harness = SlowLogins()
    harness.outcomes.extend([OLD] * 12)
    started = harness.now
    assert harness.run_flow(harness.put(30)) is OK
    assert harness.now - started > 4.5 + REPLICATION_SECONDS
    assert harness.given == 1


@pytest.mark.parametrize("policy", ALL)
@pytest.mark.parametrize(("row", "most"), [(table.NO_LEADER, 100), (table.TOO_MANY_REQUESTS, 7)])
def test_a_rejected_login_backs_off(policy: str, row: Refusal, most: int) -> None:
    harness = LoginHarness(policy)
    harness.logins.extend([refused(row)] * 10_000)
    with pytest.raises(CallError):
        harness.run_flow(harness.put(8))
    assert 1 <= harness.tokens.count("login") <= most


@pytest.mark.parametrize("policy", ALL)
@pytest.mark.parametrize("row", [table.AUTH_OLD_REVISION, table.USER_EMPTY])
def test_token_errors_of_etcd_3_4_and_later_are_recognized(policy: str, row: Refusal) -> None:
    harness = LoginHarness(policy)
    harness.outcomes.append(refused(row))
    if policy.startswith("pinned"):
        with pytest.raises(Unauthenticated):
            harness.run_flow(harness.put())
    else:
        assert harness.run_flow(harness.put()) is OK
        assert harness.tokens == ["login", "t1", "login", "t2"]


@pytest.mark.parametrize(
    ("policy", "refreshes"),
    [("pinned_multi", False), ("pinned_single", False), ("round_robin", True)],
)
def test_maintenance_calls_refresh_the_token_as_the_policy_does(
    policy: str, refreshes: bool
) -> None:
    for row in (table.INVALID_AUTH_TOKEN, table.STORE_INVALID_AUTH_TOKEN):
        harness = LoginHarness(policy)
        harness.run_flow(harness.put())
        harness.idle()
        harness.outcomes.append(refused(row))
        flow = harness.call.at(A, rpcs.MAINTENANCE_HASH_KV, HashKVRequest())
        if refreshes:
            harness.run_flow(flow)
            assert harness.tokens == ["login", "t1", "t1", "login", "t2"]
            assert [harness.at[2], harness.at[4]] == [A, A]
        else:
            with pytest.raises(Unauthenticated):
                harness.run_flow(flow)


@pytest.mark.parametrize("policy", ALL)
@pytest.mark.parametrize("is_directed", [False, True])
def test_status_logs_in_only_where_the_server_requires_it(policy: str, is_directed: bool) -> None:
    """It is asked of members of clusters that are too ill to hand out tokens."""
    harness = LoginHarness(policy)

    def status() -> Any:
        if is_directed:
            return harness.run_flow(harness.call.at(A, rpcs.MAINTENANCE_STATUS, StatusRequest()))
        return harness.run_flow(harness.call.invoke(rpcs.MAINTENANCE_STATUS, StatusRequest()))

    status()
    assert harness.tokens == [""]
    harness.outcomes.extend([refused(table.USER_EMPTY), StatusResponse(leader=7)])
    assert status().leader == 7
    assert harness.tokens == ["", "", "login", "t1"]


def test_permission_denied_causes_no_login() -> None:
    harness = LoginHarness()
    harness.outcomes.append(refused(table.PERMISSION_DENIED))
    with pytest.raises(PermissionDenied):
        harness.run_flow(harness.put())
    assert harness.tokens == ["login", "t1"]


# Servers that do not ask


def test_without_authentication_on_the_server_no_token_is_sent() -> None:
    harness = LoginHarness()
    harness.logins.append(NOT_ENABLED)
    for _ in range(3):
        harness.run_flow(harness.put())
    assert harness.tokens == ["login", "", "", ""]


def test_enabling_authentication_later_causes_a_login() -> None:
    harness = LoginHarness()
    harness.logins.append(NOT_ENABLED)
    harness.run_flow(harness.put())
    harness.outcomes.append(refused(table.USER_EMPTY))
    assert harness.run_flow(harness.put()) is OK
    assert harness.tokens == ["login", "", "", "login", "t1"]


def test_disabling_authentication_later_drops_the_token() -> None:
    """etcd 3.5 refuses tokens that it does not know also when it asks for none."""
    harness = LoginHarness()
    harness.run_flow(harness.put())
    harness.idle()
    harness.outcomes.append(OLD)
    harness.logins.append(NOT_ENABLED)
    assert harness.run_flow(harness.put()) is OK
    assert harness.tokens == ["login", "t1", "t1", "login", ""]


def test_a_server_without_the_auth_service_raises_its_error() -> None:
    """The bundled server."""
    harness = LoginHarness()
    text = "etcdserver: authentication is not supported by this server"
    harness.logins.append(AttemptFailed(Code.UNIMPLEMENTED, text))
    with pytest.raises(NotEtcd, match="not supported by this server"):
        harness.run_flow(harness.put())
    assert harness.tokens == ["login"]


# When there is no token


@pytest.mark.parametrize("policy", ALL)
@pytest.mark.parametrize("row", [table.AUTH_FAILED, table.NO_PASSWORD_USER])
def test_a_wrong_password_raises_the_servers_message_immediately(policy: str, row: Refusal) -> None:
    harness = LoginHarness(policy)
    harness.logins.append(refused(row))
    with pytest.raises(Unauthenticated) as caught:
        harness.run_flow(harness.put())
    assert harness.tokens == ["login"]
    assert caught.value.text == row.text
    assert caught.value.rpc == rpcs.AUTH_AUTHENTICATE.path
    assert "secret" not in str(caught.value)


@pytest.mark.parametrize("policy", ["pinned_single", "round_robin", "health_aware"])
@pytest.mark.parametrize("failure", [UNSENT, BROKEN, NO_LEADER, LEARNER])
def test_a_failed_login_moves_to_another_endpoint(policy: str, failure: AttemptFailed) -> None:
    """Even if it may have been applied, because a second token is harmless."""
    harness = LoginHarness(policy)
    if policy == "pinned_single":
        harness.logins.append(failure)
        flow = harness.put()
        step = next(flow)
        assert isinstance(step, Send)
        first = step.subchannel.endpoint.url
        step = flow.throw(AttemptFailed(failure.code, failure.text))
        while not isinstance(step, Send):
            for url in (A, B):
                harness.channel.pool.subchannel_changed(
                    harness.channel.pool.current[url], ConnectivityState.READY, ""
                )
            step = flow.send(None)
        assert step.rpc is rpcs.AUTH_AUTHENTICATE
        assert step.subchannel.endpoint.url != first
        return
    harness.logins.append(failure)
    assert harness.run_flow(harness.put()) is OK
    assert harness.tokens == ["login", "login", "t1"]
    assert harness.at[0] != harness.at[1]


def test_a_write_without_a_token_in_time_raises_not_sent() -> None:
    harness = LoginHarness("round_robin", A)
    harness.runtime.spawn = Mock()
    harness.logins.extend([BROKEN] * 1000)
    with pytest.raises(NotSent, match=r"nothing was sent: no token: Stream removed") as caught:
        harness.run_flow(harness.put(timeout=1.0))
    assert set(harness.tokens) == {"login"}
    assert caught.value.rpc == rpcs.KV_PUT.path
    assert caught.value.__cause__ is not None
    assert caught.value.elapsed_seconds <= 1.0


# Many at once


def test_of_a_hundred_calls_one_authenticates_and_the_others_wait() -> None:
    harness = LoginHarness()
    crowd = Crowd(harness, [harness.put() for _ in range(100)])
    (first,) = crowd.at(Send)
    assert len(crowd.at(AwaitChange)) == 99
    crowd.go(first)
    crowd.go(*crowd.at(AwaitChange))
    assert len(crowd.at(Send, rpcs.KV_PUT)) == 100
    crowd.go(*crowd.at(Send))
    assert crowd.ends == [OK] * 100
    assert harness.tokens == ["login", *["t1"] * 100]


def test_a_hundred_calls_with_a_rejected_token_share_one_login() -> None:
    harness = LoginHarness()
    harness.run_flow(harness.put())
    harness.idle()
    crowd = Crowd(harness, [harness.put() for _ in range(100)])
    harness.outcomes.extend([OLD] * 100)
    crowd.go(*crowd.at(Send))
    (first,) = crowd.at(Send, rpcs.AUTH_AUTHENTICATE)
    crowd.go(first)
    crowd.go(*crowd.at(AwaitChange))
    crowd.go(*crowd.at(Send))
    assert crowd.ends == [OK] * 100
    assert harness.tokens.count("login") == 2
    assert harness.tokens.count("t2") == 100


def test_a_call_that_learns_late_of_an_old_token_uses_the_new_one() -> None:
    harness = LoginHarness()
    harness.run_flow(harness.put())
    harness.idle()
    crowd = Crowd(harness, [harness.put(), harness.put()])
    early, late = crowd.at(Send)
    harness.outcomes.append(OLD)
    crowd.go(early)
    crowd.go(early)  # its Authenticate
    crowd.go(early)
    harness.outcomes.append(OLD)
    crowd.go(late)
    crowd.go(late)
    assert crowd.ends == [OK, OK]
    assert harness.tokens == ["login", "t1", "t1", "login", "t2", "t1", "t2"]


def test_a_wrong_password_fails_all_waiting_calls() -> None:
    harness = LoginHarness()
    crowd = Crowd(harness, [harness.put() for _ in range(100)])
    harness.logins.append(WRONG)
    crowd.go(*crowd.at(Send))
    crowd.go(*crowd.at(AwaitChange))
    assert [type(end) for end in crowd.ends] == [Unauthenticated] * 100
    assert len(set(map(id, crowd.ends))) == 100  # each has a separate traceback
    assert harness.tokens == ["login"]


def test_a_call_waits_for_a_login_only_until_its_own_timeout() -> None:
    harness = LoginHarness()
    crowd = Crowd(harness, [harness.put(timeout=3.0), harness.put(timeout=0.5)])
    (patient,), (hasty,) = crowd.at(Send), crowd.at(AwaitChange)
    step = crowd.steps[hasty]
    assert isinstance(step, AwaitChange)
    assert step.seconds == pytest.approx(0.5)
    harness.now += 0.5
    crowd.go(hasty)
    (error,) = crowd.ends
    assert isinstance(error, NotSent)
    assert error.code is Code.DEADLINE_EXCEEDED
    crowd.go(patient)
    crowd.go(patient)
    assert crowd.ends[1] is OK


def test_a_login_continues_in_the_background_if_its_call_is_interrupted():
    harness, spawned = LoginHarness(), []
    harness.runtime.spawn = lambda flow, _: spawned.append(flow)
    crowd = Crowd(harness, [harness.put() for _ in range(3)])
    crowd.throw(*crowd.at(Send), error := KeyboardInterrupt())
    harness.run_flow(*spawned)
    crowd.go(*crowd.at(AwaitChange))
    crowd.go(*crowd.at(Send))
    assert crowd.ends == [error, OK, OK]
    assert harness.tokens == ["login", "t1", "t1"]


def test_the_next_call_logs_in_if_no_thread_can_continue_the_login():
    harness = LoginHarness()
    harness.runtime.spawn = Mock(side_effect=RuntimeError("can't start new thread"))
    crowd = Crowd(harness, [harness.put()])
    crowd.throw(*crowd.at(Send), KeyboardInterrupt())
    assert harness.run_flow(harness.put()) is OK


@pytest.mark.parametrize("policy", ALL)
@pytest.mark.parametrize("timeout", [0.01, 0.03, 0.5])
def test_a_token_rejected_at_the_deadline_is_not_reported_as_wrong_credentials(policy, timeout):
    harness = LoginHarness(policy)
    harness.run_flow(harness.put())
    harness.idle()
    harness.outcomes.extend([OLD] * 100)
    with pytest.raises(NotSent, match="no token") as caught:
        harness.run_flow(harness.put(timeout))
    assert caught.value.code is Code.DEADLINE_EXCEEDED


def test_a_flow_dropped_during_a_login_blocks_no_other_call() -> None:
    harness = LoginHarness()
    flow = harness.put()
    next(flow)
    flow.close()
    assert harness.run_flow(harness.put()) is OK
    assert harness.tokens == ["login", "t1"]


def test_closing_the_client_ends_calls_that_wait_for_a_token() -> None:
    harness = LoginHarness()
    crowd = Crowd(harness, [harness.put(), harness.put()])
    (waiting,) = crowd.at(AwaitChange)
    harness.channel.close()
    crowd.go(waiting)
    (error,) = crowd.ends
    assert isinstance(error, ClientClosed)
