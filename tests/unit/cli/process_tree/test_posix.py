"""A supervised command starts like a plain child process, and only its descendants are signaled."""

import os
import signal
import subprocess
import sys

import pytest

from etcd_pinwheel.cli.process_tree import descendants
from etcd_pinwheel.cli.process_tree.posix import PolledTree
from etcd_pinwheel.cli.process_tree.run import start_tree
from tests.support.plugins.skips import not_applicable

PYTHON = (sys.executable, "-I", "-S", "-c")
needs_procfs = not_applicable(not descendants.has_procfs(), "this system has no /proc")


def run_in_tree(command, environment):
    tree = start_tree(command, environment, None, 1)
    try:
        return tree.wait()
    finally:
        tree.detach()


@pytest.fixture
def idle():
    with subprocess.Popen([*PYTHON, "input()"], stdin=subprocess.PIPE) as process:
        yield process
        process.kill()


@needs_procfs
def test_the_command_inherits_the_same_state(capfdbinary):
    # Python would hide its own inherited state, so a shell reads it.
    script = """
    while read -r line; do case $line in Sig[BI]*|Umask*|NSpgid*|NSsid*) echo $line; esac
    done < /proc/$$/status; export -p; cd /proc/$$/fd; echo * "$0"
    """
    command = ["/bin/sh", "-c", script, "\udcff"]
    environment = {"LANG": "C", "BYTES": "\udcfe"}  # Python adds LC_CTYPE in this locale
    mask = signal.pthread_sigmask(signal.SIG_BLOCK, {signal.SIGUSR1, signal.SIGQUIT})
    on_hangup = signal.signal(signal.SIGHUP, signal.SIG_IGN)
    try:
        subprocess.run(command, env=environment, check=True)
        expected = capfdbinary.readouterr()
        assert run_in_tree(command, environment) == 0
    finally:
        signal.signal(signal.SIGHUP, on_hangup)
        signal.pthread_sigmask(signal.SIG_SETMASK, mask)
    assert b"SigBlk: 0000000000000204" in expected.out
    assert capfdbinary.readouterr() == expected


@pytest.mark.parametrize("program", ["missing", "./missing", "plain", "no-shebang", "/", ""])
def test_a_command_that_cannot_start_raises_the_same_error(program, tmp_path):
    (tmp_path / "plain").touch()
    (tmp_path / "no-shebang").touch(0o700)
    environment = {"PATH": str(tmp_path)}
    with pytest.raises(OSError, match="Errno") as expected:
        subprocess.Popen([program], env=environment)
    with pytest.raises(type(expected.value)) as raised:
        run_in_tree([program], environment)
    assert str(raised.value) == str(expected.value)


def test_death_by_a_signal_is_reported():
    assert run_in_tree([*PYTHON, "import os; os.kill(os.getpid(), 9)"], os.environ) == -9


@needs_procfs
def test_a_reused_process_id_is_not_signaled(idle):
    descendants.Process(idle.pid, os.getpid(), os.getpgrp(), started=b"0").send(signal.SIGKILL)
    idle.communicate(b"\n")
    assert idle.returncode == 0


def test_the_command_is_terminated_if_processes_cannot_be_listed(idle, monkeypatch):
    monkeypatch.setattr(descendants, "_list_processes", list)
    tree = PolledTree(idle)
    tree.terminate_command()
    assert tree.wait() == -signal.SIGTERM
    assert tree.is_gone()


@needs_procfs
def test_a_process_of_another_user_is_waited_for(idle, monkeypatch):
    def deny(*_):
        raise PermissionError

    tree = PolledTree(idle)
    with monkeypatch.context() as patch:
        patch.setattr(os, "kill", deny)
        patch.setattr(signal, "pidfd_send_signal", deny, raising=False)
        tree.terminate(tree.members())
        tree.kill()
    assert not tree.is_gone()
    idle.communicate(b"\n")
    assert tree.is_gone()
