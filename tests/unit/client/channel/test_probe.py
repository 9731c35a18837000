"""The requests of a probe and the evaluation of their responses, without sockets or a clock."""

from typing import Any

import pytest
from google.protobuf.message import Message
from grpc_health.v1.health_pb2 import HealthCheckResponse

from etcd_pinwheel.balancers.api import Health
from etcd_pinwheel.client.channel.checks.health import HEALTH_CHECK, check_health
from etcd_pinwheel.client.channel.checks.requests import Requests
from etcd_pinwheel.client.channel.subchannel import Subchannel
from etcd_pinwheel.client.endpoints import Endpoint
from etcd_pinwheel.client.runtime.dispatcher import Dispatcher
from etcd_pinwheel.client.runtime.flow import REQUIRE_LEADER, AttemptFailed, Send
from etcd_pinwheel.protos import errors as table
from etcd_pinwheel.protos.errors import Code
from etcd_pinwheel.protos.etcdserverpb import RangeResponse, ResponseHeader, StatusResponse
from etcd_pinwheel.protos.rpcs import KV_RANGE, MAINTENANCE_STATUS

SERVING = HealthCheckResponse(status=HealthCheckResponse.SERVING)
NOT_SERVING = HealthCheckResponse(status=HealthCheckResponse.NOT_SERVING)
FOLLOWER = StatusResponse(leader=7, raftTerm=3, raftAppliedIndex=90)
LEARNER = StatusResponse(leader=7, isLearner=True)
TIMED_OUT = AttemptFailed(Code.DEADLINE_EXCEEDED, "Deadline Exceeded")
ABOUT_USERS = (
    table.USER_EMPTY,
    table.INVALID_AUTH_TOKEN,
    table.PERMISSION_DENIED,
    table.STORE_USER_EMPTY,
    table.STORE_INVALID_AUTH_TOKEN,
    table.STORE_AUTH_OLD_REVISION,
    table.STORE_PERMISSION_DENIED,
)
GOS_TIME_IS_UP = AttemptFailed(Code.UNKNOWN, "context deadline exceeded")


def asked(
    *answers: Message | AttemptFailed, linearizable: bool = True, brief: bool = False
) -> tuple[list[Any], Health]:
    """Play a probe with these answers; return what was asked, and what was found."""
    dispatcher = Dispatcher(None, float, None, None)
    requests = Requests(Subchannel(Endpoint("a")), 0.7, dispatcher, False)
    flow = check_health(requests, linearizable=linearizable, brief=brief)
    rpcs: list[Any] = []
    step, refused = next(flow), False
    for answer in answers:
        assert isinstance(step, Send)
        assert step.timeout_seconds == 0.7
        alone = step.rpc is KV_RANGE and (brief or refused)
        assert step.metadata == (REQUIRE_LEADER if alone else None)
        refused = isinstance(answer, AttemptFailed)
        rpcs.append(step.rpc)
        try:
            step = flow.throw(answer) if isinstance(answer, AttemptFailed) else flow.send(answer)
        except StopIteration as stop:
            return rpcs, stop.value
    raise AssertionError(f"more is asked: {step}")


def test_a_healthy_member_gets_three_requests() -> None:
    rpcs, health = asked(SERVING, FOLLOWER, RangeResponse())
    assert rpcs == [HEALTH_CHECK, MAINTENANCE_STATUS, KV_RANGE]
    assert health == Health(serving=True, raft_term=3, applied_index=90, leads=False)


def test_the_leader_is_recognized_by_its_id() -> None:
    status = StatusResponse(header=ResponseHeader(member_id=7), leader=7)
    _, health = asked(SERVING, status, linearizable=False)
    assert health.leads is True
    _, health = asked(SERVING, StatusResponse(leader=0), linearizable=False)
    assert health.leads is False


def test_a_read_is_sent_only_if_requested() -> None:
    rpcs, health = asked(SERVING, FOLLOWER, linearizable=False)
    assert rpcs == [HEALTH_CHECK, MAINTENANCE_STATUS]
    assert health.serving


@pytest.mark.parametrize(
    "refusal",
    [
        AttemptFailed(Code.UNIMPLEMENTED, "unknown service grpc.health.v1.Health"),
        AttemptFailed(Code.NOT_FOUND, "unknown service"),
        AttemptFailed(Code.UNAVAILABLE, table.NOT_SUPPORTED_FOR_LEARNER.text),
        AttemptFailed(Code.FAILED_PRECONDITION, table.NOT_SUPPORTED_FOR_LEARNER.text),
    ],
)
def test_without_a_health_service_the_other_responses_count(refusal: AttemptFailed) -> None:
    """Old servers lack it; learners refuse it (etcd#18801)."""
    _, health = asked(refusal, LEARNER)
    assert (health.serving, health.learner) == (True, True)


def test_an_unresponsive_member_gets_no_further_requests() -> None:
    rpcs, health = asked(TIMED_OUT)
    assert rpcs == [HEALTH_CHECK]
    assert health == Health(serving=False, reason="Deadline Exceeded", answered=False)
    _, health = asked(SERVING, TIMED_OUT)
    assert (health.serving, health.answered) == (False, False)


def test_a_defragmenting_member_is_reported() -> None:
    rpcs, health = asked(NOT_SERVING, FOLLOWER)
    assert rpcs == [HEALTH_CHECK, MAINTENANCE_STATUS]
    assert (health.serving, health.reason) == (False, "reports that it is not serving")


def test_a_read_detects_a_member_that_has_not_noticed_its_partition() -> None:
    """etcd#8673: a partitioned member says that all is well."""
    _, health = asked(SERVING, FOLLOWER, TIMED_OUT)
    assert (health.serving, health.has_leader) == (True, False)
    assert health.reason == "no linearizable read: Deadline Exceeded"
    _, health = asked(SERVING, FOLLOWER, AttemptFailed(Code.UNAVAILABLE, table.TIMEOUT.text))
    assert not health.has_leader


@pytest.mark.parametrize("refusal", [table.PERMISSION_DENIED, table.USER_EMPTY])
def test_a_rejected_read_counts_as_a_response(refusal: table.Refusal) -> None:
    _, health = asked(SERVING, FOLLOWER, AttemptFailed(refusal.code, refusal.text))
    assert health.has_leader


def test_no_read_is_sent_to_a_member_that_cannot_serve_it() -> None:
    rpcs, health = asked(SERVING, StatusResponse(leader=0))
    assert KV_RANGE not in rpcs
    assert not health.has_leader


@pytest.mark.parametrize(
    ("errors", "corrupt"),
    [
        (["memberID:7 alarm:CORRUPT "], True),
        (["memberID:7  alarm:CORRUPT"], True),
        (["etcdserver: no leader", "memberID:8 alarm:NOSPACE ", "memberID:7 alarm:CORRUPT "], True),
        (["memberID:8 alarm:CORRUPT "], False),
        (["memberID:77 alarm:CORRUPT "], False),
        (["memberID:17 alarm:CORRUPT "], False),
        (["alarm:CORRUPT "], False),
        (["memberID:7 alarm:NOSPACE "], False),
        (["memberID:7 alarm:NOSPACE ", "memberID:8 alarm:CORRUPT "], False),
    ],
    ids=str,
)
def test_only_the_member_that_the_alarm_names_is_corrupt(errors: list[str], corrupt: bool) -> None:
    """All report the alarms of all; etcd raises one without a member if it cannot tell which."""
    status = StatusResponse(header=ResponseHeader(member_id=7), leader=7, errors=errors)
    _, health = asked(SERVING, status, RangeResponse())
    assert health.corrupt is corrupt
    assert health.serving


def test_a_member_that_denies_status_is_judged_by_a_read() -> None:
    """Since 3.5.29 and its like, etcd tells it only to users that it knows."""
    for refusal in ABOUT_USERS:
        refused = AttemptFailed(refusal.wire_code, refusal.text)
        rpcs, health = asked(SERVING, refused, RangeResponse(), linearizable=False)
        assert rpcs == [HEALTH_CHECK, MAINTENANCE_STATUS, KV_RANGE]
        assert health == Health(serving=True)
        assert asked(SERVING, refused, refused)[1] == Health(serving=True)
        no_leader = AttemptFailed(table.NO_LEADER.wire_code, table.NO_LEADER.text)
        assert asked(SERVING, refused, no_leader)[1] == Health(serving=True, has_leader=False)
        _, cut_off = asked(SERVING, refused, TIMED_OUT)
        assert (cut_off.serving, cut_off.has_leader, cut_off.answered) == (True, False, True)
        rpcs, health = asked(NOT_SERVING, refused)
        assert rpcs == [HEALTH_CHECK, MAINTENANCE_STATUS]
        assert (health.serving, health.reason) == (False, "reports that it is not serving")


# In brief: one linearizable read, which is refused at once where there is no leader


def test_a_brief_probe_sends_one_request() -> None:
    rpcs, health = asked(RangeResponse(), brief=True)
    assert rpcs == [KV_RANGE]
    assert health == Health(serving=True)


@pytest.mark.parametrize(
    ("refusal", "expected"),
    [
        (table.NO_LEADER, Health(serving=True, has_leader=False)),
        (table.NOT_SUPPORTED_FOR_LEARNER, Health(serving=True, learner=True)),
        (table.CORRUPT, Health(serving=True, corrupt=True)),
        (table.PERMISSION_DENIED, Health(serving=True)),
        (table.USER_EMPTY, Health(serving=True)),
        (
            table.TIMEOUT_CONNECTION_LOST,
            Health(
                serving=True,
                has_leader=False,
                reason=f"no linearizable read: {table.TIMEOUT_CONNECTION_LOST.text}",
            ),
        ),
    ],
    ids=lambda each: each.text if isinstance(each, table.Refusal) else "",
)
def test_a_brief_probe_reports_the_cause_of_a_rejection(
    refusal: table.Refusal, expected: Health
) -> None:
    assert asked(AttemptFailed(refusal.code, refusal.text), brief=True)[1] == expected


def test_a_server_side_timeout_counts_as_no_response() -> None:
    _, health = asked(SERVING, FOLLOWER, GOS_TIME_IS_UP)
    assert (health.serving, health.has_leader) == (True, False)


@pytest.mark.parametrize(
    "failed",
    [
        TIMED_OUT,
        GOS_TIME_IS_UP,
        AttemptFailed(Code.UNAVAILABLE, "Stream removed (Socket closed)"),
    ],
)
def test_a_brief_probe_without_a_response_fails(failed: AttemptFailed) -> None:
    _, health = asked(failed, brief=True)
    assert (health.serving, health.has_leader, health.answered) == (False, False, False)
    assert health.reason == f"no linearizable read: {failed.text}"
