"""``pinwheel lock`` stops the processes that its command starts, on every operating system."""

import sys

import psutil
import pytest

from tests.support.plugins.skips import not_applicable
from tests.support.terminal_programs import PINWHEEL, PYTHON, WINDOWS, foreground, is_running
from tests.support.waiting import eventually

pytestmark = pytest.mark.timeout(300)
finds_every_orphan = not_applicable(
    not WINDOWS and sys.platform != "linux", "this needs a supervisor or a job object"
)

CHILD = """
import os, pathlib, signal, time
signal.signal(signal.SIGINT, signal.SIG_IGN)
pathlib.Path("child.pid").write_text(str(os.getpid()))
time.sleep(200)
"""
PARENT = f"""
import os, signal, subprocess, sys, time
signal.signal(signal.SIGINT, lambda *_: os._exit(5))
subprocess.Popen([sys.executable, "-c", {CHILD!r}])
while not os.path.exists("exit"):
    time.sleep(0.05)
os._exit(int(open("exit").read()))
"""


@pytest.fixture
def locked(tmp_path, etcd_member):
    """Run a command with a child under a lock, and yield ``pinwheel`` and that child."""
    lock = (PINWHEEL, "--endpoints", etcd_member.endpoint, "--command-timeout=60s", "lock", "held")
    with foreground(tmp_path, *lock, "--", *PYTHON, PARENT) as program:
        noted = tmp_path / "child.pid"
        program.wait_until(lambda: noted.exists() and noted.read_text())
        child = psutil.Process(int(noted.read_text()))
        program.tree.add(child)
        yield program, child


def exit_with(code, directory):
    (directory / "code").write_text(str(code))
    (directory / "code").rename(directory / "exit")


def test_a_lost_lock_stops_the_child(locked, etcd_client):
    program, child = locked
    etcd_client.delete("held/", prefix=True)
    assert program.process.wait(100) == (1 if WINDOWS else 143)
    assert not is_running(child)


def test_ctrl_c_stops_a_child_that_ignores_it(locked, etcd_client):
    program, _ = locked
    assert program.press_ctrl_c() == 5
    assert not etcd_client.get_prefix("held/")


@finds_every_orphan
@pytest.mark.parametrize("code", [0, 3])
def test_a_command_that_exits_leaves_its_child_running(locked, etcd_client, tmp_path, code):
    program, child = locked
    exit_with(code, tmp_path)
    assert program.process.wait(100) == code
    assert not etcd_client.get_prefix("held/")
    assert is_running(child)


@finds_every_orphan
def test_the_child_ends_if_pinwheel_is_killed(locked):
    program, child = locked
    launcher = psutil.Process(program.process.pid)
    # On Windows, two launchers precede the Python that runs pinwheel.
    family = [launcher, *launcher.children(recursive=True)]
    [each for each in family if "held" in each.cmdline()][-1].kill()
    eventually(lambda: not is_running(child))
