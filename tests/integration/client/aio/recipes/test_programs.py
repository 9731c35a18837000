"""The scripts in examples/recipes, run the way users run them."""

import os
import signal
import subprocess
import sys
import time
import urllib.request
from collections.abc import Callable, Iterator
from typing import Any

import pytest

from etcd_pinwheel import Client
from etcd_pinwheel.server_stub.local import LocalMember
from etcd_pinwheel.server_stub.local.ports import ReservedPorts
from tests.support.examples import EXAMPLES
from tests.support.waiting import eventually

pytestmark = [pytest.mark.process, pytest.mark.release_independent]

PROGRAMS = EXAMPLES / "recipes"
WAIT_SECONDS = 30.0
DRAIN = 1.0
"""The default ``drain`` of a registration, in seconds."""

SAID = {
    "changing_settings.py": "hello\ngood morning\n",
    "cron_job.py": "the report is written here\n",
    "leader.py": "cleaned 3\n",
    "work_queue.py": "made cat.jpg\nmade dog.jpg\n",
    "transfers.py": "alice has 90\ntransfers: 1\n",
}


@pytest.fixture
def start(server: LocalMember) -> Iterator[Callable[..., subprocess.Popen[str]]]:
    """Start a program in the folder of the examples, with the server as its etcd."""
    started: list[subprocess.Popen[str]] = []

    def program(*command: str, **environ: str) -> subprocess.Popen[str]:
        variables = {**os.environ, "ETCD_PINWHEEL_ENDPOINTS": server.endpoint, **environ}
        process = subprocess.Popen(
            [sys.executable, *command],
            cwd=PROGRAMS,
            env=variables,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
        )
        started.append(process)
        return process

    yield program
    for process in started:
        process.kill()
        process.wait()
        assert process.stdout is not None
        process.stdout.close()


@pytest.fixture
def free_port() -> Iterator[int]:
    ports = ReservedPorts(1)
    yield ports.numbers[0]
    ports.release()


@pytest.mark.sampled(cases=1)
@pytest.mark.parametrize("example", SAID)
def test_an_example_prints_its_expected_output(example: str, start: Any) -> None:
    process = start("-W", "error", example)
    assert process.communicate(timeout=WAIT_SECONDS) == (SAID[example], None)
    assert process.returncode == 0


@pytest.mark.slow
def test_the_second_cron_job_does_nothing(start: Any, same_day: None) -> None:
    for expected in ("the report is written here\n", "another machine has done it\n"):
        assert start("cron_job.py").communicate(timeout=WAIT_SECONDS)[0] == expected


@pytest.mark.slow
def test_the_shop_examples_tests_pass(start: Any) -> None:
    output, _ = start("-m", "pytest", "-q", "-p", "no:cacheprovider", "test_shop.py").communicate()
    assert "1 passed" in output


def test_a_web_service_registers_itself(start: Any, direct: Client, free_port: int) -> None:
    """Deregistration precedes shutdown (go-chassis/go-chassis#710, apache/dubbo#2514)."""
    address = f"127.0.0.1:{free_port}"
    with direct.services("greeter") as greeters:
        served = start(
            "-m", "uvicorn", "web_service:app", "--port", str(free_port), ADDRESS=address
        )
        greeters.wait_for(len, timeout=WAIT_SECONDS)
        url = f"http://{greeters.pick().address}/"

        def greeting() -> str:
            with urllib.request.urlopen(url, timeout=5) as answer:
                return answer.read().decode()

        eventually(lambda: _answers(greeting), WAIT_SECONDS)
        signaled_at = time.monotonic()
        served.send_signal(signal.SIGTERM)
        greeters.wait_for(lambda present: not present, timeout=WAIT_SECONDS)
        is_serving = served.poll() is None
        assert is_serving or time.monotonic() - signaled_at >= DRAIN, "callers have time to notice"
        assert served.wait(WAIT_SECONDS) in (0, -signal.SIGTERM)


def _answers(call: Callable[[], str]) -> bool:
    try:
        return call() == "hello"
    except OSError:
        return False


@pytest.mark.slow
def test_workers_of_gunicorn_are_one_instance(start: Any, direct: Client, free_port: int) -> None:
    """benoitc/gunicorn#3074."""
    address = f"127.0.0.1:{free_port}"
    application = "wsgiref.simple_server:demo_app"
    with direct.services("greeter") as greeters:
        served = start("-m", "gunicorn", "--bind", address, application, ADDRESS=address)
        eventually(lambda: direct.count("services/greeter/", prefix=True) == 2, WAIT_SECONDS)
        greeters.sync(timeout=WAIT_SECONDS)
        assert [each.address for each in greeters.instances] == [address]
        served.send_signal(signal.SIGTERM)
        greeters.wait_for(lambda present: not present, timeout=WAIT_SECONDS)
        assert served.wait(WAIT_SECONDS) == 0
        assert direct.count("services/", prefix=True) == 0
