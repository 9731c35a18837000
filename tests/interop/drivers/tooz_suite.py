"""Runs the tests that tooz has for every driver, on ``TOOZ_TEST_URL``; prints a report as JSON.

It is a separate program, because these tests leave coordinators running.
"""

import faulthandler
import json
import socket
import time
import unittest
from types import SimpleNamespace
from typing import Any

from futurist._thread import ThreadWorker
from tooz import coordination
from tooz.tests import test_coordination

CLASSES = ("tooz.tests.test_coordination.TestAPI", "tooz.tests.test_partitioner.TestPartitioner")
"""The others repeat these, or test tooz's own drivers, or no driver."""


def main() -> None:
    faulthandler.dump_traceback_later(230, exit=True)  # shows a hang before the test kills it
    ThreadWorker.MAX_IDLE_FOR = 0.01  # tooz's executor takes this long to stop: else a second
    with socket.socket() as refusing:
        refusing.bind(("127.0.0.1", 0))
        replace_bad_host(refusing.getsockname()[1])
        stretch_timeout_test()
        result = unittest.TestResult()
        unittest.defaultTestLoader.loadTestsFromNames(CLASSES).run(result)
    report = {
        "ran": result.testsRun,
        "skipped": {name_of(test): reason for test, reason in result.skipped},
        "failed": {name_of(test): text for test, text in result.failures + result.errors},
    }
    print(json.dumps(report))


def replace_bad_host(port: int) -> None:
    """One test counts on a port of this machine being closed. Give it one that certainly is."""
    get_coordinator = coordination.get_coordinator

    def replacing(url: str, *arguments: Any) -> Any:
        own = url.replace("//localhost:1/f00", f"//127.0.0.1:{port}/f00?timeout=1")
        return get_coordinator(own, *arguments)

    coordination.get_coordinator = replacing


def stretch_timeout_test() -> None:
    """Give ``test_timeout`` a TTL of 12 s and two sleeps of 8 s.

    With its own 5 s and 3 s, the server has less than a second to expire the lease.
    """
    get_coordinator = coordination.get_coordinator

    def stretching(url: str, *arguments: Any) -> Any:
        return get_coordinator(url.replace("?timeout=5", "?timeout=12"), *arguments)

    def sleep(seconds: float) -> None:
        time.sleep(8 if seconds == 3 else seconds)

    coordination.get_coordinator = stretching
    test_coordination.time = SimpleNamespace(sleep=sleep)


def name_of(test: unittest.TestCase) -> str:
    return test.id().rpartition(".")[2]


if __name__ == "__main__":
    main()
