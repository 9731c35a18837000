"""``pinwheel cluster`` as a process, driven through a pipe."""

import json
import os
import signal
import subprocess
import sys

import pytest

from tests.support.real_etcds import ETCD

COMMAND = [sys.executable, "-m", "etcd_pinwheel.cli", "cluster", "-w", "json"]

TAKE_TERMINAL = """
import fcntl, os, sys, termios
fcntl.ioctl(0, termios.TIOCSCTTY, 0)
os.execv(sys.argv[1], sys.argv[1:])
"""
"""A launcher that makes stdin the controlling terminal, so that Ctrl-C reaches the program."""

pytestmark = pytest.mark.process


@pytest.mark.parametrize("server_kind", ["bundled", "etcd"])
def test_a_script_injects_faults(server_kind):
    command = [*COMMAND, *(["--etcd", str(ETCD)] if server_kind == "etcd" else [])]
    lines = "pinwheel put k v\nkill leader\nstart\ncut leader\nheal\nget k\n"
    script = lines.replace("\n", "\r\n").encode("utf-16")  # as PowerShell writes it
    ended = subprocess.run(command, input=script, capture_output=True, timeout=100)
    assert ended.returncode == 0, ended.stderr
    first, put, *others, got = map(json.loads, ended.stdout.splitlines())
    whole, killed, started, cut, healed = (each["members"] for each in (first, *others))
    assert put["header"]["revision"] == 2
    assert got["count"] == 1
    first = leader_of(whole)
    assert {each["name"]: each["state"] for each in killed}[first] == "down"
    second = leader_of(killed)
    assert second != first
    assert [each["state"] for each in started] == ["running"] * 3
    assert "cut off" in {each["state"] for each in cut}
    assert leader_of(cut) != leader_of(started)
    assert [each["state"] for each in healed] == ["running"] * 3
    assert sorted(each["role"] for each in healed) == ["follower", "follower", "leader"]


@pytest.mark.slow
def test_json_output_has_no_notices():
    command = [*COMMAND, "--size", "1"]
    ended = subprocess.run(command, input="learner\n", capture_output=True, text=True, timeout=60)
    assert [len(json.loads(line)["members"]) for line in ended.stdout.splitlines()] == [1, 2]
    assert "Added m2 as a learner." in ended.stderr


def leader_of(members):
    (leader,) = (each["name"] for each in members if each["role"] == "leader")
    return leader


def test_a_failed_command_stops_the_script():
    command = [*COMMAND, "--size", "1"]
    ended = subprocess.run(command, input="kill m7\n", capture_output=True, text=True, timeout=60)
    assert ended.returncode == 1
    assert "kill m7: unknown member 'm7'" in ended.stderr


@pytest.mark.sampled(cases=1)
@pytest.mark.parametrize(
    ("ports", "message"),
    [
        ("2379;2380", "comma-separated"),
        ("2379,2379", "distinct"),
        ("2379,2381", "got 2 for --size=1"),
    ],
)
def test_invalid_ports_are_rejected(ports, message):
    command = [*COMMAND, "--size", "1", "--ports", ports]
    ended = subprocess.run(command, input="", capture_output=True, text=True, timeout=60)
    assert ended.returncode == 128
    assert message in ended.stderr


def test_empty_input_prints_a_hint():
    command = [*COMMAND, "--size", "1"]
    ended = subprocess.run(command, input="", capture_output=True, text=True, timeout=60)
    assert ended.returncode == 0
    assert "echo wait | pinwheel cluster" in ended.stderr


def test_ctrl_c_at_the_prompt(tmp_path):
    """Ctrl-C interrupts a running command. At an idle prompt, it stops the cluster."""
    terminal, end = os.openpty()
    command = [*COMMAND[:-2], "--size", "1"]
    environment = {"TMPDIR": str(tmp_path), "TERM": "dumb"}
    streams = {"stdin": end, "stdout": end, "stderr": end}

    command = [sys.executable, "-c", TAKE_TERMINAL, *command]
    process = subprocess.Popen(command, env=environment, start_new_session=True, **streams)
    os.close(end)
    with process, open(terminal, "r+b", buffering=0) as screen:
        read_until(screen, b"cluster> ")
        screen.write(b"services --watch\n")
        read_until(screen, b"No service")
        screen.write(b"\x03")
        read_until(screen, b"cluster> ")
        screen.write(b"wait\n")
        read_until(screen, b"Press Ctrl-C to stop waiting.")
        screen.write(b"\x03")
        read_until(screen, b"cluster> ")
        screen.write(b"status\n")
        assert b"m1 is the leader." in read_until(screen, b"cluster> ")
        screen.write(b"\x03")
        assert process.wait(20) == -signal.SIGINT
    assert not list(tmp_path.iterdir())


def read_until(screen, text):
    seen = b""
    while text not in seen:
        seen += screen.read(4096)
    return seen


def test_sigterm_stops_the_member_and_deletes_its_data(tmp_path):
    """Supervisors stop a process with SIGTERM."""
    process = subprocess.Popen(
        [*COMMAND, "--size", "1"],
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
        text=True,
        env={"TMPDIR": str(tmp_path)},
    )
    with process:
        assert json.loads(process.stdout.readline())["members"][0]["role"] == "leader"
        assert list(tmp_path.iterdir())
        process.send_signal(signal.SIGTERM)
        assert process.wait(20) == 128 + signal.SIGTERM
    assert not list(tmp_path.iterdir())
