"""Corruption checks in a cluster of real processes."""

import pytest

from etcd_pinwheel import AlarmType, Client
from etcd_pinwheel import Refused as RefusedCall
from etcd_pinwheel.server_stub.local import LocalCluster, LocalMemberError
from tests.support.faults.bad_disk import change_a_value
from tests.support.waiting import eventually, wait_for_output

WAIT_SECONDS = 30.0


@pytest.mark.slow
@pytest.mark.process
def test_a_member_with_a_diverged_store_does_not_start() -> None:
    with LocalCluster("--initial-corrupt-check", size=3, processes=True) as cluster:
        with Client(cluster.endpoints, timeout=WAIT_SECONDS) as etcd:
            etcd.put("balance", "100")
        member = cluster[2]
        member.stop()
        member.restart()
        member.stop()
        change_a_value(member)
        with pytest.raises(LocalMemberError, match="the store differs from that of member"):
            member.restart()


@pytest.mark.process
def test_a_running_member_with_a_diverged_store_raises_an_alarm() -> None:
    with (
        LocalCluster("--corrupt-check-time=200ms", size=3, processes=True) as cluster,
        Client(cluster.endpoints, timeout=WAIT_SECONDS) as etcd,
    ):
        etcd.put("balance", "100")
        member = next(each for each in cluster if each is not cluster.wait_for_leader())
        with Client(member.endpoint, timeout=WAIT_SECONDS) as there:
            there.get("balance")  # waits until this member has applied the put
        member.stop()
        change_a_value(member)
        member.restart()
        alarms = eventually(etcd.maintenance.alarms, WAIT_SECONDS)
        wrong = member.status(WAIT_SECONDS).member_id
        assert [(each.type, each.member_id) for each in alarms] == [(AlarmType.CORRUPT, wrong)]
        with pytest.raises(RefusedCall, match="corrupt"):
            etcd.put("balance", "200")
        wait_for_output(member, "this member has diverged")  # The alarm triggers its own check.
