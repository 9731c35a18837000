"""Pausing, stopping and killing server processes, on every operating system."""

import subprocess
import sys
from contextlib import suppress
from pathlib import Path

import psutil
import pytest

from etcd_pinwheel import Client
from etcd_pinwheel.server_stub.local import CallFailed
from etcd_pinwheel.testing import LocalCluster, LocalMember, LocalMemberError
from tests.support.waiting import eventually

PARENT = """
import os, signal, sys
from etcd_pinwheel.testing import LocalMember
with LocalMember() as member:
    member.pause()
    print(os.getpid(), member.data_dir, flush=True)
    if input() == "stop":
        sys.exit(member.stop())
    signal.raise_signal(signal.SIGINT)
"""
INTERRUPTED_SERVER = """
import logging, signal, sys
from etcd_pinwheel.server_stub.__main__ import main
def interrupt_when_ready(record):
    if record.msg == "ready to serve client requests":
        signal.raise_signal(signal.SIGINT)
    return True
logging.getLogger("etcd_pinwheel.server_stub.process").addFilter(interrupt_when_ready)
sys.exit(main())
"""


def is_running(process):
    with suppress(psutil.NoSuchProcess):
        return process.is_running() and process.status() != psutil.STATUS_ZOMBIE
    return False


def test_pause_crash_recovery_and_graceful_stop(tmp_path):
    log = tmp_path / "log"
    flags = ("--backend-batch-interval=1h", "--log-format=console", f"--log-outputs=stderr,{log}")
    value = b"\r\n\n\x1a"  # text mode would change these bytes in the WAL
    with LocalMember(*flags, data_dir=tmp_path / "数据 dir") as member:
        member.pause()
        member.pause()
        with pytest.raises(CallFailed):
            member.status(0.3)
        member.resume()
        with Client(member.endpoint, timeout=30) as etcd:
            etcd.put("key", value)
        with (
            pytest.raises(LocalMemberError, match="another process is using it"),
            LocalCluster(f"--data-dir={member.data_dir / 'data'}", size=1),
        ):
            pass
        member.kill()
        member.start()
        with Client(member.endpoint, timeout=30) as etcd:
            assert etcd.get("key").value == value
        assert member.stop() == 0
        for text in (member.output, log.read_text("utf-8")):
            assert "closed etcd server" in text
            assert "数据 dir" in text


def test_ctrl_c_stops_the_server_gracefully(tmp_path):
    member = LocalMember(data_dir=tmp_path)
    command = [sys.executable, "-c", INTERRUPTED_SERVER, *member.command_line()]
    done = subprocess.run(command, capture_output=True, timeout=100)
    assert done.returncode == 0, done.stderr
    assert b"closed etcd server" in done.stderr


@pytest.mark.parametrize("ending", ["stop", "interrupt", "kill"])
def test_a_parent_leaves_no_process_or_directory_behind(ending):
    with subprocess.Popen(
        [sys.executable, "-Xutf8", "-c", PARENT],
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
        stderr=subprocess.PIPE,
        encoding="utf-8",
        creationflags=getattr(subprocess, "DETACHED_PROCESS", 0),  # no console to share
    ) as parent:
        pid, _, directory = parent.stdout.readline().strip().partition(" ")
        assert pid, parent.stderr.read()
        interpreter = psutil.Process(int(pid))
        descendants = interpreter.children(recursive=True)
        assert len(descendants) >= 2  # the member and its watchdog
        if ending == "kill":
            interpreter.kill()
        _, errors = parent.communicate(None if ending == "kill" else ending)
    assert (parent.returncode == 0) == (ending == "stop"), errors
    eventually(lambda: not any(map(is_running, descendants)))
    assert not Path(directory).exists()
