"""Workers that are shut down while they hold a job."""

import signal
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor

import pytest

from etcd_pinwheel import Interceptor, WaitTimedOut
from etcd_pinwheel.client.aio.recipes.job_claim import MAX_UNCOUNTED_ATTEMPTS
from etcd_pinwheel.client.runtime.flow import Sleep

pytestmark = pytest.mark.process

WAIT_SECONDS = 30.0

BLOCKING_WORKER = """
import signal, sys, time
from etcd_pinwheel import Client

signal.signal(signal.SIGINT, signal.default_int_handler)
with Client(sys.argv[1]) as etcd:
    etcd.close_on_signal()
    with etcd.queue("jobs", max_attempts=1).take(ttl=600):
        print("working", flush=True)
        while True:
            time.sleep(0.05)
"""
ASYNCIO_WORKER = """
import asyncio, signal, sys
from etcd_pinwheel import AsyncClient

async def main():
    async with AsyncClient(sys.argv[1]) as etcd:
        etcd.close_on_signal()
        async with etcd.queue("jobs", max_attempts=1).take(ttl=600):
            print("working", flush=True)
            await asyncio.sleep(600)

signal.signal(signal.SIGINT, signal.default_int_handler)
asyncio.run(main())
"""


def assert_unused(direct):
    with direct.queue("jobs", max_attempts=1).take(ttl=60, timeout=WAIT_SECONDS) as job:
        assert job.attempts == 1
    assert direct.count("jobs.queue/", prefix=True) == 0


@pytest.mark.parametrize("shares_lease", [False, True])
def test_closing_the_client_is_no_attempt(etcd, direct, shares_lease):
    direct.queue("jobs").put("x", dedup_key="k")
    how = {"lease": etcd.lease(600).open()} if shares_lease else {"ttl": 600}
    etcd.queue("jobs", max_attempts=1).take(**how).open()
    etcd.close(timeout=WAIT_SECONDS)
    assert_unused(direct)


class SlowTransactions(Interceptor):
    """Lets a lease revocation overtake a transaction that starts at the same time."""

    def intercept(self, call, proceed):
        if call.rpc.path.endswith("Txn"):
            yield Sleep(0.3)
        return (yield from proceed(call))


def test_closing_returns_the_job_before_it_revokes_the_lease(server, connect, direct):
    direct.queue("jobs").put("x")
    etcd = connect([server.endpoint], interceptors=[SlowTransactions()])
    etcd.queue("jobs", max_attempts=1).take(ttl=600).open()
    with ThreadPoolExecutor(1) as pool:
        waiting_worker = pool.submit(assert_unused, direct)
        etcd.close(timeout=WAIT_SECONDS)
        assert direct.queue("jobs").failed.count() == 0
        waiting_worker.result()


def test_a_job_that_always_closes_its_client_fails_in_the_end(server, connect, direct):
    queue = direct.queue("jobs", max_attempts=1)
    queue.put("x")
    for _ in range(MAX_UNCOUNTED_ATTEMPTS + 1):
        etcd = connect([server.endpoint], timeout=WAIT_SECONDS)
        etcd.queue("jobs", max_attempts=1).take(ttl=600, timeout=WAIT_SECONDS).open()
        etcd.close(timeout=WAIT_SECONDS)
    with pytest.raises(WaitTimedOut):
        queue.take(ttl=600, timeout=0).open()
    assert queue.failed.count() == 1


@pytest.mark.sampled(cases=1)
@pytest.mark.release_independent
@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGTERM], ids=["SIGINT", "SIGTERM"])
@pytest.mark.parametrize("source", [BLOCKING_WORKER, ASYNCIO_WORKER], ids=["blocking", "asyncio"])
def test_a_signal_is_no_attempt(server, direct, source, number):
    direct.queue("jobs").put("x")
    command = [sys.executable, "-c", source, server.endpoint]
    with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.PIPE) as worker:
        try:
            assert worker.stdout.readline() == b"working\n"
            worker.send_signal(number)
            worker.communicate(timeout=WAIT_SECONDS)
        finally:
            worker.kill()
    assert_unused(direct)
