"""Administrative commands: ``pinwheel`` prints the same as each release of etcdctl."""

import re
import subprocess
from pathlib import Path

import pytest

from etcd_pinwheel.protos import etcdserverpb as pb
from etcd_pinwheel.protos import rpcs
from tests.support.lockstep.command_line import RELEASE, Programs, run_pinwheel
from tests.support.lockstep.etcdctl import Background, run_one, snapshot_to
from tests.support.lockstep.pair import Pair
from tests.support.lockstep.remote import Remote
from tests.support.real_etcds import ETCDCTL, ETCDUTL, release

DURATION = re.compile(r"\b[\d.]+[µmn]?s\b")


@pytest.fixture
def programs(etcds: Pair) -> Programs:
    return Programs(etcds)


FORMATS = ("simple", "table", "json", "fields", "protobuf")
READS = ("endpoint status", "endpoint hashkv", "endpoint health", "member list", "alarm list")


@pytest.mark.sampled(cases=1)
@pytest.mark.parametrize("flags", [(), ("--hex",)], ids=["", "hex"])
@pytest.mark.parametrize("minor", ["3.7", "3.6", "3.5"])
def test_output_of_each_release(programs: Programs, minor: str, flags: tuple[str, ...]) -> None:
    """``--output-version`` reproduces the output that scripts for older releases parse."""
    etcdctl = ETCDCTL if minor == RELEASE else release(minor).etcdctl
    for form in FORMATS:
        for line in READS:
            if (minor, form) == ("3.5", "json") and line.startswith("endpoint"):
                continue  # it includes every field that the server sends
            words = (*line.split(), "-w", form, *flags)
            programs.on_one(*words, release=minor, binary=str(etcdctl))


def test_endpoints_of_the_cluster(etcds: Pair) -> None:
    """The flag may be before the subcommand, and the members advertise another address."""
    # The timeout also applies to listing the members, which must succeed.
    words = ("endpoint", "--cluster", "health", "--command-timeout=4s")
    for ended in (run_one(etcds.etcd, *words), run_pinwheel(etcds.etcd, *words)):
        assert ended.returncode == 1
        assert "http://127.0.0.1:1 is unhealthy: failed to commit proposal" in ended.stderr


def test_alarms(programs: Programs) -> None:
    raised = pb.AlarmRequest(action=pb.AlarmRequest.ACTIVATE, memberID=7, alarm=pb.CORRUPT)
    for form in ("simple", "fields"):
        for side in programs.pair.sides:
            side.call(rpcs.MAINTENANCE_ALARM, raised)
        programs("alarm", "list", "-w", form)
        programs("alarm", "list", "-w", form, "--hex")
        programs.on_one("endpoint", "status", "-w", form)
        programs.on_one("endpoint", "status", "-w", "table")
        programs("endpoint", "health")
        assert "7" in programs("alarm", "disarm", "-w", "json")
        programs("alarm", "disarm", "-w", "json")
    programs("alarm", "list", "x")
    programs("alarm", "disarm", "x")


@pytest.mark.slow
def test_snapshots(pair: Pair, tmp_path: Path) -> None:
    """Both programs report the same status for any snapshot, whichever program saved it."""
    for side in pair.sides:
        for value in (b"1", b"2"):
            side.call(rpcs.KV_PUT, pb.PutRequest(key=b"a", value=value))
        saved = snapshot_to(side, tmp_path)
        bundled = run_pinwheel(side, "snapshot", "save", str(tmp_path / "ours"))
        assert bundled.stdout.startswith(f"Snapshot saved at {tmp_path / 'ours'}\n")
        for form in FORMATS:
            same_as_etcdutl(side, "status", str(saved), "-w", form)
        same_as_etcdutl(side, "status", str(tmp_path / "ours"))
    same_as_etcdutl(pair.etcd, "status")
    same_as_etcdutl(pair.etcd, "status", str(tmp_path / "nothing"))


def same_as_etcdutl(side: Remote, *words: str) -> None:
    """Run an offline command with both programs."""
    theirs = subprocess.run(
        [ETCDUTL, "snapshot", *words], capture_output=True, text=True, check=False
    )
    bundled = run_pinwheel(side, "snapshot", *words)
    assert (bundled.returncode, bundled.stdout) == (theirs.returncode, theirs.stdout), words


NUMBER = re.compile(r"-?[\d.]+")


@pytest.mark.timeout(180)
@pytest.mark.slow
def test_check_datascale(etcds: Pair) -> None:
    """The measured numbers differ, and etcdctl draws its progress bar on stdout."""
    words = ("check", "datascale", "--auto-compact", "--auto-defrag")
    etcdctl = Background(etcds.etcd, *words)
    try:
        assert etcdctl.wait(150) == 0
        theirs = etcdctl.until(lambda lines: lines[-1].startswith("PASS"))
    finally:
        etcdctl.stop()
    bundled = run_pinwheel(etcds.bundled, *words).stdout.splitlines()
    theirs = [line.rpartition("p/s")[2] for line in theirs]
    assert [NUMBER.sub("N", line) for line in bundled] == [NUMBER.sub("N", line) for line in theirs]
