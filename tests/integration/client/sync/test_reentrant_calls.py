"""Re-entrant calls, which Python makes on a thread that is already inside the client."""

import logging
import subprocess
import sys
import textwrap
import threading
from collections.abc import Callable, Iterator
from contextlib import suppress
from functools import partial
from types import FrameType
from typing import Any

import pytest

from etcd_pinwheel import Client, EventType, InvalidArgument
from etcd_pinwheel.client.process import reentrancy
from etcd_pinwheel.server_stub.local import LocalMember

pytestmark = [
    pytest.mark.release_independent,
    pytest.mark.process,
    pytest.mark.usefixtures("own_transport"),
]

WAIT_SECONDS = 60.0


@pytest.fixture
def client(server: LocalMember) -> Iterator[Client]:
    with Client([server.endpoint], timeout=WAIT_SECONDS) as client:
        client.put("before", "x")
        yield client


class Interrupting:
    """A tracer that runs code every few lines of the client, as garbage collection might."""

    def __init__(self, code: Callable[[], object], *, every: int) -> None:
        self._code = code
        self._every = every
        self._lines = 0
        self.times = 0

    def __call__(self, frame: FrameType, event: str, arg: Any) -> Any:
        if not str(frame.f_globals.get("__name__")).startswith("etcd_pinwheel."):
            return None
        if event == "line":
            self._lines += 1
            if self._lines % self._every == 0:
                self.times += 1
                self._code()
        return self

    def during(self, work: Callable[[], object]) -> None:
        """Run the work on another thread, out of reach of signal handlers."""
        failed: list[BaseException] = []

        def traced() -> None:
            sys.settrace(self)
            try:
                work()
            except BaseException as error:
                failed.append(error)
            finally:
                sys.settrace(None)

        thread = threading.Thread(target=traced, daemon=True)
        thread.start()
        thread.join(WAIT_SECONDS)
        assert not thread.is_alive(), "the thread is deadlocked"
        if failed:
            raise failed[0]

    def repeat(self, work: Callable[[], object], *, times: int) -> None:
        """Repeat the work until it has been interrupted this many times.

        One call may not be enough: it runs fewer lines if another thread reads its response.
        """
        while self.times < times:
            before = self._lines
            self.during(work)
            assert self._lines > before, "no line of the client was traced"


def test_a_reentrant_call_works_at_any_point(client: Client) -> None:
    interrupting = Interrupting(lambda: client.put("within", "y"), every=3)
    interrupting.during(lambda: client.put("outer", "x"))
    outer, within = client.get("outer"), client.get("within")
    assert outer is not None
    assert outer.version == 1
    assert within is not None
    assert within.version == interrupting.times > 20


def test_background_threads_do_not_count_as_nesting(client: Client) -> None:
    """The garbage collector can run a finalizer on a thread of any connection set."""

    def finalizer() -> None:
        client.put("finalized", "x")

    for depth in range(reentrancy.MAX_DEPTH + 1):
        reentrancy.serve(finalizer, depth)
    stored = client.get("finalized")
    assert stored is not None
    assert stored.version == reentrancy.MAX_DEPTH + 1


def test_a_call_works_while_a_timer_holds_the_channels_lock(client):
    channel, finished = client._core.caller.channel, threading.Event()

    def finalizer():
        client.put("from", "timer")
        finished.set()

    def wake():
        with channel.dispatcher.lock:
            finalizer()

    client._core.runtime._timers.set(wake, 0)
    assert finished.wait(WAIT_SECONDS)
    assert client.get("from").text == "timer"


def test_nested_calls_never_share_connections() -> None:
    depths: list[int] = []

    def nest(depth: int) -> None:
        depths.append(depth)
        reentrancy.call_reentrantly(nest)

    with pytest.raises(InvalidArgument, match="make the call from another thread"):
        reentrancy.call_reentrantly(nest)
    assert depths == [1, 2, 3]


def test_a_call_avoids_connections_that_another_thread_has_suspended() -> None:
    depths: list[int] = []

    def interrupt_its_thread(depth: int) -> None:
        depths.append(depth)
        finalizer = partial(reentrancy.call_reentrantly, depths.append)
        thread = threading.Thread(target=reentrancy.serve, args=(finalizer, depth))
        thread.start()
        thread.join()

    reentrancy.serve(partial(reentrancy.call_reentrantly, interrupt_its_thread), 2)
    assert depths == [1, 3]


def test_reentrant_calls_keep_their_namespace_prefix(client: Client) -> None:
    inner = client.namespace("inner/")
    Interrupting(lambda: inner.put("within", "y"), every=50).during(lambda: inner.get("outer"))
    assert [each.key for each in client.get_prefix("inner/")] == [b"inner/within"]


def test_a_watch_can_be_closed_reentrantly(client: Client) -> None:
    watches = [client.watch("w").open() for _ in range(12)]
    closing = iter(watches)

    def close() -> None:
        if (watch := next(closing, None)) is not None:
            watch.close()

    Interrupting(close, every=20).repeat(lambda: client.put("outer", "x"), times=12)
    for watch in watches:
        assert watch.next_event(timeout=WAIT_SECONDS) is None


def test_open_objects_reject_reentrant_calls(client: Client) -> None:
    messages: list[str] = []
    with client.lock("door", ttl=60) as lock:

        def release() -> None:
            if threading.get_ident() not in reentrancy.threads:
                return  # the first and last lines of a call hold nothing, so release() works there
            try:
                lock.release()
            except InvalidArgument as error:
                messages.append(str(error))

        Interrupting(release, every=40).during(lambda: client.put("outer", "x"))
        assert messages
        assert all("make the call from another thread" in text for text in messages)
        assert not lock.lost.is_set()


@pytest.mark.parametrize("kind", ["lease", "lock", "lock on a lease"])
def test_leases_and_locks_can_be_released_reentrantly(client: Client, kind: str) -> None:
    """Another thread ends them soon after."""
    with client.lease(60) as lease, client.watch("left/", prefix=True) as watch:

        def hold(number: int) -> Any:
            if kind == "lease":
                held = client.lease(60).open()
                client.put(f"left/{number}", "x", lease=held)
                return held
            of: dict[str, Any] = {"ttl": 60} if kind == "lock" else {"lease": lease}
            return client.lock(f"left/{number}", **of).open()

        leaving = iter([hold(number) for number in range(12)])

        def leave() -> None:
            if (held := next(leaving, None)) is not None:
                with suppress(InvalidArgument):
                    held.__exit__(None, None, None)

        Interrupting(leave, every=20).repeat(lambda: client.put("outer", "x"), times=12)
        assert next(leaving, None) is None
        observed = [watch.next_event(timeout=WAIT_SECONDS) for _ in range(24)]
        assert [each.type for each in observed if each].count(EventType.DELETE) == 12


class ToEtcd(logging.Handler):
    """A log handler that stores records in etcd."""

    def __init__(self, client: Client) -> None:
        super().__init__()
        self.client = client
        self.stored = threading.Event()

    def emit(self, record: logging.LogRecord) -> None:
        self.client.put(f"logs/{record.getMessage()}", "x")
        if "endpoint_connected" in record.getMessage():
            self.stored.set()


def test_a_logging_handler_stores_the_clients_own_records(server: LocalMember) -> None:
    """The handler holds its lock while it waits for the connection that is being logged."""
    log = logging.getLogger()
    before = log.level
    client = Client([server.endpoint], timeout=WAIT_SECONDS)
    handler = ToEtcd(client)
    log.addHandler(handler)
    log.setLevel(logging.INFO)
    try:
        log.info("started")  # connects
        assert handler.stored.wait(WAIT_SECONDS)
    finally:
        log.removeHandler(handler)
        log.setLevel(before)
        stored = [each.key.decode() for each in client.get_prefix("logs/")]
        client.close()
    assert "logs/started" in stored
    assert any("endpoint_connected" in key for key in stored)


COLLECTED = """
    import gc, sys, time, weakref
    from etcd_pinwheel import Client

    etcd = Client(sys.argv[1])
    gc.set_threshold(31, 3, 3)

    class Session:
        def __init__(self, n):
            self.me, self.key = self, f"sessions/{n}"
            etcd.put(self.key, "here")
            weakref.finalize(self, forget, f"finalized/{n}")

        def __del__(self):
            forget(self.key)

    forgotten = []

    def forget(key):
        try:
            etcd.delete(key)
        finally:
            forgotten.append(key)

    for n in range(200):
        etcd.put(f"finalized/{n}", "x")
        Session(n)
    while len(forgotten) < 400:  # another thread of the client may be collecting them
        gc.collect()
        time.sleep(0.01)
    print(etcd.count("sessions/", prefix=True), etcd.count("finalized/", prefix=True))
    etcd.close()
"""

CLOSED_BY_ITS_OWNER = """
    import sys
    from etcd_pinwheel import Client

    class Job:
        def __init__(self):
            self.etcd = Client(sys.argv[1])
            self.lock = self.etcd.lock("job", ttl=10).open()

        def __del__(self):
            self.etcd.put("last", "words")
            self.etcd.close()

    job = Job()
    print("the last line", flush=True)
"""

RETRIED_BY_A_FINALIZER = """
    import os, sys
    from etcd_pinwheel import Client
    from flaky import FailOnce

    class Job:
        def __init__(self):
            name = sys.argv[1].replace("127.0.0.1", "etcd.test")
            self.etcd = Client(name, interceptors=[FailOnce()])
            self.etcd.put("k", "v")

        def __del__(self, write=os.write):
            write(1, self.etcd.get("k").value)

    job = Job()
"""

FLAKY = """
    import socket
    from etcd_pinwheel.client.interceptors import AttemptFailed, Code, Interceptor

    def getaddrinfo(host, *args, real=socket.getaddrinfo, **options):
        return real("127.0.0.1" if host == "etcd.test" else host, *args, **options)

    socket.getaddrinfo = getaddrinfo

    class FailOnce(Interceptor):
        per_attempt = True

        def before(self, call):
            if call.attempt == 1:
                raise AttemptFailed(Code.UNAVAILABLE, "etcdserver: no leader")
"""
"""A separate module, because the client would keep the program's globals alive through it."""

FINALIZED_WITH_GRPCIO = """
    import os, sys
    from etcd_pinwheel import Client, InvalidArgument

    class Job:
        def __init__(self):
            self.etcd = Client(sys.argv[1], transport="grpcio")
            self.lock = self.etcd.lock("job", ttl=10).open()

        def __del__(self, write=os.write):
            try:
                self.etcd.get("k")
            except InvalidArgument as error:
                write(1, str(error).encode())
            self.etcd.close()

    job = Job()
"""

CALLED_BY_C = """
    import _thread, atexit, sys
    from etcd_pinwheel import Client

    etcd = Client(sys.argv[1])
    atexit.register(etcd.put, "at", "exit")
    with etcd.watch("a") as watch:
        _thread.start_new_thread(etcd.put, ("a", "thread"))
        print(watch.next_event().value)
"""

AT_EXIT = """
    import atexit, sys
    etcd = None
    atexit.register(lambda: print(etcd.put("at", "exit").revision > 0))  # runs last
    from etcd_pinwheel import Client
    etcd = Client(sys.argv[1])
    if sys.argv[2] == "used":
        etcd.put("k", "v")
    atexit.register(lambda: etcd.put("at", "exit"))
"""


def run(program: str, *arguments: str) -> str:
    """Run a program that must exit without errors."""
    done = subprocess.run(
        [sys.executable, "-c", textwrap.dedent(program), *arguments],
        capture_output=True,
        text=True,
        timeout=WAIT_SECONDS,
        check=True,
    )
    assert done.stderr == ""
    return done.stdout


def test_finalizers_release_their_resources(server: LocalMember) -> None:
    assert run(COLLECTED, server.endpoint) == "0 0\n"


def test_a_program_exits_when_a_finalizer_closes_the_client(server: LocalMember) -> None:
    assert run(CLOSED_BY_ITS_OWNER, server.endpoint) == "the last line\n"
    with Client([server.endpoint]) as client:
        assert client.get("last") is not None
        assert client.count("job", prefix=True) == 0, "closing must release the lock"


def test_a_finalizer_can_resolve_a_name_and_retry_while_python_exits(server, tmp_path, monkeypatch):
    (tmp_path / "flaky.py").write_text(textwrap.dedent(FLAKY))
    monkeypatch.chdir(tmp_path)
    assert run(RETRIED_BY_A_FINALIZER, server.endpoint) == "v"


def test_grpcio_rejects_a_call_while_python_exits(server):
    assert "during interpreter shutdown" in run(FINALIZED_WITH_GRPCIO, server.endpoint)


def test_a_method_may_be_called_without_a_python_frame(server: LocalMember) -> None:
    assert run(CALLED_BY_C, server.endpoint) == "b'thread'\n"
    with Client([server.endpoint]) as client:
        assert client.get("at") is not None


@pytest.mark.sampled(cases=1)
@pytest.mark.parametrize("use", ["used", "unused"])
def test_calls_work_while_python_exits(server: LocalMember, use: str) -> None:
    assert run(AT_EXIT, server.endpoint, use) == "True\n"
