"""Long-running commands as subprocesses: signals, closed pipes and cleanup."""

import os
import signal
import socket
import subprocess
import sys
from contextlib import contextmanager, suppress
from pathlib import Path

import pytest

from etcd_pinwheel import Client

pytestmark = pytest.mark.process


@pytest.fixture
def start(etcd_member, tmp_path):
    """Return a function that starts the program under the name ``etcdctl``."""
    link = tmp_path / "etcdctl"
    link.symlink_to(Path(sys.executable).with_name("pinwheel"))

    @contextmanager
    def started(*words, **streams):
        command = [link, "--endpoints", etcd_member.endpoint, *words]
        streams = {"stdout": subprocess.PIPE, "stderr": subprocess.PIPE, **streams}
        with subprocess.Popen(command, text=True, **streams) as process:
            try:
                yield process
            finally:
                process.kill()

    return started


@pytest.fixture
def etcd(etcd_member):
    with Client(etcd_member.endpoint) as client:
        yield client


@pytest.mark.sampled(cases=1)
@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGTERM], ids=["SIGINT", "SIGTERM"])
def test_a_lock_is_released(start, etcd, number):
    with start("lock", "door") as holder:
        assert holder.stdout.readline().startswith("door/")
        with start("lock", "door") as waiting:
            with etcd.watch("door/", prefix=True, start_revision=1) as queue:
                assert [next(queue).is_create, next(queue).is_create] == [True, True]
            waiting.send_signal(number)
            codes = {signal.SIGINT: -signal.SIGINT, signal.SIGTERM: 128 + signal.SIGTERM}
            assert waiting.wait(30) == codes[number]  # it never held the lock
        holder.send_signal(number)
        assert holder.wait(30) == 0
        assert not holder.stderr.read().strip()
    assert not etcd.get_prefix("door/")
    assert not etcd.leases.list()


def test_ctrl_c_stops_the_calling_shell_loop(etcd, etcd_member):
    """bash continues a loop after Ctrl-C unless the child dies of the signal."""
    script = "while :; do pinwheel watch --rev=1 round; echo again; done"
    path = f"{Path(sys.executable).parent}:{os.environ['PATH']}"
    variables = {**os.environ, "PATH": path, "ETCDCTL_ENDPOINTS": etcd_member.endpoint}
    streams = {"stdout": subprocess.PIPE, "stderr": subprocess.DEVNULL, "text": True}
    etcd.put("round", "1")
    with subprocess.Popen(
        ["bash", "-c", script], env=variables, start_new_session=True, **streams
    ) as shell:
        try:
            assert [shell.stdout.readline() for _ in range(3)] == ["PUT\n", "round\n", "1\n"]
            os.killpg(shell.pid, signal.SIGINT)  # as a terminal does
            assert shell.wait(30) == -signal.SIGINT
            assert not shell.stdout.read()
        finally:
            with suppress(ProcessLookupError):
                os.killpg(shell.pid, signal.SIGKILL)


@pytest.mark.sampled(cases=1)
@pytest.mark.parametrize("words", [("endpoint", "status"), ("doctor",)], ids=" ".join)
def test_ctrl_c_does_not_wait_for_a_member_that_hangs(start, words):
    with socket.create_server(("127.0.0.1", 0)) as silent:
        address = f"127.0.0.1:{silent.getsockname()[1]}"
        patient = ("--dial-timeout=60s", "--command-timeout=60s")
        with start(*words, "--endpoints", address, *patient) as asking:
            connection, _ = silent.accept()
            with connection:
                assert connection.recv(1)
                asking.send_signal(signal.SIGINT)
                assert asking.wait(20) == -signal.SIGINT


def test_lock_forwards_sigterm_to_its_command(start, etcd):
    script = "trap 'exit 3' TERM; echo $ETCD_LOCK_KEY; while :; do sleep 0.05; done"
    with start("lock", "door", "--", "sh", "-c", script) as holder:
        assert holder.stdout.readline().strip() == etcd.get_prefix("door/")[0].key.decode()
        holder.terminate()
        assert holder.wait(30) == 3
    assert not etcd.get_prefix("door/")


def test_a_command_stops_when_its_lock_is_lost(start, etcd):
    with start("lock", "door", "--", "sh", "-c", "echo; exec sleep 60") as holder:
        holder.stdout.readline()
        (lease,) = etcd.leases.list()
        etcd.leases.revoke(lease)
        assert holder.wait(30) == 128 + signal.SIGTERM
        assert "The lock was lost" in holder.stderr.read()


def test_a_lost_leadership_is_an_error(start, etcd):
    with start("elect", "chair", "me") as leader:
        key = leader.stdout.readline().strip()
        assert leader.stdout.readline() == "me\n"
        etcd.delete(key)
        assert leader.wait(30) == 1
        assert leader.stderr.read() == f"Error: {key} was lost: deleted\n"


def test_an_election(start):
    with start("elect", "--listen", "chair") as observer, start("elect", "chair", "me") as leader:
        key, value = (leader.stdout.readline() for _ in range(2))
        assert (observer.stdout.readline(), observer.stdout.readline()) == (key, value)
        for each in (leader, observer):
            each.send_signal(signal.SIGINT)
            assert each.wait(30) == 0


def test_a_failed_interactive_watch_exits_while_the_input_is_open(start, etcd):
    etcd.put("a", "1")
    with start("watch", "--interactive", stdin=subprocess.PIPE) as watches:
        watches.stdin.write("watch a --rev=1 -- false\n")
        watches.stdin.flush()
        assert watches.wait(30) == 1
        assert watches.stderr.read() == "Error: false exited with code 1\n"


def test_interactive_watch(start, etcd):
    etcd.put("a", "1")
    with start("watch", "--interactive", stdin=subprocess.PIPE) as watches:
        watches.stdin.write("open a\nwatch a --nonsense\nwatch 'a' --rev=1\n")
        watches.stdin.flush()
        assert [watches.stdout.readline() for _ in range(3)] == ["PUT\n", "a\n", "1\n"]
        watches.stdin.write("progress\n")
        watches.stdin.flush()
        assert watches.stdout.readline().startswith("progress notify: ")
        watches.stdin.close()
        assert watches.wait(30) == 3
        invalid = [line for line in watches.stderr if line.startswith("Invalid command")]
        assert len(invalid) == 2


def test_a_closed_pipe_is_not_an_error(start, etcd):
    for number in range(3):
        etcd.put(f"k{number}", "x" * 100_000)
    with start("get", "--prefix", "k") as reading:
        assert reading.stdout.readline() == "k0\n"
        reading.stdout.close()
        assert reading.wait(30) == 0
        assert not reading.stderr.read()


def test_debug_logs_client_events(start, etcd):
    with start("--debug", "get", "a") as reading:
        _, logged = reading.communicate(timeout=30)
    assert "endpoint_connected" in logged
    assert "hpack" not in logged


def test_a_signal_just_before_a_blocking_call_is_handled():
    """A signal sent to another thread simulates the race: it does not interrupt the main thread."""
    program = """
import os, signal, threading
from etcd_pinwheel.cli.signals import signal_wakeups, terminable

reader, _ = os.pipe()
late = lambda: signal.pthread_kill(threading.get_ident(), signal.SIGTERM)
with signal_wakeups(), terminable():
    threading.Timer(0.1, late).start()
    os.read(reader, 1)
"""
    ended = subprocess.run([sys.executable, "-c", program], stderr=subprocess.PIPE, timeout=60)
    assert b"Terminated" in ended.stderr
