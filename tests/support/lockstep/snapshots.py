"""Save a snapshot from one server and start another server from it."""

import json
import subprocess
import sys
from collections.abc import Callable, Iterator
from contextlib import ExitStack
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import pytest

from etcd_pinwheel.protos import rpcs
from etcd_pinwheel.protos.rpc import Rpc
from etcd_pinwheel.server_stub.local import LocalMember
from tests.support.lockstep.etcdctl import ENVIRONMENT, run_one
from tests.support.lockstep.pair import EVERYTHING
from tests.support.lockstep.remote import Remote
from tests.support.lockstep.servers import BINARIES, ETCD

ROOT = "root:secret"
LOAD_SECONDS = 300
"""Indexing a million keys takes longer than the default 30 s on a busy machine."""
PEER_URL = "http://127.0.0.1:2380"
COMMAND_SECONDS = 300.0


@dataclass(frozen=True)
class Make:
    """A server, and the command that restores its directory from a snapshot."""

    server: Path | str | None
    restore: tuple[object, ...]


BUNDLED = Make(None, (sys.executable, "-m", "etcd_pinwheel.server_stub", "restore"))
CURRENT_ETCD = Make(ETCD, (BINARIES / "etcdutl", "snapshot", "restore"))


class Server:
    """A running member and its contents."""

    def __init__(self, member: LocalMember) -> None:
        self.member = member
        self.remote = Remote(member.name, member.endpoint, COMMAND_SECONDS)
        self.token: tuple[tuple[str, str], ...] = ()

    def __call__(self, rpc: Rpc[Any, Any], **fields: Any) -> Any:
        return self.remote.call(rpc, rpc.request(**fields), self.token).reply

    def log_in(self) -> None:
        self.token = ()
        name, password = ROOT.split(":")
        reply = self(rpcs.AUTH_AUTHENTICATE, name=name, password=password)
        self.token = (("token", reply.token),)

    def contents(self) -> dict[str, object]:
        """Return everything that a snapshot preserves, which excludes the members."""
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
    """Yield a function that starts either kind of server, optionally from a snapshot."""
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
    """Save a snapshot, and check it with etcd's tool."""
    user = ("--user", ROOT) if server.token else ()
    ended = run_one(
        server.remote, *user, "snapshot", "save", str(path), timeout_seconds=COMMAND_SECONDS
    )
    assert ended.returncode == 0, ended
    status = json.loads(run(BINARIES / "etcdutl", "snapshot", "status", path, "-w", "json"))
    revision = server(rpcs.KV_RANGE, key=b"a").header.revision
    assert status["revision"] == (revision if revision > 1 else 0)
    return path
