"""``close_on_signal`` hands a lock over after its holder's cleanup, without an expiry."""

import signal
import subprocess
import sys

import pytest

pytestmark = [pytest.mark.process, pytest.mark.release_independent]

PROGRAM = """
import sys, threading, time
from etcd_pinwheel import Client

def work():
    try:
        print("holding", flush=True)
        while not lock.lost.wait(0.1):
            pass
    finally:
        print("cleaning", flush=True)
        input()

def in_block():
    with lock:
        work()

def until_released():
    lock.acquire()
    try:
        work()
    finally:
        lock.release()

etcd = Client(sys.argv[1])
etcd.close_on_signal()
lock = etcd.lock("door", ttl=600)
{}
"""
HOLDERS = {
    "block": "in_block()",
    "acquire": "until_released()",
    "never released": "lock.open(); work()",
    "thread": "threading.Thread(target=in_block).start()\nwhile True: time.sleep(0.1)",
}


@pytest.mark.sampled(cases=2)
@pytest.mark.parametrize("holder", HOLDERS)
def test_sigterm_releases_after_the_cleanup(server, direct, holder):
    program = PROGRAM.format(HOLDERS[holder])
    pipes = dict.fromkeys(("stdin", "stdout"), subprocess.PIPE)
    with subprocess.Popen(
        [sys.executable, "-c", program, server.endpoint], text=True, **pipes
    ) as old:
        try:
            assert old.stdout.readline() == "holding\n"
            old.send_signal(signal.SIGTERM)
            assert old.stdout.readline() == "cleaning\n"
            assert all(direct.lock("door").locked() for _ in range(20))
            old.communicate("\n", timeout=60)
        finally:
            old.kill()
    assert (old.returncode, direct.lock("door").locked()) == (128 + signal.SIGTERM, False)
