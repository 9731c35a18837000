"""The log lines that scripts wait for and operators' tools look for, which etcd writes too."""

import json
import socket
from contextlib import closing
from pathlib import Path
from typing import Any

import pytest

from etcd_pinwheel import Client
from etcd_pinwheel.server_stub.local import LocalMember
from tests.support.certificates import sign
from tests.support.lockstep.servers import ETCD
from tests.support.real_etcds import CURRENT, since
from tests.support.waiting import eventually

LINES = (
    "starting an etcd server",
    "added member",
    "elected leader",
    "published local member to cluster through raft",
    "ready to serve client requests",
    "enabled capabilities for version",
    "saved snapshot",
    "finished scheduled compaction",
    "starting defragment",
    "finished defragmenting directory",
    "finished defragment",
    "added a user",
    "created a role",
    "granted/updated a permission to a user",
    "granted a role to a user",
    "enabled authentication",
    "disabled authentication",
    "deleted a user",
)
LINES_OF_THE_END = ("received signal; shutting down", "closing etcd server", "closed etcd server")
NEWER_LINES = (
    "rejected connection on peer endpoint",
    "finished peer corruption check",
    "finished compaction hash check",
    "Skipping defragmentation",
    "--max-snapshots is deprecated in 3.6 and will be decommissioned in 3.8.",
    "--v2-deprecation is deprecated and scheduled for removal in v3.8.",
)
"""Those of 3.6 and 3.7, or with flags of theirs."""
NEWER_FLAGS = (
    "--corrupt-check-time=200ms",
    "--compact-hash-check-time=200ms",
    "--feature-gates=CompactHashCheck=true",
    "--bootstrap-defrag-threshold-megabytes=100",
    "--max-snapshots=5",
    "--v2-deprecation=write-only",
)
IS_NEW = CURRENT.is_since("3.7")

BOTH = pytest.mark.parametrize("binary", [ETCD, None], ids=["etcd", "bundled"])


def read(log: Path) -> list[dict[str, Any]]:
    whole, _, _ = (log.read_text() if log.exists() else "").rpartition("\n")
    return [json.loads(line) for line in whole.splitlines() if line.startswith("{")]


def refused_at(port: int) -> None:
    """Speak no TLS to a port that wants it."""
    with closing(socket.create_connection(("127.0.0.1", port), 20)) as caller:
        caller.sendall(b"GET / HTTP/1.1\r\n\r\n")
        caller.recv(1)


@pytest.mark.sampled(cases=1)
@BOTH
def test_log_lines_match_etcd(binary: Path | None, tmp_path: Path) -> None:
    log = tmp_path / "log"
    flags = ["--snapshot-count=10", f"--log-outputs=stderr,{log}"]
    signed = sign(tmp_path, "peer")
    flags += [f"--peer-cert-file={signed.certificate_file}", f"--peer-key-file={signed.key_file}"]
    flags += NEWER_FLAGS if IS_NEW else ()
    wanted = LINES + (NEWER_LINES if IS_NEW else ())

    def missing(lines: tuple[str, ...]) -> list[str]:
        text = "\n".join([each["msg"] for each in read(log)] + member.output.splitlines())
        return [line for line in lines if line not in text]

    with LocalMember(*flags, binary=binary, peer_scheme="https") as member:
        refused_at(member.peer_port)
        with Client(member.endpoint) as etcd:
            for _ in range(30):
                newest = etcd.put("a", "1").revision
            etcd.compact(newest, physical=True)
            etcd.maintenance.defragment(member.endpoint)
            etcd.auth.add_user("root", "secret")
            etcd.auth.add_role("root")
            etcd.auth.grant_permission("root", "k")
            etcd.auth.grant_role("root", "root")
            etcd.auth.enable()
        with Client(member.endpoint, username="root", password="secret") as etcd:
            etcd.auth.disable()
        with Client(member.endpoint) as etcd:
            etcd.auth.remove_user("root")
        eventually(lambda: not missing(wanted), message=lambda: missing(wanted))
        member.stop()
        assert missing(LINES_OF_THE_END) == []


GOS_OWN = {"git-sha", "go-version", "go-os", "go-arch", "max-cpu-set", "max-cpu-available"}
NOT_SERVED = {"v2-deprecation"}


@since("3.7")
def test_the_startup_log_lists_the_settings(tmp_path: Path) -> None:
    """One line has them all, under the same names and with the same values."""
    lines = []
    for binary in (ETCD, None):
        log = tmp_path / f"{binary is None}.log"
        flags = (
            f"--log-outputs=stderr,{log}",
            "--auto-compaction-retention=90m",
            "--cors=http://b:1,http://a:1",
        )
        with LocalMember(*flags, binary=binary, name="a"):
            (line,) = [each for each in read(log) if each["msg"] == "starting an etcd server"]
        own = {"level", "ts", "caller"} | GOS_OWN | NOT_SERVED
        lines.append({name: each for name, each in line.items() if name not in own})
    etcd, bundled = lines
    shared = {name for name in etcd if not name.startswith("discovery-")}
    assert shared <= bundled.keys()
    differing = {name for name in shared if etcd[name] != bundled[name]}
    assert all("url" in name or "dir" in name or name == "initial-cluster" for name in differing)
