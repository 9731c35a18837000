"""The scheduler in examples/recipes/scheduler, under real web servers."""

import shutil
import signal
from contextlib import ExitStack
from itertools import pairwise

import pytest

from tests.support.effort import scaled
from tests.support.examples import EXAMPLES
from tests.support.frameworks.programs import WAIT_SECONDS, Shell, stop
from tests.support.paths import ROOT
from tests.support.waiting import eventually

pytestmark = [pytest.mark.process, pytest.mark.release_independent]

EXAMPLE = EXAMPLES / "recipes" / "scheduler"
WORKERS = 2
SERVERS = {
    "uvicorn": f"uvicorn app:app --host 127.0.0.1 --port 8000 --workers {WORKERS}",
    "gunicorn": f"gunicorn -b 127.0.0.1:8000 --workers {WORKERS} wsgiref.simple_server:demo_app",
}
# The fence would hide an overlap, so each scheduler and each job also records itself in a file
RECORDING = """
import time


def recorded(function, seconds):
    def note(step):
        with open("steps", "a") as file:
            file.write(f"{time.time()} {os.getpid()} {function.__name__} {step}\\n")

    def wrapper(*args):
        note("begins")
        try:
            time.sleep(seconds)
            function(*args)
        finally:
            note("ends")

    return wrapper


report, run_scheduler = recorded(report, 0.8), recorded(run_scheduler, 0)
"""


@pytest.fixture
def shell(server, tmp_path):
    shutil.copytree(EXAMPLE, tmp_path, dirs_exist_ok=True)
    with (tmp_path / "jobs.py").open("a") as jobs:
        jobs.write(RECORDING)
    return Shell(tmp_path, server.endpoint)


def steps(shell):
    return [line.split() for line in (shell.folder / "steps").read_text().splitlines()]


def assert_no_overlap(shell):
    leader = None
    for _, pid, function, step in steps(shell):
        if (function, step) == ("run_scheduler", "begins"):
            assert leader is None
            leader = pid
        assert pid == leader
        if (function, step) == ("run_scheduler", "ends"):
            leader = None


def wait_for_report(etcd):
    etcd.delete("report")
    eventually(lambda: etcd.get("report"), WAIT_SECONDS)


def wait_for_candidates(etcd, count):
    eventually(lambda: etcd.count("scheduler/", prefix=True) == count, WAIT_SECONDS)


@pytest.mark.slow
@pytest.mark.parametrize("command", SERVERS.values(), ids=SERVERS)
def test_rolling_restarts_hand_the_scheduler_over(shell, direct, command):
    """Each restart stops the older of two servers, which has the leader."""
    with ExitStack() as servers:
        old, _ = servers.enter_context(shell.serve(command))
        wait_for_candidates(direct, WORKERS)
        for _ in range(scaled(1, 20)):
            new, _ = servers.enter_context(shell.serve(command))
            wait_for_candidates(direct, 2 * WORKERS)
            wait_for_report(direct)
            assert stop(old) in (0, -signal.SIGTERM)
            assert direct.count("scheduler/", prefix=True) == WORKERS, "nothing is left to expire"
            old = new
        wait_for_report(direct)
        stop(old)
    assert_no_overlap(shell)
    shell.assert_no_complaints()
    ends = [float(time) for time, _, *step in steps(shell) if step == ["report", "ends"]]
    print(f"longest gap between two reports: {max(b - a for a, b in pairwise(ends)):.2f} s")


@pytest.mark.slow
@pytest.mark.parametrize("command", SERVERS.values(), ids=SERVERS)
def test_the_scheduler_stops_in_an_outage_and_starts_again(shell, server, direct, command):
    with shell.serve(command) as (process, _):
        wait_for_candidates(direct, WORKERS)
        wait_for_report(direct)
        server.kill()
        eventually(lambda: steps(shell)[-1][2:] == ["run_scheduler", "ends"], WAIT_SECONDS)
        server.start()
        wait_for_report(direct.with_options(timeout=WAIT_SECONDS, retry="at_least_once"))
        wait_for_candidates(direct, WORKERS)
        stop(process)
    assert_no_overlap(shell)


@pytest.mark.parametrize("name", ["jobs.py", "app.py", "gunicorn.conf.py"])
def test_the_manual_shows_the_example(name):
    code = (EXAMPLE / name).read_text().split('"""\n\n', 1)[1]
    assert f"# {name}\n{code}```" in (ROOT / "docs" / "recipes" / "leader.md").read_text()
