"""The outcome of a call with several attempts."""

from typing import Any

import pytest

from etcd_pinwheel import (
    Alarm,
    AlarmType,
    Compacted,
    ConnectionLost,
    LeaseNotFound,
    NotSent,
    Refused,
)
from etcd_pinwheel.client.channel.subchannel import Subchannel
from etcd_pinwheel.client.endpoints import Endpoint
from etcd_pinwheel.client.error_handler.classification import classify
from etcd_pinwheel.client.error_handler.decision import Idempotency
from etcd_pinwheel.client.interceptors.attempts import CallState
from etcd_pinwheel.client.operations import maintenance
from etcd_pinwheel.client.runtime.flow import AttemptFailed
from etcd_pinwheel.protos import errors as table
from etcd_pinwheel.protos import rpcs
from etcd_pinwheel.protos.errors import Code
from etcd_pinwheel.protos.etcdserverpb import NOSPACE, AlarmMember, AlarmResponse
from etcd_pinwheel.protos.rpc import Rpc
from tests.support.client.harness import A, ClientHarness

BROKEN = AttemptFailed(Code.UNAVAILABLE, "Socket closed")
UNSENT = AttemptFailed(Code.UNAVAILABLE, "failed to connect to all addresses")
COMPACTED = AttemptFailed(Code.OUT_OF_RANGE, table.COMPACTED.text)
TOO_LARGE = AttemptFailed(Code.INVALID_ARGUMENT, table.REQUEST_TOO_LARGE.text)
GONE = AttemptFailed(Code.NOT_FOUND, table.LEASE_NOT_FOUND.text)


@pytest.mark.parametrize(
    ("rpc", "kind", "failures", "raised"),
    [
        (rpcs.KV_PUT, Idempotency.NON_IDEMPOTENT, [TOO_LARGE], Refused),
        (rpcs.KV_PUT, Idempotency.NON_IDEMPOTENT, [UNSENT, TOO_LARGE], Refused),
        # A policy of the user's own may send a write again whose outcome is unknown
        (rpcs.KV_PUT, Idempotency.NON_IDEMPOTENT, [BROKEN, TOO_LARGE], ConnectionLost),
        (rpcs.KV_PUT, Idempotency.NON_IDEMPOTENT, [BROKEN, UNSENT], ConnectionLost),
        (rpcs.LEASE_LEASE_REVOKE, Idempotency.NON_IDEMPOTENT, [BROKEN, GONE], LeaseNotFound),
        # A read changes nothing, so its last response is the best one
        (rpcs.KV_RANGE, Idempotency.IDEMPOTENT, [BROKEN, COMPACTED], Compacted),
        (rpcs.KV_RANGE, Idempotency.IDEMPOTENT, [UNSENT], NotSent),
    ],
)
def test_no_rejection_hides_an_earlier_unknown_outcome(
    rpc: Rpc[Any, Any], kind: Idempotency, failures: list[AttemptFailed], raised: type[Exception]
) -> None:
    state = CallState(rpc, kind, started=0.0, deadline=5.0)
    for failed in failures:
        state.add(Subchannel(Endpoint("http://a:2379")), classify(failed, time_left=True, rpc=rpc))
    error = state.error(1.0, {})
    assert isinstance(error, raised)
    assert error.attempts == len(failures)


def test_alarms_count_as_disarmed_although_the_first_response_was_lost() -> None:
    raised = AlarmMember(memberID=7, alarm=NOSPACE)
    answers = [AlarmResponse(alarms=[raised]), BROKEN, AlarmResponse()]
    harness = ClientHarness("round_robin", A)
    disarmed = harness.run_flow(maintenance.disarm(harness.call), lambda _: answers.pop(0))
    assert disarmed == (Alarm(7, AlarmType.NOSPACE),)
