"""However a program ends, no process or directory of its members is left."""

import signal
import subprocess
import sys
from pathlib import Path

import psutil
import pytest

from tests.support.waiting import eventually

pytestmark = pytest.mark.process

WITH = "with LocalCluster({options}) as cluster: tell(cluster); doze()"
FORGOTTEN = "cluster = LocalCluster({options}).start(); tell(cluster)"
PROGRAM = """
import time
from etcd_pinwheel.server_stub.local import LocalCluster

def tell(cluster):
    for member in cluster:
        print(getattr(member, "pid", 0), member.data_dir, flush=True)
    print("started", flush=True)

def doze():
    for _ in range(600):
        time.sleep(0.1)  # in pieces: Python misses a signal that comes just before a sleep

{body}
"""
WAIT_SECONDS = 20.0


def assert_nothing_is_left(started: list[list[str]]) -> None:
    """Wait until the processes and directories that a program told are gone."""

    def leftovers():
        return [
            (pid, directory)
            for pid, directory in started
            if (int(pid) and psutil.pid_exists(int(pid))) or Path(directory).exists()
        ]

    eventually(lambda: not leftovers(), WAIT_SECONDS, message=leftovers)


@pytest.mark.sampled(cases=1)
@pytest.mark.parametrize("options", ["size=2", "size=2, processes=True, partitions=True"])
@pytest.mark.parametrize("body", [WITH, FORGOTTEN], ids=["interrupted", "forgotten"])
def test_closing_leaves_no_process_or_file(body: str, options: str) -> None:
    program = PROGRAM.format(body=body.format(options=options))
    with subprocess.Popen(
        [sys.executable, "-c", program], stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True
    ) as running:
        assert running.stdout is not None
        started = [line.split() for line in iter(running.stdout.readline, "started\n")]
        assert len(started) == 2
        if body is WITH:
            running.send_signal(signal.SIGINT)
        _, errors = running.communicate(timeout=WAIT_SECONDS)
    assert "KeyboardInterrupt" in errors if body is WITH else errors == ""
    for _, directory in started:
        assert not Path(directory).exists()
    assert_nothing_is_left(started)


@pytest.mark.parametrize("killed_by", [signal.SIGTERM, signal.SIGKILL])
def test_a_killed_program_leaves_no_process(killed_by: signal.Signals) -> None:
    program = PROGRAM.format(body=WITH.format(options="size=2, processes=True"))
    with subprocess.Popen(
        [sys.executable, "-c", program], stdout=subprocess.PIPE, text=True
    ) as running:
        assert running.stdout is not None
        started = [line.split() for line in iter(running.stdout.readline, "started\n")]
        running.send_signal(killed_by)
        assert running.wait(WAIT_SECONDS) == -killed_by
    assert len(started) == 2
    assert_nothing_is_left(started)
