"""Signal handlers that interrupt calls to real servers."""

import os
import random
import signal
import subprocess
import sys
import textwrap
import threading
import time
from typing import Any

import pytest

from etcd_pinwheel import Client, ClientClosed, EventType, Interceptor
from etcd_pinwheel.client.process.signal_shield import SignalShield
from etcd_pinwheel.client.sync.election import LeaderWatch
from etcd_pinwheel.server_stub.local import LocalMember
from tests.support.client.time_limits import WAIT_SECONDS, TimeLimit, alarm, reach_limit
from tests.support.plugins.skips import not_applicable

pytestmark = pytest.mark.release_independent

RESULTS = """
    import random, signal, sys
    from etcd_pinwheel.client.process.interrupts import undone_by

    class TimeLimit(Exception): ...
    def limit(*_): raise TimeLimit
    signal.signal(signal.SIGALRM, limit)

    class Numbers:
        next = 0
        def take_back(self, number): self.next = number
        @undone_by(take_back)
        def take(self):
            self.next += 1
            return self.next - 1

    pauses, numbers, taken = random.Random(int(sys.argv[1])), Numbers(), []
    for _ in range(1000):
        try:
            signal.setitimer(signal.ITIMER_REAL, pauses.uniform(0.0001, 0.0005))
            while True:
                taken += [numbers.take()]
        except TimeLimit:
            pass
    print(taken == list(range(len(taken))), len(taken) > 0, flush=True)
"""


@pytest.mark.process
def test_an_interrupt_loses_no_result() -> None:
    """The result must reach the caller no matter when the signal arrives."""
    seed = random.randrange(2**32)
    print("seed", seed)
    program = [sys.executable, "-c", textwrap.dedent(RESULTS), str(seed)]
    done = subprocess.run(program, capture_output=True, text=True, timeout=90, check=False)
    assert done.stdout == "True True\n", done.stderr


# In subprocesses

FORK = """
    import os, signal, sys, threading
    from etcd_pinwheel.client.process.interrupts import shielded

    def handler():
        return signal.getsignal(signal.SIGINT)

    def fork():
        child = os.fork()
        if not child:
            is_main = shielded(handler)() is not signal.default_int_handler
            os._exit(0 if is_main and handler() is signal.default_int_handler else 7)
        print("child", os.waitstatus_to_exitcode(os.waitpid(child, 0)[1]))

    def fork_meanwhile():
        thread = threading.Thread(target=fork)
        thread.start()
        thread.join()

    signal.signal(signal.SIGINT, signal.default_int_handler)
    shielded(fork_meanwhile)()
"""


@pytest.mark.process
@not_applicable(not hasattr(os, "fork"), "no fork here")
def test_the_forking_thread_becomes_the_childs_main_thread() -> None:
    program = [sys.executable, "-c", textwrap.dedent(FORK)]
    done = subprocess.run(
        program, capture_output=True, text=True, timeout=WAIT_SECONDS, check=False
    )
    assert done.stdout == "child 0\n", done.stderr


EXITS = """
    import signal, sys, threading
    from etcd_pinwheel import Client
    if sys.argv[2] == "SIGTERM":
        signal.signal(signal.SIGTERM, lambda *_: sys.exit(7))
    with Client([sys.argv[1]]) as client, client.watch("w"):
        def call():
            while True:
                client.put("w", "x")
        threading.Thread(target=call, daemon=True).start()
        try:
            print("calling", flush=True)
            while True:
                client.get("w")
        except KeyboardInterrupt:
            sys.exit(7)
"""


@pytest.mark.slow
@pytest.mark.process
@pytest.mark.parametrize("name", ["SIGINT", "SIGTERM"])
def test_an_interrupted_program_exits_immediately(server: LocalMember, name: str) -> None:
    """An interrupt must not leave grpc's lock held, which would make closing hang."""
    seed = random.randrange(2**32)
    print("seed", seed)
    pauses = random.Random(seed)
    for _ in range(3):
        program = [sys.executable, "-c", textwrap.dedent(EXITS), server.endpoint, name]
        with subprocess.Popen(program, stdout=subprocess.PIPE, text=True) as calling:
            try:
                assert calling.stdout is not None
                assert calling.stdout.readline() == "calling\n"
                time.sleep(pauses.uniform(0.1, 0.3))  # interrupt at a random point in a call
                calling.send_signal(signal.Signals[name])
                assert calling.wait(WAIT_SECONDS) == 7
            finally:
                calling.kill()


LIMITS = """
    import random, signal, sys, threading
    from etcd_pinwheel import Client

    class TimeLimit(Exception): ...
    def limit(*_): raise TimeLimit
    signal.signal(signal.SIGALRM, limit)
    pauses = random.Random(int(sys.argv[2]))

    with Client([sys.argv[1]], timeout=20) as client:
        revision = client.put("n", "0").revision
        with client.watch("n", start_revision=revision) as watch:
            def count():
                for number in range(1, 300):
                    client.put("n", str(number))
            counting = threading.Thread(target=count, daemon=True)
            counting.start()
            seen, limits = [], 0
            while len(seen) < 300:
                try:
                    # Ever longer, so that calls are also answered where that takes long
                    longest = 0.002 + limits / 1000
                    signal.setitimer(signal.ITIMER_REAL, pauses.uniform(0.001, longest))
                    while len(seen) < 300:
                        client.get("n")
                        # Python runs no handler between the event's return and its being kept
                        seen += [watch.next_event(timeout=20)]
                    signal.setitimer(signal.ITIMER_REAL, 0)
                except TimeLimit:
                    limits += 1
            counting.join()
    print([int(event.value) for event in seen] == list(range(300)), limits > 0, flush=True)
"""


@pytest.mark.process
def test_signal_based_timeouts_lose_no_event_and_block_no_thread(server: LocalMember) -> None:
    seed = random.randrange(2**32)
    print("seed", seed)
    program = [sys.executable, "-c", textwrap.dedent(LIMITS), server.endpoint, str(seed)]
    done = subprocess.run(program, capture_output=True, text=True, timeout=90, check=False)
    assert done.stdout == "True True\n", done.stderr


@pytest.mark.process
def test_an_undelivered_leader_is_reported_again(
    server: LocalMember, on_alarm: Any, monkeypatch: pytest.MonkeyPatch
) -> None:
    on_alarm(reach_limit)
    limits = [alarm]
    with Client([server.endpoint]) as client, client.election("job").observe() as leaders:

        def leader(leaders: Any) -> None:
            if limits:
                limits.pop()()

        monkeypatch.setattr(LeaderWatch, "leader", property(leader))
        with pytest.raises(TimeLimit):
            leaders.next_leader(WAIT_SECONDS)
        assert leaders.next_leader(WAIT_SECONDS) is None


@pytest.mark.process
@pytest.mark.parametrize("kind", ["lease", "lock"])
def test_an_early_signal_does_not_prevent_the_release(
    server: LocalMember, on_alarm: Any, monkeypatch: pytest.MonkeyPatch, kind: str
) -> None:
    on_alarm(reach_limit)
    limits, install = [alarm], SignalShield.install

    def install_later(shield, on_signal):
        if limits:
            limits.pop()()
        install(shield, on_signal)

    with Client([server.endpoint]) as client, client.watch("door/", prefix=True) as watch:
        held: Any = client.lock("door", ttl=60) if kind == "lock" else client.lease(60)
        held.open()
        if kind == "lease":
            client.put("door/1", "x", lease=held)
        monkeypatch.setattr(SignalShield, "install", install_later)
        with pytest.raises(TimeLimit):
            held.__exit__(None, None, None)
        observed = [watch.next_event(WAIT_SECONDS) for _ in range(2)]
        assert [each.type for each in observed if each] == [EventType.PUT, EventType.DELETE]


BEATS = """
    import random, signal, sys
    from etcd_pinwheel import Client

    pauses, beats = random.Random(int(sys.argv[2])), 0
    def beat(*_):
        global beats
        client.put("beat", "1")
        beats += 1
    signal.signal(signal.SIGALRM, beat)
    with Client([sys.argv[1]], timeout=20) as client:
        while beats < 300:
            before = beats  # read first: the signal may come at once
            signal.setitimer(signal.ITIMER_REAL, pauses.uniform(0.0005, 0.003))
            while beats == before:
                client.get("a")
        print(client.get("beat").version, flush=True)
"""


@pytest.mark.process
def test_a_signal_handler_may_call_the_client(server: LocalMember) -> None:
    seed = random.randrange(2**32)
    print("seed", seed)
    program = [sys.executable, "-c", textwrap.dedent(BEATS), server.endpoint, str(seed)]
    done = subprocess.run(program, capture_output=True, text=True, timeout=90, check=False)
    assert done.stdout == "300\n", done.stderr


class AlarmDuring(Interceptor):
    """Raises SIGALRM once, at the only point where its handler suspends an RPC."""

    per_attempt = True

    def __init__(self, name):
        self.name = name

    def intercept(self, call, proceed):
        if call.rpc.name == self.name and threading.current_thread() is threading.main_thread():
            self.name = ""
            yield from call.run_blocking(alarm)
        return (yield from proceed(call))


@pytest.mark.process
def test_a_handler_does_not_wait_for_the_login_that_it_suspends(server, on_alarm):
    interceptors = [AlarmDuring("Authenticate")]
    with Client(server.endpoint, username="u", password="p", interceptors=interceptors) as etcd:
        on_alarm(lambda: etcd.put("key", "from the handler"))
        assert etcd.get("key").text == "from the handler"


@pytest.mark.process
@pytest.mark.parametrize("name", ["http2", "grpcio"])
@pytest.mark.parametrize("operation", ["get", "put"])
def test_a_handler_may_close_the_client_during_a_call(server, on_alarm, name, operation):
    with Client(server.endpoint, transport=name, timeout=WAIT_SECONDS) as etcd:
        etcd.put("key")
        on_alarm(etcd.close)
        timer = threading.Timer(0.2, os.kill, (os.getpid(), signal.SIGALRM))
        server.pause()
        timer.start()
        try:
            with pytest.raises(ClientClosed):
                getattr(etcd, operation)("key")
        finally:
            timer.join()
            server.resume()
