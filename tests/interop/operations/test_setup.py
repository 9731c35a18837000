"""Runs the commands of setup.md, backup.md and request-paths.md verbatim against both servers.

The machines of the pages are addresses that Linux has on its loopback device, so that even the
ports are the same. Only the network and the folders are replaced.
"""

import os
import random
import re
import shlex
import socket
import subprocess
import sys
import time
from collections.abc import Iterator
from contextlib import ExitStack
from pathlib import Path

import pytest

from etcd_pinwheel import Client, Compacted, NoSpace
from tests.support.certificates import sign
from tests.support.paths import ROOT
from tests.support.plugins.skips import not_applicable
from tests.support.real_etcds import CURRENT

pytestmark = [
    pytest.mark.process,
    pytest.mark.real_etcd,
    not_applicable(sys.platform != "linux", "needs more addresses than 127.0.0.1"),
]

FOLDER = ROOT / "docs" / "operations"
NAMES = ("setup.md", "backup.md", "request-paths.md")
PAGES = "\n".join((FOLDER / name).read_text() for name in NAMES)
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
    """The machines 10.0.0.1 to 10.0.0.4, with ``etcd`` and its tools in their PATH."""

    def __init__(self, folder: Path, program: str) -> None:
        self._folder = folder
        self._network = f"127.{random.randint(1, 254)}.{random.randint(0, 254)}."
        self._started = ExitStack()
        self._servers: dict[str, subprocess.Popen[bytes]] = {}
        (folder / "etcd").write_text(f'#!/bin/sh\nexec {program} "$@"\n')
        (folder / "etcd").chmod(0o755)
        for tool in ("etcdctl", "etcdutl"):
            (folder / tool).symlink_to(TOOLS / tool)
        self.restore = "etcdutl snapshot restore" if program == PROGRAMS["etcd"] else "etcd restore"
        inherited = {name: value for name, value in os.environ.items() if name[:4] != "ETCD"}
        self._variables = {**inherited, "PATH": f"{folder}:{os.environ['PATH']}"}
        # The default timeouts are too short for an election on a busy machine.
        self._variables |= {"ETCDCTL_DIAL_TIMEOUT": "20s", "ETCDCTL_COMMAND_TIMEOUT": "20s"}

    def on(self, machine: str, typed: str) -> str:
        """Return what is on the page with this test's network and folders."""
        for theirs, ours in {
            "10.0.0.": self._network,
            "/var/lib/etcd": f"{self._folder}/{machine}",
            "/var/backups/etcd": f"{self._folder}/backups",
            "/etc/etcd.yaml": f"{self._folder}/etcd.yaml",
            "/usr/local/bin/etcd": f"{self._folder}/etcd",
        }.items():
            typed = typed.replace(theirs, ours)
        return typed

    def write(self, name: str, content: str) -> None:
        (self._folder / name).write_text(self.on("a", content))

    def run(self, typed: str, machine: str = "a") -> str:
        """Run commands on a machine, and return what they print."""
        done = subprocess.run(
            ["sh", "-ec", self.on(machine, typed)],
            cwd=self._folder,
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
        (self._folder / f"{machine}.socket").unlink(missing_ok=True)
        systemd.bind(f"{self._folder}/{machine}.socket")
        log = self._started.enter_context((self._folder / f"{machine}.log").open("w"))
        command = re.sub(r"^(?=\S*etcd --)", "exec ", self.on(machine, typed), flags=re.M)
        server = subprocess.Popen(
            ["sh", "-ec", command],
            cwd=self._folder,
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


def test_one_member_recovers_from_a_full_store(machines: Machines) -> None:
    machines.serve({"a": block("--initial-cluster a=http://10.0.0.1:2380 \\")}, **SMALL)
    with Client(machines.on("a", "10.0.0.1:2379")) as etcd:
        with pytest.raises(NoSpace, match="mvcc: database space exceeded"):
            fill(etcd)
        for step in ("etcdctl compact", "=5m etcdctl defrag", "etcdctl alarm disarm"):
            machines.run(block(step))
        etcd.put("k", "v")
        assert etcd.maintenance.status().db_size_bytes < QUOTA / 2


def on_each_machine(typed: str) -> dict[str, str]:
    """Return a block with its first line changed for each of the three machines."""
    first, *others = re.findall(r"NAME=\w IP=[\d.]+", block("etcd --name $NAME"))
    commands = {each[5]: typed.replace(first, each, 1) for each in (first, *others)}
    assert list(commands) == ["a", "b", "c"]
    return commands


def test_three_members_recover_without_defragmenting_the_leader(machines: Machines) -> None:
    machines.serve(on_each_machine(block("etcd --name $NAME")), **SMALL)
    endpoints = [machines.on("a", f"10.0.0.{host}:2379") for host in (1, 2, 3)]
    with Client(endpoints, timeout=SECONDS) as etcd:
        with pytest.raises(NoSpace):
            fill(etcd)
        machines.run(block("etcdctl compact"))
        told = machines.run(block("etcdctl move-leader"))
        machines.run(block("etcdctl alarm disarm"))
        etcd.put("k", "v")
        statuses = {each: etcd.maintenance.status(each) for each in endpoints}
    assert all(each.db_size_bytes < QUOTA / 2 for each in statuses.values())
    steps = re.findall(r"(?:defragmenting etcd member\[|transferred from )([\w.:]+)", told)
    *followers, former_leader_id, last = steps
    assert sorted([*followers, last]) == endpoints
    assert statuses[last].header.member_id == int(former_leader_id, 16)


def test_a_dead_member_of_three_is_replaced(machines: Machines) -> None:
    commands = on_each_machine(block("etcd --name $NAME"))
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


def test_tls(machines: Machines, tmp_path: Path) -> None:
    ca = sign(tmp_path, "ca")
    for name in ("member", "client"):
        signed = sign(tmp_path, name, ca, machines.on("a", "10.0.0.1"))
        signed.key_file.rename(tmp_path / f"{name}-key.pem")
    command = block("etcd --name a").replace("http://", "https://").rstrip()
    machines.serve({"a": f"{command} {block('--peer-cert-file')}"})
    assert "started, a, https://" in machines.run(block("ETCDCTL_CACERT"))


def old_backup(tmp_path: Path, days: float) -> Path:
    path = tmp_path / "backups" / f"etcd-{days}.db"
    path.parent.mkdir(exist_ok=True)
    path.touch()
    os.utime(path, (time.time() - days * 86400,) * 2)
    return path


def test_backup_and_restore(machines: Machines, tmp_path: Path) -> None:
    expired, recent = old_backup(tmp_path, 7.1), old_backup(tmp_path, 6.9)
    machines.serve({"a": block("etcd --name a")})
    with Client(machines.on("a", "10.0.0.1:2379"), timeout=SECONDS) as etcd:
        etcd.put("k", "saved")
        machines.run(block("put backup-marker"))
        machines.run(block("etcdctl snapshot save"))
        lost = etcd.put("k", "lost")
    assert (expired.exists(), recent.exists()) == (False, True)
    (saved,) = set(recent.parent.iterdir()) - {recent}
    assert saved.stat().st_mode & 0o077 == 0

    machines.kill("a")
    (tmp_path / "a").rename(tmp_path / "a.old")
    saved.rename(tmp_path / "backup.db")
    restore = block("--bump-revision").replace("etcdutl snapshot restore", machines.restore)
    for machine, typed in on_each_machine(restore).items():
        machines.run(typed, machine)
    machines.serve(on_each_machine(block("etcd --name $NAME")))
    with Client(machines.on("c", "10.0.0.3:2379"), timeout=SECONDS) as etcd:
        found = etcd.get("k")
        assert found is not None
        assert found.text == "saved"
        with pytest.raises(Compacted):
            etcd.get("k", revision=lost.revision)


def test_a_damaged_backup_replaces_no_older_one(machines: Machines, tmp_path: Path) -> None:
    expired = old_backup(tmp_path, 30)
    machines.serve({"a": block("etcd --name a")})
    machines.run(block("put backup-marker"))
    damage = 'printf damage | dd of="$work/db" bs=1 seek=1000 conv=notrunc'
    script = block("etcdctl snapshot save").replace("etcdutl", f"{damage}\netcdutl")
    with pytest.raises(AssertionError, match="expected sha256"):
        machines.run(script)
    assert list(expired.parent.iterdir()) == [expired]


def test_a_wiped_member_replaces_no_backup(machines: Machines, tmp_path: Path) -> None:
    expired = old_backup(tmp_path, 30)
    machines.serve({"a": block("etcd --name a")})
    with pytest.raises(AssertionError, match="cannot read backup-marker\n"):
        machines.run(block("etcdctl snapshot save"))
    assert list(expired.parent.iterdir()) == [expired]


def test_quorum_recovery(machines: Machines) -> None:
    commands = on_each_machine(block("etcd --name $NAME"))
    etcdctl = "etcdctl --endpoints 10.0.0.1:2379"
    machines.serve(commands)
    # The second write makes the survivor persist that the first is committed.
    machines.run(f"{etcdctl} put k kept; {etcdctl} put later v")
    machines.kill("b")
    machines.kill("c")
    machines.run(f"{etcdctl} endpoint status")
    for flag in ("--force-new-cluster", ""):
        machines.kill("a")
        machines.serve({"a": f"{commands['a'].rstrip()} {flag}"})
        assert "kept" in machines.run(f"{etcdctl} put later v; {etcdctl} get k")
        assert machines.run(f"{etcdctl} member list").count("started") == 1
