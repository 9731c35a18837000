"""Programs for python-etcd3 run after one changed line, and get what they got before."""

import subprocess
import sys
from importlib.util import find_spec
from pathlib import Path

import pytest

from benchmarks.support.third_party_clients import PYTHON_ETCD3, Peer, interpreter
from etcd_pinwheel.server_stub.local import LocalMember
from tests.support.plugins.builds import prebuilt

pytestmark = pytest.mark.process

TOUR = Path(__file__).with_name("tour.py")
PRINTED = TOUR.with_suffix(".txt")
"""The program's output with python-etcd3 0.12.0."""
ORIGINAL = Peer("python-etcd3", "etcd3-tour", (*PYTHON_ETCD3.requirements, "tenacity==6.1.0"))
"""With the tenacity of its time: with later ones, a lock that has to wait raises TypeError."""

SCHEDULER = """
import sys, threading
from datetime import timedelta
from etcd_pinwheel.compat import etcd3; etcd3.install()
from apscheduler.events import EVENT_JOB_EXECUTED
from apscheduler.schedulers.background import BackgroundScheduler

def started(**how):
    scheduler = BackgroundScheduler(timezone="UTC")
    scheduler.add_jobstore("etcd", host="127.0.0.1", port=sys.argv[1])
    scheduler.add_listener(lambda _: done.set(), EVENT_JOB_EXECUTED)
    scheduler.start(**how)
    return scheduler

done = threading.Event()
first = started(paused=True)
first.add_job(print, "interval", hours=1, args=["the stored job runs"], id="report")
first.shutdown()
second = started()
job = second.get_job("report")
job.modify(next_run_time=job.next_run_time - timedelta(hours=1), misfire_grace_time=60)
assert done.wait(30)
job.remove()
print(second.get_jobs())
"""


def printed(python: Path | str, program: str) -> str:
    with LocalMember("--unsafe-no-fsync") as member:
        command = [python, "-c", program, str(member.client_port)]
        run = subprocess.run(command, capture_output=True, text=True, timeout=100)
    assert run.returncode == 0, run.stderr
    return run.stdout


def test_a_program_prints_the_expected_output() -> None:
    program = TOUR.read_text().replace("import etcd3\n", "from etcd_pinwheel.compat import etcd3\n")
    assert printed(sys.executable, program).splitlines() == PRINTED.read_text().splitlines()


@prebuilt
def original_python(_directory):
    return interpreter(ORIGINAL)


def test_python_etcd3_prints_the_expected_output(original_python) -> None:
    assert printed(original_python, TOUR.read_text()) == PRINTED.read_text()


def test_a_library_that_imports_etcd3_runs_unchanged() -> None:
    """APScheduler keeps its jobs in etcd with python-etcd3, which is not installed."""
    assert find_spec("etcd3") is None
    assert printed(sys.executable, SCHEDULER) == "the stored job runs\n[]\n"
