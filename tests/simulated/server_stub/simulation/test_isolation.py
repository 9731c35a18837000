"""A run depends only on its seed, and affects nothing outside it."""

import asyncio
import os
import random
import shlex
import subprocess
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from functools import partial

import pytest

from etcd_pinwheel import AsyncClient, Client, WaitTimedOut
from etcd_pinwheel.testing import simulate
from tests.support import determinism, threaded_determinism

pytestmark = pytest.mark.usefixtures("default_transport")


@pytest.mark.slow
@pytest.mark.timeout(1200)
@pytest.mark.parametrize("count", [2, pytest.param(200, marks=pytest.mark.slow)])
@pytest.mark.parametrize("program", [determinism, threaded_determinism], ids=["tasks", "threads"])
def test_seeds_give_identical_traces_in_two_processes_without_sockets(program, count):
    command, seeds = ["-m", program.__name__], range(count)
    first, second = determinism.in_two_processes([*command, *seeds], [*command, *reversed(seeds)])
    assert first == second
    assert len({line.split()[0] for line in first}) == count


@pytest.mark.sampled(cases=1)
@pytest.mark.parametrize("program", [determinism, threaded_determinism], ids=["tasks", "threads"])
def test_simulations_on_two_threads_do_not_affect_each_other(program):
    run = partial(simulate, program.scenario, seed=1, size=1, faults=True)
    with ThreadPoolExecutor(2) as threads:
        first, second = threads.submit(run), threads.submit(run)
        assert first.result() == second.result()


def test_real_clients_on_other_threads_keep_real_time_and_sockets(etcd_member):
    async def read_for_real():
        async with AsyncClient(etcd_member.endpoint) as etcd:
            return (await etcd.get("where")).text

    def use_real_clients():
        with Client(etcd_member.endpoint) as etcd, etcd.watch("silent") as watch:
            etcd.put("where", "real")
            with pytest.raises(WaitTimedOut):  # virtual time stands still meanwhile
                watch.next_event(timeout=0.01)
        return asyncio.run(read_for_real())

    def standard_library():
        return time.monotonic, time.time, random.Random, random.getstate(), os.fsync

    async def scenario(cluster):
        async with AsyncClient(cluster.endpoints) as etcd:
            await etcd.put("where", "simulated")
            assert standard_library() == before
            with ThreadPoolExecutor(1) as threads:
                return threads.submit(use_real_clients).result(), (await etcd.get("where")).text

    before = standard_library()
    assert simulate(scenario, seed=0, size=1) == ("real", "simulated")


def test_the_replay_command_repeats_a_failure_with_a_random_seed(tmp_path, monkeypatch):
    monkeypatch.delenv("PYTEST_CURRENT_TEST")
    script = tmp_path / "it's a $test.py"
    script.write_text(
        "from etcd_pinwheel.testing import simulate\n"
        "async def scenario(cluster): raise ValueError(cluster.random.random())\n"
        "simulate(scenario, size=1)\n"
    )
    run = partial(subprocess.run, shell=True, capture_output=True, text=True)
    first = run(shlex.join([sys.executable, str(script)])).stderr
    assert run(first.partition("Replay: ")[2].splitlines()[0]).stderr == first


def test_a_missing_server_extra_is_reported_when_the_cluster_starts():
    program = (
        "import sys\n"
        "sys.modules.update(dict.fromkeys(['lmdb', 'h11', 'google_crc32c', 'ruamel', 'bcrypt']))\n"
        "from etcd_pinwheel.testing import *\n"
        "simulate(lambda cluster: cluster.start())\n"
    )
    done = subprocess.run([sys.executable, "-c", program], capture_output=True, text=True)
    assert "install the server's dependencies" in done.stderr
