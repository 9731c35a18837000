"""Elections and locks shared with etcdctl: both clients wait for each other."""

import os
import signal
import subprocess
import threading
from collections.abc import Callable, Iterator
from concurrent.futures import Future, ThreadPoolExecutor
from typing import Any

import pytest

from etcd_pinwheel import Client, WaitTimedOut
from etcd_pinwheel.server_stub.local import LocalMember
from tests.support.real_etcds import ETCDCTL

pytestmark = pytest.mark.process

ENVIRONMENT = {k: v for k, v in os.environ.items() if not k.startswith(("ETCD_", "ETCDCTL_"))}
WAIT_SECONDS = 30.0
TTL = 60
TIMEOUTS = ("--dial-timeout=30s", "--command-timeout=30s")


class Ctl:
    """An etcdctl process."""

    def __init__(self, endpoint: str, *words: str) -> None:
        self._process = subprocess.Popen(
            [str(ETCDCTL), "--endpoints", endpoint, *TIMEOUTS, *words],
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
            env=ENVIRONMENT,
        )
        self._timer = threading.Timer(
            WAIT_SECONDS, self._process.kill
        )  # or lines() might never return
        self._timer.start()

    def lines(self, count: int) -> list[str]:
        """Wait for this many more lines."""
        assert self._process.stdout is not None
        return [self._process.stdout.readline().rstrip("\n") for _ in range(count)]

    def interrupt(self) -> None:
        """Stop it, as Ctrl-C does."""
        self._process.send_signal(signal.SIGINT)
        self._process.wait(WAIT_SECONDS)

    def close(self) -> None:
        self._timer.cancel()
        self._process.kill()
        with self._process:
            self._process.wait(WAIT_SECONDS)


Start = Callable[..., Ctl]


@pytest.fixture
def ctl(server: LocalMember) -> Iterator[Start]:
    """Return a function that starts etcdctl on the server."""
    started: list[Ctl] = []

    def start(*words: str) -> Ctl:
        started.append(Ctl(server.endpoint, *words))
        return started[-1]

    yield start
    for each in started:
        each.close()


@pytest.fixture
def in_thread() -> Iterator[Callable[[Callable[[], Any]], Future[Any]]]:
    """Run a function on another thread, in parallel to the test."""
    with ThreadPoolExecutor(2) as pool:
        yield pool.submit


def await_entries(client: Client, prefix: str, count: int) -> None:
    with client.watch(prefix, prefix=True) as watch:
        while client.count(prefix, prefix=True) != count:
            watch.next_event(WAIT_SECONDS)


def test_etcdctl_waits_for_this_clients_leader(etcd: Any, direct: Client, ctl: Start) -> None:
    with etcd.election("job").observe() as leaders:
        assert leaders.next_leader(WAIT_SECONDS) is None
        with etcd.election("job").campaign("ours", ttl=TTL) as leadership:
            theirs = ctl("elect", "job", "theirs")
            await_entries(direct, "job/", 2)
            assert leaders.next_leader(WAIT_SECONDS).key == leadership.key
        key, value = theirs.lines(2)
        assert value == "theirs"
        leader = leaders.next_leader(WAIT_SECONDS)
        assert (leader.key, leader.value) == (key.encode(), b"theirs"), "no time without a leader"
        assert etcd.election("job").leader() == leader
        theirs.interrupt()
        assert leaders.next_leader(WAIT_SECONDS) is None


def test_a_candidate_waits_for_etcdctls_leader(
    etcd: Any, direct: Client, ctl: Start, in_thread: Any
) -> None:
    theirs = ctl("elect", "job", "theirs")
    key, value = theirs.lines(2)
    assert etcd.election("job").leader().key == key.encode()
    assert value == "theirs"
    with pytest.raises(WaitTimedOut):
        etcd.election("job").campaign("ours", ttl=TTL, timeout=0.3).open()
    ours = etcd.election("job").campaign("ours", ttl=TTL)
    waiting = in_thread(ours.open)
    await_entries(direct, "job/", 2)
    assert not waiting.done()
    theirs.interrupt()
    waiting.result(WAIT_SECONDS)
    assert etcd.election("job").leader().key == ours.key
    ours.resign()


def test_etcdctl_observes_this_clients_leaders(etcd: Any, ctl: Start) -> None:
    observer = ctl("elect", "--listen", "job")
    with etcd.election("job").campaign("first", ttl=TTL) as leadership:
        assert observer.lines(2) == [leadership.key.decode(), "first"]
        leadership.proclaim("still the first")
        assert observer.lines(2) == [leadership.key.decode(), "still the first"]
    with etcd.election("job").campaign("second", ttl=TTL) as leadership:
        assert observer.lines(2) == [leadership.key.decode(), "second"]


def test_etcdctl_waits_for_this_clients_lock(etcd: Any, direct: Client, ctl: Start) -> None:
    with etcd.lock("door", ttl=TTL) as lock:
        theirs = ctl("lock", "door")
        await_entries(direct, "door/", 2)
        assert direct.election("door").leader().key == lock.key  # type: ignore[union-attr]
    (key,) = theirs.lines(1)
    assert direct.get(key) is not None
    assert key.startswith("door/")
    theirs.interrupt()
    assert direct.count("door/", prefix=True) == 0


def test_a_lock_waits_for_etcdctls_lock(
    etcd: Any, direct: Client, ctl: Start, in_thread: Any
) -> None:
    theirs = ctl("lock", "door")
    theirs.lines(1)
    with pytest.raises(WaitTimedOut):
        etcd.lock("door", ttl=TTL, timeout=0).open()
    ours = etcd.lock("door", ttl=TTL)
    waiting = in_thread(ours.open)
    await_entries(direct, "door/", 2)
    theirs.interrupt()
    waiting.result(WAIT_SECONDS)
    ours.release()
