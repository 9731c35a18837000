"""Status, hashes, alarms, defragmentation, snapshots and downgrades."""

import hashlib

import pytest

from etcd_pinwheel import Alarm, AlarmType, NoSpace, Refused
from etcd_pinwheel.server_stub.local import LocalMember
from tests.support.contract import fill, one_api
from tests.support.plugins.servers import BINARIES, QUICK
from tests.support.plugins.skips import skip_as_not_applicable
from tests.support.real_etcds import is_etcd_before
from tests.support.waiting import eventually


def test_status(etcd):
    header = etcd.put("k", "v").header
    status = etcd.maintenance.status()
    assert (status.leader, status.header.revision) == (header.member_id, header.revision)
    assert status.version.startswith("3.")
    assert status.db_size_bytes > 0
    assert (status.learner, status.errors) == (False, ())


def test_hashes(etcd):
    _, revision = fill(etcd, "a", "b")
    store, kv = etcd.maintenance.hash().hash, etcd.maintenance.hash_kv().hash
    fill(etcd, "c")
    assert etcd.maintenance.hash().hash != store
    assert etcd.maintenance.hash_kv().hash != kv
    assert etcd.maintenance.hash_kv(revision=revision).hash == kv


def test_snapshot(etcd, tmp_path):
    revision = etcd.put("k", "a value in the snapshot").revision
    path, progress = tmp_path / "snapshot.db", []
    snapshot = etcd.maintenance.snapshot(path, progress=lambda *sizes: progress.append(sizes))
    saved, streamed = path.read_bytes(), b"".join(etcd.maintenance.snapshot_chunks())
    assert (snapshot.size_bytes, snapshot.sha256) == (len(saved), saved[-32:])
    assert snapshot.revision in (0, revision)
    assert progress[-1][1] == 0
    for data in (saved, streamed):
        assert b"a value in the snapshot" in data
        assert hashlib.sha256(data[:-32]).digest() == data[-32:]


def test_endpoint_selects_the_member(connect, server, second_server, tmp_path):
    """Uses two unrelated servers, so that each response shows where it came from."""
    etcd, path = connect([server.endpoint, second_server.endpoint]), tmp_path / "snapshot.db"
    for endpoint in (server.endpoint, second_server.endpoint):
        marker = f"written to {endpoint}".encode()
        member_id = connect([endpoint]).put("k", marker).header.member_id
        assert etcd.maintenance.status(endpoint).header.member_id == member_id
        assert etcd.maintenance.hash(endpoint).header.member_id == member_id
        assert etcd.maintenance.hash_kv(endpoint).header.member_id == member_id
        etcd.maintenance.snapshot(path, endpoint=endpoint, allow_stale=True)
        assert marker in path.read_bytes()
        chunks = etcd.maintenance.snapshot_chunks(endpoint=endpoint, allow_stale=True)
        assert marker in b"".join(chunks)


@one_api
def test_recovery_from_a_full_store(connect, server_kind):
    def is_full():
        try:
            etcd.put("k", bytes(200_000))
        except NoSpace:
            return True
        return False

    with LocalMember(
        QUICK, "--quota-backend-bytes=1000000", binary=BINARIES[server_kind]
    ) as member:
        etcd = connect([member.endpoint])
        assert etcd.maintenance.alarms() == ()
        eventually(is_full)
        full = etcd.maintenance.status()
        alarm = Alarm(full.header.member_id, AlarmType.NOSPACE)
        assert eventually(etcd.maintenance.alarms) == (alarm,)

        etcd.compact(etcd.delete("k").revision, physical=True)
        etcd.maintenance.defragment(member.endpoint)
        assert etcd.maintenance.status().db_size_bytes < full.db_size_bytes
        assert etcd.maintenance.disarm(Alarm(alarm.member_id, AlarmType.CORRUPT)) == ()
        assert etcd.maintenance.disarm() == (alarm,)
        assert etcd.maintenance.alarms() == ()
        etcd.put("k", "v")


@one_api
def test_downgrade(connect, own_server, server_kind):
    if is_etcd_before(server_kind, "3.6"):
        skip_as_not_applicable("etcd reports downgrades since 3.6")
    etcd = connect([own_server.endpoint])
    major, minor = etcd.maintenance.status().version.split(".")[:2]
    current, previous = f"{major}.{minor}", f"{major}.{int(minor) - 1}"
    # A new cluster rejects the request until it has determined its own version.
    assert (
        eventually(lambda: etcd.maintenance.validate_downgrade(previous), ignoring=Refused)
        == current
    )
    for call in (etcd.maintenance.validate_downgrade, etcd.maintenance.enable_downgrade):
        with pytest.raises(Refused):
            call("3.1")
    assert not etcd.maintenance.status().downgrade.enabled
    # The leader may lower the cluster version before it responds.
    assert etcd.maintenance.enable_downgrade(previous) in (current, previous)
    assert etcd.maintenance.status().downgrade.target_version.startswith(previous)
    etcd.maintenance.cancel_downgrade()
    assert not etcd.maintenance.status().downgrade.enabled
