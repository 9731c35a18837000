"""The main thread's call continues while a signal handler runs."""

import signal
import threading
from contextvars import ContextVar, copy_context

import grpc._channel
import pytest

from etcd_pinwheel import Client, Interceptor, WaitTimedOut
from etcd_pinwheel.client.process.jobs import Job
from etcd_pinwheel.client.streams import range_stream, scan
from tests.support.client.interceptors import interceptor
from tests.support.client.time_limits import WAIT_SECONDS, TimeLimit, alarm, reach_limit
from tests.support.waiting import eventually

pytestmark = [pytest.mark.process, pytest.mark.release_independent]

span = ContextVar("span", default=None)
last_rpc = ContextVar("last_rpc")


def alarm_main_thread():
    signal.pthread_kill(threading.main_thread().ident, signal.SIGALRM)


@pytest.fixture(params=["http2", "grpcio"])
def open_client(server, request):
    return lambda **settings: Client(
        server.endpoint, transport=request.param, timeout=WAIT_SECONDS, **settings
    )


class Traced(Interceptor):
    """Raises SIGALRM in the first call, and keeps a context variable set across its waits."""

    def __init__(self, delay=0):
        self.delay, self.ended, self.alarms = delay, threading.Event(), [alarm]
        self.before_end = lambda: None

    def intercept(self, call, proceed):
        if call.rpc.name not in ("Put", "Range") or not self.alarms:
            return (yield from proceed(call))
        token = span.set("open")
        self.alarms.pop()()
        try:
            yield from call.sleep(self.delay)
            return (yield from proceed(call))
        finally:
            span.reset(token)
            last_rpc.set(call.rpc.name)
            self.before_end()
            self.ended.set()


@pytest.mark.parametrize("wait", ["connection", "login", "sleep", "response", "several responses"])
def test_a_write_completes_once_during_a_handler(open_client, server, on_alarm, wait):
    hook, seen = Traced(0.05 if wait == "sleep" else 0), []

    def handler():
        server.resume()
        seen.append(hook.ended.wait(WAIT_SECONDS))

    on_alarm(handler)
    login = {"username": "u", "password": "p"} if wait == "login" else {}
    with open_client(interceptors=[hook], namespace="app/", **login) as etcd:
        if wait not in ("connection", "login"):
            etcd.delete("k")
        server.pause()
        etcd.put("k", "v", retry="exactly_once" if wait == "several responses" else "safe")
        assert (seen, span.get(), last_rpc.get()) == ([True], None, "Put")
        assert etcd.get("k").version == 1


def test_a_handlers_call_does_not_take_the_context_of_a_late_worker(
    open_client, on_alarm, monkeypatch
):
    is_in_call, has_started, run = threading.Event(), threading.Event(), Job.run

    def run_late(job):
        if not has_started.is_set() and hook.alarms == []:
            has_started.set()
            is_in_call.wait(WAIT_SECONDS)
        run(job)

    def before(call):
        if call.rpc.name == "DeleteRange" and not hook.alarms:
            is_in_call.set()
            hook.ended.wait(WAIT_SECONDS)

    hook = Traced(0.05)
    on_alarm(lambda: etcd.delete("other"))
    with open_client(interceptors=[hook, interceptor(before=before)]) as etcd:
        etcd.delete("k")
        monkeypatch.setattr(Job, "run", run_late)
        etcd.put("k", "v")
        assert is_in_call.is_set()


def test_a_raising_handler_ends_a_call_that_has_moved(open_client, server, on_alarm):
    on_alarm(reach_limit)
    hook = Traced()
    with open_client(interceptors=[hook]) as etcd:
        etcd.delete("k")
        server.pause()
        with pytest.raises(TimeLimit):
            etcd.get("k")
        server.resume()
        assert hook.ended.is_set()
        assert etcd.get("k") is None


def test_hooks_stay_on_the_main_thread_without_a_signal(open_client, on_alarm):
    on_alarm(reach_limit)
    threads = set()

    def after(call, *_):
        if not call.is_internal:
            threads.add(threading.current_thread())

    with open_client(interceptors=[interceptor(after=after)]) as etcd, etcd.lock("door"):
        etcd.get("k")
    assert threads == {threading.main_thread()}


class Counting(Interceptor):
    """Counts the application's calls in a context variable, and keeps the tokens."""

    def __init__(self):
        self.calls, self.tokens = ContextVar("calls", default=0), []

    def before(self, call):
        if not call.is_internal:
            self.tokens.append(self.calls.set(self.calls.get() + 1))


OPERATIONS = {
    "get": lambda etcd: etcd.get("k"),
    "lock": lambda etcd: etcd.lock("door", timeout=WAIT_SECONDS).open(),
    "campaign": lambda etcd: etcd.election("boss").campaign(timeout=WAIT_SECONDS).open(),
}


@pytest.mark.parametrize("operation", OPERATIONS)
def test_hooks_run_in_the_callers_context_despite_a_handler(open_client, on_alarm, operation):
    on_alarm(reach_limit)
    hook = Counting()
    with open_client(interceptors=[hook]) as etcd:
        OPERATIONS[operation](etcd)
        assert hook.calls.get() == len(hook.tokens) > 0
        if operation == "get":  # a wait with a timeout runs on a worker, in a copy
            hook.calls.reset(hook.tokens[0])
            assert hook.calls.get() == 0


@pytest.mark.parametrize("operation", OPERATIONS)
def test_a_handler_can_reset_the_applications_token(open_client, server, on_alarm, operation):
    token = span.set("job")

    def handler():
        span.reset(token)
        server.resume()

    on_alarm(handler)
    with open_client() as etcd:
        server.pause()
        threading.Timer(0.05, alarm_main_thread).start()
        OPERATIONS[operation](etcd)
        assert span.get() is None


@pytest.mark.parametrize("operation", ["get", "lock"])
def test_an_abandoned_hook_leaves_the_callers_variables_alone(open_client, on_alarm, operation):
    has_moved, is_blocked, may_return, ended = (threading.Event() for _ in range(4))

    class Blocking(Interceptor):
        def intercept(self, call, proceed):
            if not has_moved.is_set():
                token = span.set("hook")
                try:
                    alarm_main_thread()
                    while not has_moved.is_set():
                        yield from call.sleep(0.01)
                    yield from call.run_blocking(lambda: is_blocked.set() or may_return.wait())
                finally:
                    span.reset(token)
                    ended.set()
            return (yield from proceed(call))

    def handler():
        has_moved.set()
        is_blocked.wait(WAIT_SECONDS)
        raise TimeLimit

    on_alarm(handler)
    with open_client(interceptors=[Blocking()]) as etcd:
        with pytest.raises(TimeLimit):
            OPERATIONS[operation](etcd)
        seen, token = span.get(), span.set("later")
        may_return.set()
        assert ended.wait(WAIT_SECONDS)
        assert (seen, span.get()) == (None, "later")
        span.reset(token)


@pytest.mark.parametrize("operation", OPERATIONS)
def test_hooks_set_the_variables_of_an_entered_context(open_client, on_alarm, operation):
    on_alarm(reach_limit)
    hook, context = Counting(), copy_context()
    with open_client(interceptors=[hook]) as etcd:
        context.run(OPERATIONS[operation], etcd)
        assert (context[hook.calls], hook.calls.get()) == (len(hook.tokens), 0)


@pytest.mark.parametrize("is_entered", [False, True], ids=["own context", "entered context"])
def test_a_handler_and_the_call_that_has_moved_keep_their_variables(
    open_client, on_alarm, is_entered
):
    hook, counting, signaled = Traced(0.05), Counting(), ContextVar("signaled")

    def handler():
        signaled.set(True)
        hook.ended.wait(WAIT_SECONDS)

    def call():
        etcd.put("k", "v")
        return signaled.get(), counting.calls.get(), span.get()

    on_alarm(handler)
    with open_client(interceptors=[hook, counting]) as etcd:
        assert (copy_context().run(call) if is_entered else call()) == (True, 1, None)


def test_a_streamed_scan_loses_no_key_to_signals(open_client, on_alarm, monkeypatch):
    receive, keys = range_stream.Receive, [b"k%04d" % number for number in range(3000)]
    monkeypatch.setattr(scan, "CHEAP_COUNT", 0)
    monkeypatch.setattr(range_stream, "Receive", lambda *a: alarm_main_thread() or receive(*a))
    on_alarm(list)
    with open_client() as etcd:
        etcd.put_many(dict.fromkeys(keys, bytes(2000)))
        assert [kv.key for page in etcd.pages("k", prefix=True) for kv in page] == keys


@pytest.mark.parametrize("kind", ["same object", "other object", "campaign"])
def test_a_handler_gets_a_lock_after_the_main_thread_has_timed_out(open_client, on_alarm, kind):
    alarms, acquired = [], []

    def after(call, *_):
        if call.rpc.name == "Txn" and alarms:
            alarms.pop()()

    def handler():
        eventually(lambda: len(etcd.get_prefix("door/")) == 1, WAIT_SECONDS)
        holder.release()
        acquired.append(
            (waiter if kind == "same object" else etcd.lock("door")).acquire(timeout=WAIT_SECONDS)
        )

    on_alarm(handler)
    with open_client(interceptors=[interceptor(after=after)]) as etcd:
        holder, waiter = etcd.lock("door").open(), etcd.lock("door", timeout=0.3)
        if kind == "campaign":
            waiter = etcd.election("door").campaign(timeout=0.3)
        alarms.append(alarm_main_thread)
        with pytest.raises(WaitTimedOut):
            waiter.open()
    assert acquired == [True]


def test_the_main_thread_never_blocks_inside_grpcio(server, monkeypatch):
    threads, handle = set(), grpc._channel._handle_event

    def record(*arguments):
        threads.add(threading.current_thread())
        return handle(*arguments)

    monkeypatch.setattr(grpc._channel, "_handle_event", record)
    with Client(server.endpoint, transport="grpcio") as etcd:
        etcd.put("k", "v")
        etcd.get("k")
    assert threads
    assert threading.main_thread() not in threads


def test_closing_in_a_handler_does_not_wait_for_the_call_that_has_moved(open_client, on_alarm):
    hook, seen, closed = Traced(WAIT_SECONDS / 2), [], threading.Event()
    hook.before_end = lambda: closed.wait(WAIT_SECONDS / 2)

    def handler():
        etcd.close()
        seen.append(hook.ended.is_set())
        closed.set()
        reach_limit()

    with open_client(interceptors=[hook]) as etcd:
        on_alarm(handler)
        with pytest.raises(TimeLimit):
            etcd.get("k")
    assert seen == [False]
