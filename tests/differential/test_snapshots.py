"""Snapshots take a store from our server to etcd, and from etcd to ours."""

from __future__ import annotations

import json
import os
import shutil
import subprocess
import sys
from collections.abc import Callable, Iterator
from contextlib import ExitStack
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import pytest
from lockstep.etcdctl import ENVIRONMENT, run_one
from lockstep.pair import EVERYTHING
from lockstep.remote import Remote
from lockstep.servers import BINARIES, ETCD
from real_etcds import release

from etcd_pinwheel.protos import rpcs
from etcd_pinwheel.protos.rpc import Rpc
from etcd_pinwheel.server_stub.local import LocalMember

ROOT = "root:secret"
LOAD_SECONDS = 300
"""Indexing a million keys takes longer than the default 30 s on a busy machine."""
PEER_URL = "http://127.0.0.1:2380"
COMMAND_SECONDS = 300.0
OLDER_ETCD = shutil.which("etcd", path=os.defpath)
OLDER_ETCDCTL = shutil.which("etcdctl", path=os.defpath)


@dataclass(frozen=True)
class Make:
    """A server, and the command that restores its directory from a snapshot."""

    server: Path | str | None
    restore: tuple[object, ...]


OURS = Make(None, (sys.executable, "-m", "etcd_pinwheel.server_stub", "restore"))
CURRENT_ETCD = Make(ETCD, (BINARIES / "etcdutl", "snapshot", "restore"))
OLDER = Make(OLDER_ETCD, (OLDER_ETCDCTL, "snapshot", "restore"))
with_older = (
    pytest.mark.exhaustive,
    pytest.mark.skipif(not (OLDER_ETCD and OLDER_ETCDCTL), reason="needs the system's own etcd"),
)
both_ways = pytest.mark.parametrize(
    ("source", "target"),
    [
        pytest.param(OURS, CURRENT_ETCD, id="to etcd"),
        pytest.param(CURRENT_ETCD, OURS, id="from etcd"),
        pytest.param(OURS, OLDER, id="to an older etcd", marks=with_older),
        pytest.param(OLDER, OURS, id="from an older etcd", marks=with_older),
    ],
)


class Server:
    """A running member, and what is in it."""

    def __init__(self, member: LocalMember) -> None:
        self.member = member
        self.remote = Remote(member.name, member.endpoint)
        self.token: tuple[tuple[str, str], ...] = ()

    def __call__(self, rpc: Rpc[Any, Any], **fields: Any) -> Any:
        return self.remote.call(rpc, rpc.request(**fields), self.token).reply

    def log_in(self) -> None:
        self.token = ()
        name, password = ROOT.split(":")
        reply = self(rpcs.AUTH_AUTHENTICATE, name=name, password=password)
        self.token = (("token", reply.token),)

    def contents(self) -> dict[str, object]:
        """Return what a snapshot keeps: all but the members."""
        found = self(rpcs.KV_RANGE, **EVERYTHING)
        newest = found.header.revision
        leases = [each.ID for each in self(rpcs.LEASE_LEASE_LEASES).leases]
        lives = [self(rpcs.LEASE_LEASE_TIME_TO_LIVE, ID=each, keys=True) for each in leases]
        users = self(rpcs.AUTH_USER_LIST).users
        roles = [role for role in self(rpcs.AUTH_ROLE_LIST).roles if role != "root"]
        return {
            "revision": newest,
            "keys": list(found.kvs),
            "before": list(self(rpcs.KV_RANGE, revision=max(newest - 3, 1), **EVERYTHING).kvs),
            "hashes": [
                (revision, self(rpcs.MAINTENANCE_HASH_KV, revision=revision).hash)
                for revision in range(max(newest - 3, 1), newest + 1)
            ],
            "leases": sorted((each.ID, each.grantedTTL, *each.keys) for each in lives),
            "users": {user: list(self(rpcs.AUTH_USER_GET, name=user).roles) for user in users},
            "roles": {role: list(self(rpcs.AUTH_ROLE_GET, role=role).perm) for role in roles},
        }


Start = Callable[..., Server]


@pytest.fixture
def start(tmp_path: Path) -> Iterator[Start]:
    """Start a server of a make, from a snapshot if one is given."""
    with ExitStack() as started:

        def start(make: Make, *flags: str, name: str = "old", file: Path | None = None) -> Server:
            place = (
                f"--name={name}",
                f"--initial-cluster={name}={PEER_URL}",
                f"--initial-advertise-peer-urls={PEER_URL}",
            )
            if file is not None:
                run(*make.restore, file, f"--data-dir={tmp_path / name / 'data'}", *place)
            member = LocalMember(
                *place, *flags, binary=make.server, name=name, data_dir=tmp_path / name
            )
            started.callback(member.close)
            (tmp_path / name).mkdir(exist_ok=True)
            member.launch()
            member.wait_until_ready(LOAD_SECONDS)
            server = Server(member)
            started.callback(server.remote.close)
            return server

        yield start


def run(*words: object) -> str:
    ended = subprocess.run(
        list(map(str, words)),
        capture_output=True,
        text=True,
        timeout=COMMAND_SECONDS,
        env={**ENVIRONMENT, "ETCDCTL_API": "3"},
        check=False,
    )
    assert ended.returncode == 0, ended
    return ended.stdout


def save(server: Server, path: Path) -> Path:
    """Save a snapshot, and check what etcd's tool reads in it."""
    user = ("--user", ROOT) if server.token else ()
    ended = run_one(server.remote, *user, "snapshot", "save", str(path))
    assert ended.returncode == 0, ended
    status = json.loads(run(BINARIES / "etcdutl", "snapshot", "status", path, "-w", "json"))
    revision = server(rpcs.KV_RANGE, key=b"a").header.revision
    assert status["revision"] == (revision if revision > 1 else 0)
    return path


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


@both_ways
@pytest.mark.parametrize(
    "fill",
    [
        everything,
        *(pytest.param(f, marks=pytest.mark.exhaustive) for f in (nothing, only_deleted_keys)),
    ],
)
def test_a_store_moves(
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


@pytest.mark.parametrize(
    "minor", ["3.7", *(pytest.param(each, marks=pytest.mark.exhaustive) for each in ("3.6", "3.5"))]
)
def test_every_release_serves_our_store(start: Start, tmp_path: Path, minor: str) -> None:
    """Our cluster's version does not keep an older etcd from starting."""
    chosen = release(minor)
    target = Make(chosen.etcd, (chosen.etcdutl, "snapshot", "restore"))
    old = start(OURS)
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


@pytest.mark.parametrize(
    ("source", "target"), [(OURS, CURRENT_ETCD), (CURRENT_ETCD, OURS)], ids=["to etcd", "from etcd"]
)
@pytest.mark.exhaustive
@pytest.mark.timeout(900)
def test_a_million_keys_move(start: Start, tmp_path: Path, source: Make, target: Make) -> None:
    old = start(source, "--max-txn-ops=10000")
    for first in range(0, 1_000_000, 10_000):
        keys = (b"%d" % number for number in range(first, first + 10_000))
        old(rpcs.KV_TXN, success=[{"request_put": {"key": key, "value": key}} for key in keys])
    new = start(target, name="new", file=save(old, tmp_path / "snapshot"))
    for revision in (50, 101):
        one, other = (
            (
                server(rpcs.KV_RANGE, count_only=True, revision=revision, **EVERYTHING).count,
                server(rpcs.MAINTENANCE_HASH_KV, revision=revision).hash,
            )
            for server in (old, new)
        )
        assert one == other
        assert one[0] == 10_000 * (revision - 1)
