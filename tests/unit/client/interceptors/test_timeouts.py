"""Timeouts are as long as requested, and ``math.inf`` means no limit."""

import math
import threading
from collections.abc import Callable
from typing import Any

import pytest

from etcd_pinwheel import AsyncClient, Client, Config, TimedOut
from etcd_pinwheel.client.endpoints import Endpoint
from etcd_pinwheel.client.lease.renewal import Renewal
from etcd_pinwheel.client.operations import maintenance
from etcd_pinwheel.client.runtime.flow import AttemptFailed, Send
from etcd_pinwheel.client.sync.claim import ClaimLoss
from etcd_pinwheel.client.sync.lease import LeaseLoss
from etcd_pinwheel.client.transport.grpcio.channels import channel_setup
from etcd_pinwheel.protos import etcdserverpb as pb
from etcd_pinwheel.protos import rpcs
from etcd_pinwheel.protos.errors import Code
from tests.support.client.harness import A, B, C, ClientHarness

LATE = AttemptFailed(Code.DEADLINE_EXCEEDED, "Deadline Exceeded")
FOREVER_MS = 2**31 - 1
"""The timeout that grpc treats as infinite."""


@pytest.mark.parametrize("api", [Client, AsyncClient])
@pytest.mark.parametrize(
    ("setting", "option"),
    [
        ("connect_timeout", "grpc.min_reconnect_backoff_ms"),
        ("keepalive_time", "grpc.keepalive_time_ms"),
        ("keepalive_timeout", "grpc.keepalive_timeout_ms"),
    ],
)
def test_a_setting_may_be_infinite(api: Any, setting: str, option: str) -> None:
    settings: Any = {setting: math.inf}
    api("127.0.0.1:1", **settings)
    setup = channel_setup(Config(**settings), Endpoint("127.0.0.1:1"))
    assert dict(setup.options)[option] == FOREVER_MS


@pytest.mark.parametrize("signal", [LeaseLoss, ClaimLoss])
@pytest.mark.parametrize("seconds", [math.inf, 1e300, None])
def test_waiting_for_a_loss_accepts_an_infinite_timeout(signal: Any, seconds: float | None) -> None:
    lost: Any = LeaseLoss(Renewal(1, 10), lambda: None)
    if signal is ClaimLoss:
        lost = ClaimLoss(b"k", lost, lambda: None)
    told = threading.Timer(0.01, lost._event.set)
    told.start()
    assert lost.wait(seconds)
    told.join()


def hanging(harness: ClientHarness, answers: dict[str, Any]) -> Callable[[Send], Any]:
    """Have some endpoints answer, and calls to the others take all the time they may."""

    def answer(step: Send) -> Any:
        if (known := answers.get(step.subchannel.url)) is not None:
            return known[step.rpc]
        assert step.timeout_seconds is not None
        harness.now += step.timeout_seconds
        return LATE

    return answer


def test_finding_the_leader_stays_within_the_transfers_timeout() -> None:
    harness = ClientHarness("round_robin", A, B, C)
    harness.attempt_seconds = 0.0
    with pytest.raises(TimedOut):
        harness.run_flow(
            maintenance.move_leader(harness.call, 5, timeout=3.0), hanging(harness, {})
        )
    assert harness.now == pytest.approx(1003.0, abs=0.01)
    assert [step.subchannel.url for step in harness.sent] == [A, B, C]


def test_a_hung_member_leaves_time_to_find_the_leader() -> None:
    harness = ClientHarness("round_robin", A, B, C)
    leader = {
        rpcs.MAINTENANCE_STATUS: pb.StatusResponse(header=pb.ResponseHeader(member_id=7), leader=7),
        rpcs.MAINTENANCE_MOVE_LEADER: pb.MoveLeaderResponse(),
    }
    flow = maintenance.move_leader(harness.call, 5, timeout=3.0)
    harness.run_flow(flow, hanging(harness, {B: leader}))
    assert [step.subchannel.url for step in harness.sent] == [A, B, B]
    assert harness.now < 1002.0


def test_all_alarms_are_disarmed_within_one_timeout() -> None:
    harness = ClientHarness("round_robin", A)
    raised = pb.AlarmResponse(
        alarms=[pb.AlarmMember(memberID=each, alarm=pb.NOSPACE) for each in (1, 2, 3)]
    )
    harness.attempt_seconds = 1.0
    flow = maintenance.disarm(harness.call, timeout=10.0)
    harness.run_flow(flow, lambda _: raised)
    assert [step.timeout_seconds for step in harness.sent] == pytest.approx([10.0, 9.0, 8.0, 7.0])
