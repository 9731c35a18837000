"""Ctrl-C stops each kind of program, and leaves no process or temporary file behind."""

import sys
from functools import partial
from urllib.request import HTTPCookieProcessor, ProxyHandler, build_opener

import pytest

from tests.support.paths import ROOT
from tests.support.terminal_programs import PINWHEEL, PYTHON, WINDOWS, foreground, run

pytestmark = pytest.mark.timeout(300)

INTERRUPTED = 130
BLOCKING = """
import sys
from etcd_pinwheel import Client

try:
    with Client(sys.argv[1], timeout=60) as etcd, etcd.lock("held"), etcd.watch("idle") as watch:
        print("waiting")
        next(iter(watch))
except KeyboardInterrupt:
    sys.exit(130)
"""
ASYNCIO = """
import asyncio, sys
from etcd_pinwheel import AsyncClient

async def main():
    async with AsyncClient(sys.argv[1], timeout=60) as etcd, etcd.lock("held"):
        async with etcd.watch("idle") as watch:
            print("waiting")
            await anext(aiter(watch))

try:
    asyncio.run(main())
except KeyboardInterrupt:
    sys.exit(130)
"""
DEFERRED = """
import signal, sys, time
from etcd_pinwheel.client.process.interrupts import shielded

try:
    shielded(signal.raise_signal)(signal.SIGINT)
    for _ in range(600):
        time.sleep(0.1)
except KeyboardInterrupt:
    sys.exit(130)
"""
CHILD = """
import os, signal, time
signal.signal(signal.SIGINT, {})
print("child started")
for _ in range(3000):
    time.sleep(0.1)
"""
# Windows exits with STATUS_CONTROL_C_EXIT by default, but Wine exits with 0.
DEFAULT_ACTION = "lambda *_: os._exit(0xC000013A - 2**32)" if WINDOWS else "signal.SIG_DFL"


@pytest.fixture
def start(tmp_path):
    yield partial(foreground, tmp_path)
    assert list((tmp_path / "temp").iterdir()) == []


@pytest.fixture
def pinwheel(start, etcd_member):
    return partial(start, PINWHEEL, "--endpoints", etcd_member.endpoint, "--command-timeout=60s")


@pytest.mark.parametrize("script", [BLOCKING, ASYNCIO], ids=["blocking", "asyncio"])
def test_an_idle_client_releases_its_lock(start, script, etcd_member, etcd_client):
    with start(*PYTHON, script, etcd_member.endpoint) as program:
        program.wait_for("waiting")
        assert program.press_ctrl_c() == INTERRUPTED
    assert not etcd_client.range("held", prefix=True).kvs


def test_a_deferred_interrupt_is_delivered():
    run(*PYTHON, DEFERRED, exit_code=INTERRUPTED)


def test_lock_is_released(pinwheel, etcd_client):
    with pinwheel("lock", "held") as program:
        program.wait_for("held/")
        assert program.press_ctrl_c() == 0
    assert not etcd_client.range("held", prefix=True).kvs


def test_lock_ends_with_its_command(pinwheel, etcd_client):
    with pinwheel("lock", "held", "--", *PYTHON, CHILD.format(DEFAULT_ACTION)) as program:
        program.wait_for("child started")
        assert program.press_ctrl_c() == INTERRUPTED
    assert not etcd_client.range("held", prefix=True).kvs


def test_watch_kills_a_command_that_ignores_the_interrupt(pinwheel, etcd_client):
    etcd_client.put("key", "value")
    with pinwheel(
        "watch", "--rev=1", "key", "--", *PYTHON, CHILD.format("signal.SIG_IGN")
    ) as program:
        program.wait_for("child started")
        assert program.press_ctrl_c() == INTERRUPTED


def test_failover_prints_its_results(pinwheel, etcd_client):
    with pinwheel("failover", "--for=5m", "--writes") as program:
        program.wait_until(lambda: etcd_client.range("", prefix=True).kvs)
        assert program.press_ctrl_c() == 0
        assert "health_aware" in program.output


def test_the_console(pinwheel, tmp_path, monkeypatch):
    for name in ("XDG_STATE_HOME", "LOCALAPPDATA"):
        monkeypatch.setenv(name, str(tmp_path))
    with pinwheel("console", "--no-browser", "--port=0") as program:
        program.wait_for("Press Ctrl-C")
        with build_opener(ProxyHandler({}), HTTPCookieProcessor()).open(
            program.output.split()[0]
        ) as page:
            assert b"pinwheel console" in page.read()
        assert program.press_ctrl_c() == INTERRUPTED


def test_the_playground_with_a_paused_member(start):
    with start(PINWHEEL, "cluster", stdin=b"pause follower\nhelp\nwait\n") as program:
        program.wait_for("Other pinwheel commands")
        assert program.press_ctrl_c() == INTERRUPTED


def test_the_benchmark(start, tmp_path):
    with start(PINWHEEL, "bench", "failover", "--balancer=round_robin") as program:
        program.wait_until(lambda: any(tmp_path.glob("temp/failover-*/*/stderr")))
        assert program.press_ctrl_c() == INTERRUPTED
        assert "Interrupted." in program.output


def test_ctrl_c_stops_the_demo(start):
    with start(sys.executable, ROOT / "examples" / "demo") as program:
        program.wait_for("is killed")
        assert program.press_ctrl_c() == INTERRUPTED
