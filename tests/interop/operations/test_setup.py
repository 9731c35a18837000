"""Runs the commands of setup.md and request-paths.md verbatim against both servers.

The machines of the pages are addresses that Linux has on its loopback device, so that even the
ports are the same. Only the network and the folders are replaced.
"""

from __future__ import annotations

import os
import random
import re
import shlex
import socket
import subprocess
import sys
from collections.abc import Iterator
from contextlib import ExitStack
from pathlib import Path

import pytest

from etcd_pinwheel import Client, NoSpace
from tests.support.paths import ROOT
from tests.support.plugins.skips import not_applicable
from tests.support.real_etcds import CURRENT

pytestmark = [
    pytest.mark.process,
    pytest.mark.real_etcd,
    not_applicable(sys.platform != "linux", "needs more addresses than 127.0.0.1"),
]

FOLDER = ROOT / "docs" / "operations"
PAGES = "\n".join((FOLDER / name).read_text() for name in ("setup.md", "request-paths.md"))
TOOLS = CURRENT.folder
PROGRAMS = {
    "etcd": shlex.quote(str(TOOLS / "etcd")),
    "etcd-pinwheel": f"{shlex.quote(sys.executable)} -m etcd_pinwheel.server_stub",
}
SECONDS = 60
QUOTA = 8 << 20
SMALL = {"ETCD_QUOTA_BACKEND_BYTES": str(QUOTA)}


def block(phrase: str) -> str:
    """Return the only block of commands on the pages that contains a phrase."""
    indented = re.findall(r"(?:^    .*\n(?:\n(?=    ))?)+", PAGES, re.M)
    (found,) = (each for each in indented if phrase in each)
    return re.sub("^    ", "", found, flags=re.M)


class Machines:
    """The machines 10.0.0.1 to 10.0.0.4, with ``etcd`` and ``etcdctl`` in their PATH."""

    def __init__(self, folder: Path, program: str) -> None:
        self._folder = folder
        self._network = f"127.{random.randint(1, 254)}.{random.randint(0, 254)}."
        self._started = ExitStack()
        self._servers: dict[str, subprocess.Popen[bytes]] = {}
        (folder / "etcd").write_text(f'#!/bin/sh\nexec {program} "$@"\n')
        (folder / "etcd").chmod(0o755)
        (folder / "etcdctl").symlink_to(TOOLS / "etcdctl")
        inherited = {name: value for name, value in os.environ.items() if name[:4] != "ETCD"}
        self._variables = {**inherited, "PATH": f"{folder}:{os.environ['PATH']}"}
        # The default timeouts are too short for an election on a busy machine.
        self._variables |= {"ETCDCTL_DIAL_TIMEOUT": "20s", "ETCDCTL_COMMAND_TIMEOUT": "20s"}

    def on(self, machine: str, typed: str) -> str:
        """Return what is on the page with this test's network and folders."""
        for theirs, ours in {
            "10.0.0.": self._network,
            "/var/lib/etcd": f"{self._folder}/{machine}",
            "/etc/etcd.yaml": f"{self._folder}/etcd.yaml",
            "/usr/local/bin/etcd": f"{self._folder}/etcd",
        }.items():
            typed = typed.replace(theirs, ours)
        return typed

    def write(self, name: str, content: str) -> None:
        (self._folder / name).write_text(self.on("a", content))

    def run(self, typed: str) -> str:
        """Run commands on the first machine, and return what they print."""
        done = subprocess.run(
            ["sh", "-ec", self.on("a", typed)],
            env=self._variables,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
            timeout=SECONDS,
            check=False,
        )
        assert done.returncode == 0, done.stdout
        return done.stdout

    def serve(self, typed: dict[str, str], **variables: str) -> None:
        """Start a server on each machine, and wait until all have told systemd that they serve."""
        waiting = [self._start(machine, command, variables) for machine, command in typed.items()]
        for systemd in waiting:
            while b"READY=1" not in systemd.recv(1000):
                pass

    def _start(self, machine: str, typed: str, variables: dict[str, str]) -> socket.socket:
        systemd = self._started.enter_context(socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM))
        systemd.settimeout(SECONDS)
        systemd.bind(f"{self._folder}/{machine}.socket")
        log = self._started.enter_context((self._folder / f"{machine}.log").open("w"))
        command = re.sub(r"^(?=\S*etcd --)", "exec ", self.on(machine, typed), flags=re.M)
        server = subprocess.Popen(
            ["sh", "-ec", command],
            env={**self._variables, "NOTIFY_SOCKET": systemd.getsockname(), **variables},
            stdout=log,
            stderr=log,
        )
        self._servers[machine] = server
        self._started.callback(server.wait)
        self._started.callback(server.kill)
        return systemd

    def kill(self, machine: str) -> None:
        self._servers[machine].kill()
        self._servers[machine].wait()

    def close(self) -> None:
        self._started.close()


@pytest.fixture(params=PROGRAMS)
def machines(request: pytest.FixtureRequest, tmp_path: Path) -> Iterator[Machines]:
    made = Machines(tmp_path, PROGRAMS[request.param])
    yield made
    made.close()


def fill(etcd: Client) -> None:
    while True:
        etcd.put("k", b"v" * 1_000_000)


def test_one_member_and_the_way_out_when_its_store_is_full(machines: Machines) -> None:
    machines.serve({"a": block("--initial-cluster a=http://10.0.0.1:2380 \\")}, **SMALL)
    with Client(machines.on("a", "10.0.0.1:2379")) as etcd:
        with pytest.raises(NoSpace, match="mvcc: database space exceeded"):
            fill(etcd)
        machines.run(block("etcdctl alarm disarm"))
        etcd.put("k", "v")
        assert etcd.maintenance.status().db_size_bytes < QUOTA / 2


def test_three_members_and_a_new_one_for_one_that_died(machines: Machines) -> None:
    typed = block("NAME=a IP=10.0.0.1")
    first, *others = re.findall(r"NAME=\w IP=[\d.]+", typed)
    commands = {each[5]: typed.replace(first, each, 1) for each in (first, *others)}
    assert list(commands) == ["a", "b", "c"]
    # Otherwise a member is refused until the others have been connected for five seconds
    machines.serve(commands, ETCD_STRICT_RECONFIG_CHECK="false")
    told = machines.run(block("etcdctl endpoint health"))
    assert told.count("is healthy") == 3
    assert len(re.findall(r"^[|│] \S+:2379 ", told, re.M)) == 3

    machines.kill("c")
    exchange = block("etcdctl member remove")
    machines.run(exchange)
    machines.serve({"d": block("etcd --name d")})
    endpoints = exchange.splitlines()[0]
    assert "promoted" in machines.run(f"{endpoints}\n{block('etcdctl member promote')}")


def test_a_service(machines: Machines) -> None:
    machines.write("etcd.yaml", block("# /etc/etcd.yaml"))
    unit = block("# /etc/systemd/system/etcd.service")
    (command,) = re.findall(r"^ExecStart=(.+)", unit, re.M)
    assert "Type=notify" in unit
    machines.serve({"a": command})
    told = machines.run("etcdctl --endpoints 10.0.0.1:2379 member list")
    assert machines.on("a", "a, http://10.0.0.1:2380, http://10.0.0.1:2379") in told
