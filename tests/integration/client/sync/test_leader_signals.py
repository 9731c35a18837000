"""``close_on_signal`` hands leadership over after the function's cleanup, without an expiry."""

import signal
import subprocess
import sys

import pytest

pytestmark = [pytest.mark.process, pytest.mark.release_independent]

BLOCKING = """
import sys
from etcd_pinwheel import Client

def work(leadership):
    try:
        print("leading", flush=True)
        leadership.lost.wait()
    finally:
        print("cleaning", flush=True)
        input()

with Client(sys.argv[1]) as etcd:
    etcd.close_on_signal(drain=0, timeout=60)
    {}
"""
ASYNC = """
import asyncio, sys
from etcd_pinwheel import AsyncClient

async def work(leadership):
    try:
        print("leading", flush=True)
        await asyncio.Event().wait()
    finally:
        print("cleaning", flush=True)
        await asyncio.to_thread(input)

async def main():
    async with AsyncClient(sys.argv[1]) as etcd:
        etcd.close_on_signal(drain=0, timeout=60)
        await {}
        await asyncio.Event().wait()

asyncio.run(main())
"""
LEAD = "etcd.election('job.once/turn').lead(work, ttl=600)"
ONCE = "etcd.once('job', work, ttl=600)"
RUN = "etcd.election('job.once/turn').run(work, ttl=600).open()"
PROGRAMS = {
    "lead": BLOCKING.format(LEAD),
    "once": BLOCKING.format(ONCE),
    "run": BLOCKING.format(f"{RUN}; etcd.lease(600).open().lost.wait()"),
    "async lead": ASYNC.format(LEAD),
    "async run": ASYNC.format(RUN),
    "async, two leaders": ASYNC.format(
        f"asyncio.gather({LEAD}, etcd.election('other').lead(lambda own: own.lost.wait()))"
    ),
}


@pytest.mark.sampled(cases=1)
@pytest.mark.parametrize("program", PROGRAMS.values(), ids=PROGRAMS)
def test_sigterm_resigns_after_the_cleanup(server, direct, program):
    election = direct.election("job.once/turn")
    pipes = dict.fromkeys(("stdin", "stdout", "stderr"), subprocess.PIPE)
    with subprocess.Popen(
        [sys.executable, "-c", program, server.endpoint], text=True, **pipes
    ) as old:
        try:
            assert old.stdout.readline() == "leading\n"
            old.send_signal(signal.SIGTERM)
            assert old.stdout.readline() == "cleaning\n"
            assert all(election.leader() for _ in range(20))
            assert old.communicate("\n", timeout=60) == ("", "")
        finally:
            old.kill()
    assert (old.returncode, election.leader()) == (128 + signal.SIGTERM, None)
