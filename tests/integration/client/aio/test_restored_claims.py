"""Locks, elections, barriers and jobs across a real snapshot restore."""

import shutil
import subprocess
import sys

import pytest

from etcd_pinwheel import Client, LossReason, WaitTimedOut
from tests.support.real_etcds import ETCDUTL, since
from tests.support.waiting import eventually

pytestmark = [pytest.mark.process, pytest.mark.release_independent, since("3.5")]

TTL = 600
"""Long enough that no key disappears by expiring."""
WAIT_SECONDS = 30
RESTORES = {
    "plain": (),
    "bumped": ("--bump-revision=1000000", "--mark-compacted"),
    "new cluster ID": ("--initial-cluster-token=restored",),
}


class Backup:
    """A snapshot of a member."""

    def __init__(self, member, server_kind, path):
        self._member, self._path = member, path
        bundled = (sys.executable, "-m", "etcd_pinwheel.server_stub")
        self._tool = (ETCDUTL, "snapshot") if server_kind == "etcd" else bundled

    def save(self):
        with Client(self._member.endpoint, timeout=WAIT_SECONDS) as client:
            client.maintenance.snapshot(self._path)

    def restore(self, *flags):
        member = self._member
        member.kill()
        shutil.rmtree(member.data_dir / "data")
        identity = (
            "--name=",
            "--data-dir=",
            "--initial-advertise-peer-urls=",
            "--initial-cluster=",
        )
        own = [flag for flag in member.command_line() if flag.startswith(identity)]
        command = [*self._tool, "restore", self._path, *own, *flags]
        subprocess.run(command, check=True, capture_output=True, timeout=60)
        member.start()


@pytest.fixture
def backup(own_server, server_kind, tmp_path):
    return Backup(own_server, server_kind, tmp_path / "backup.db")


@pytest.mark.sampled(cases=1)
@pytest.mark.parametrize("restore", RESTORES)
def test_released_claims_are_deleted_and_held_ones_are_checked(
    own_server, connect, backup, restore
):
    client = connect(own_server.endpoint, timeout=WAIT_SECONDS)
    etcd = client.namespace("app/")
    lease = client.lease(TTL).open()
    etcd.put(f"workers/{lease.id:x}", "alive", lease=lease)
    etcd.queue("mails").put("hello")
    kept = etcd.lock("kept", lease=lease).open()
    with (
        etcd.lock("door", lease=lease),
        etcd.semaphore("pool", 2, lease=lease),
        etcd.election("boss").campaign("a", lease=lease) as leadership,
        etcd.queue("mails").take(lease=lease),
    ):
        leadership.proclaim("b")
        etcd.barrier("gate").hold(lease=lease)
        backup.save()
        etcd.barrier("gate").release()
    later = etcd.lock("later", lease=lease).open()

    backup.restore(*RESTORES[restore])

    assert later.lost.wait(WAIT_SECONDS)
    with Client(own_server.endpoint, timeout=WAIT_SECONDS) as other:
        expected = {b"app/workers/%x" % lease.id, b"app/" + kept.key}
        eventually(
            lambda: set(other.leases.time_to_live(lease.id, keys=True).keys) == expected,
            WAIT_SECONDS,
        )
        with other.namespace("app/").queue("mails").take(ttl=TTL, timeout=WAIT_SECONDS) as job:
            assert job.text == "hello"
    assert later.lost.reason is LossReason.DELETED
    assert not kept.lost.is_set()
    assert not lease.lost.is_set()


def test_an_observer_repeats_nothing_after_an_ordinary_reconnection(proxy, connect, direct):
    election = connect(proxy.endpoint, timeout=WAIT_SECONDS).election("e")
    with direct.election("e").campaign("a", ttl=TTL) as leadership, election.observe() as leaders:
        assert leaders.next_leader(WAIT_SECONDS).value == b"a"
        proxy.cut()
        leadership.proclaim("b")
        leadership.proclaim("c")
        assert [leaders.next_leader(WAIT_SECONDS).value for _ in range(2)] == [b"b", b"c"]
        with pytest.raises(WaitTimedOut):
            leaders.next_leader(0.1)
