"""Snapshots take a store from the bundled server to etcd, and back."""

import json
import os
import shutil
from collections.abc import Callable
from pathlib import Path

import pytest

from etcd_pinwheel.protos import rpcs
from tests.support.effort import first_in_gate
from tests.support.lockstep.pair import EVERYTHING
from tests.support.lockstep.snapshots import BUNDLED, CURRENT_ETCD, Make, Server, Start, run, save
from tests.support.lockstep.snapshots import start as start
from tests.support.real_etcds import release

OLDER_ETCD = shutil.which("etcd", path=os.defpath)
OLDER_ETCDCTL = shutil.which("etcdctl", path=os.defpath)
OLDER = Make(OLDER_ETCD, (OLDER_ETCDCTL, "snapshot", "restore"))
with_older = (
    pytest.mark.skipif(not (OLDER_ETCD and OLDER_ETCDCTL), reason="needs the system's own etcd"),
)
both_ways = pytest.mark.parametrize(
    ("source", "target"),
    [
        pytest.param(BUNDLED, CURRENT_ETCD, id="to etcd"),
        pytest.param(CURRENT_ETCD, BUNDLED, id="from etcd"),
        pytest.param(BUNDLED, OLDER, id="to an older etcd", marks=with_older),
        pytest.param(OLDER, BUNDLED, id="from an older etcd", marks=with_older),
    ],
)


def nothing(server: Server) -> None:
    """An empty store."""


def only_deleted_keys(server: Server) -> None:
    for number in range(5):
        server(rpcs.KV_PUT, key=b"%d" % number)
    server(rpcs.KV_COMPACT, revision=3, physical=True)
    server(rpcs.KV_DELETE_RANGE, **EVERYTHING)


def everything(server: Server) -> None:
    """Keys and values of all sizes, old revisions, leases, users, roles and another member."""
    for size in (0, 1, 4_096, 70_000, 1_400_000):
        server(rpcs.KV_PUT, key=b"size %d" % size, value=b"v" * size)
    for size in (1, 511, 512, 5_000):
        server(rpcs.KV_PUT, key=b"\xff" * size, value=b"long")
    for lease in (7, 2**62):
        server(rpcs.LEASE_LEASE_GRANT, ID=lease, TTL=5_000)
        server(rpcs.KV_PUT, key=b"leased %d" % lease, lease=lease)
    for batch in range(1, 20):
        puts = [{"request_put": {"key": b"%d" % (each * batch)}} for each in range(1, 100)]
        server(rpcs.KV_TXN, success=puts)
    server(rpcs.KV_DELETE_RANGE, key=b"3", range_end=b"5")
    server(rpcs.KV_COMPACT, revision=15, physical=True)
    server(rpcs.CLUSTER_MEMBER_ADD, peerURLs=["http://127.0.0.1:1"], isLearner=True)
    server(rpcs.AUTH_ROLE_ADD, name="root")
    server(rpcs.AUTH_ROLE_ADD, name="of-a")
    permission = {"permType": 2, "key": b"a", "range_end": b"b"}
    server(rpcs.AUTH_ROLE_GRANT_PERMISSION, name="of-a", perm=permission)
    for user, role in (("root", "root"), ("älice", "of-a")):
        server(rpcs.AUTH_USER_ADD, name=user, password="secret")
        server(rpcs.AUTH_USER_GRANT_ROLE, user=user, role=role)
    server(rpcs.AUTH_AUTH_ENABLE)
    server.log_in()


@pytest.mark.sampled(cases=1)
@both_ways
@pytest.mark.parametrize("fill", [everything, nothing, only_deleted_keys])
def test_a_snapshot_restores_on_the_other_server(
    start: Start, tmp_path: Path, source: Make, target: Make, fill: Callable[[Server], None]
) -> None:
    old = start(source)
    fill(old)
    new = start(target, name="new", file=save(old, tmp_path / "snapshot"))
    if old.token:
        refused = new.remote.call(rpcs.KV_RANGE, rpcs.KV_RANGE.request(key=b"a"))
        assert "user name is empty" in refused.status
        new.log_in()
    assert new.contents() == old.contents()
    assert [each.name for each in new(rpcs.CLUSTER_MEMBER_LIST).members] == ["new"]
    for server in (old, new):
        server(rpcs.KV_PUT, key=b"later")
    new.member.restart()
    if old.token:
        new.log_in()
    assert new.contents() == old.contents()


@pytest.mark.slow
@pytest.mark.parametrize("minor", first_in_gate("3.5", "3.6", "3.7"))
def test_every_release_serves_a_bundled_snapshot(start: Start, tmp_path: Path, minor: str) -> None:
    """Our cluster's version does not keep an older etcd from starting."""
    chosen = release(minor)
    target = Make(chosen.etcd, (chosen.etcdutl, "snapshot", "restore"))
    old = start(BUNDLED)
    everything(old)
    saved = save(old, tmp_path / "snapshot")
    status = json.loads(run(chosen.etcdutl, "snapshot", "status", saved, "-w", "json"))
    assert status.get("version") == ("3.6.0" if chosen.is_since("3.6") else None)
    new = start(target, name="new", file=saved)
    new.log_in()
    assert new.contents() == old.contents()
    new.member.restart()
    new.log_in()
    new(rpcs.KV_PUT, key=b"later")
