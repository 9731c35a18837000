"""Plain scenarios, the blocking client and the application's threads in a simulation."""

import asyncio
import gc
import inspect
import queue
import signal
import threading
import warnings
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from contextvars import ContextVar, copy_context
from functools import partial

import pytest

from etcd_pinwheel import AsyncClient, Client, ConfigError, Interceptor, NotSent
from etcd_pinwheel.compat import etcd3
from etcd_pinwheel.testing import LocalMemberError, SimulationError, simulate
from tests.support.client.lost_claims import ends_with_loss

pytestmark = pytest.mark.usefixtures("default_transport")
simulated = pytest.mark.etcd_simulation(size=1)
run = partial(simulate, seed=0, size=1)
tenant = ContextVar("tenant")


@pytest.fixture(autouse=True)
def no_thread_is_left():
    before = set(threading.enumerate())
    yield
    assert set(threading.enumerate()) <= before


def test_a_key_expires_in_virtual_time_after_a_failover():
    def scenario(cluster):
        with Client(cluster.endpoints) as etcd:
            etcd.put("color", "blue")
            etcd.put("session", "x", ttl=30)
            cluster.wait_for_leader().kill()
            cluster.sleep(60)
            return etcd.get("color").text, cluster.submit(etcd.get, "session").result()

    assert simulate(scenario, seed=7) == ("blue", None)


@pytest.mark.etcd_simulation
def test_every_method_that_takes_time_blocks(etcd_cluster, etcd_client):
    for each in (etcd_cluster, etcd_cluster[0]):
        public = [getattr(each, name) for name in dir(each) if not name.startswith("_")]
        assert not any(map(inspect.iscoroutinefunction, public))
    assert etcd_cluster[0].restart().is_ready
    etcd_cluster.promote(etcd_cluster.add_learner())
    assert len(etcd_client.members.list()) == 4
    with pytest.raises(LocalMemberError, match="already running"):
        etcd_cluster[0].start()


@pytest.mark.sampled(cases=2)
@pytest.mark.etcd_simulation(seeds=2)
@pytest.mark.parametrize("route", ["dns", "load_balancer"])
def test_a_password_a_namespace_and_an_interceptor_behind_one_address(
    etcd_cluster, etcd_client, route, tmp_path
):
    tenants = set()

    class Recorder(Interceptor):
        def before(self, call):
            tenants.add(tenant.get(None))

    etcd_client.auth.add_user("root", "secret")
    etcd_client.auth.grant_role("root", "root")
    etcd_client.auth.enable()
    address = etcd_cluster.dns_name() if route == "dns" else etcd_cluster.load_balancer().endpoint
    settings = {"username": "root", "password": "secret", "interceptors": [Recorder()]}
    with Client(address, namespace="a/", **settings) as etcd, etcd.watch("9") as watch:
        etcd_cluster.wait_for_leader().kill()
        etcd_cluster.sleep(5)
        tenant.set("acme")
        etcd_cluster.submit(etcd.put_many, dict.fromkeys("0123456789", "v"), batch_size=2).result()
        assert watch.next_event(timeout=5).key == b"9"
        assert b"a/9" in b"".join(etcd.maintenance.snapshot_chunks())
    assert "acme" in tenants


@simulated
def test_the_python_etcd3_interface(etcd_cluster):
    responses = etcd_cluster.new_queue()
    with etcd3.client() as etcd, etcd.lock("door", ttl=100):
        etcd.add_watch_callback("key", responses.put)
        etcd.put("key", "v")
        assert responses.get(timeout=5).events[0].value == b"v"
        assert not etcd.lock("door").acquire(timeout=30)
    assert 30 < etcd_cluster.timeline.seconds < 35


# Interleavings


def outcomes(scenario, seeds=range(12)):
    first, second = ([run(scenario, seed=seed) for seed in seeds] for _ in range(2))
    assert first == second
    return set(first)


def test_some_seeds_preempt_a_thread_for_several_of_anothers_calls():
    def scenario(cluster):
        def transfer():
            for _ in range(3):
                etcd.put("state", "half done")
                etcd.put("state", "done")

        with Client() as etcd:
            etcd.put("state", "done")
            writer, seen = cluster.submit(transfer), []
            while not writer.done():
                seen.append(etcd.get("state").text)
            return "half done" * 6 in "".join(seen)

    assert outcomes(scenario) == {True, False}


@pytest.mark.sampled(cases=1)
@pytest.mark.parametrize(("is_locked", "totals"), [(False, {1, 2}), (True, {2})])
def test_seeds_expose_a_lost_update_unless_a_lock_prevents_it(is_locked, totals):
    def scenario(cluster):
        shared = cluster.new_lock()

        def increment():
            with shared if is_locked else cluster.new_lock():
                etcd.put("n", str(int(etcd.get("n").text) + 1))

        with Client() as etcd:
            etcd.put("n", "0")
            for worker in [cluster.submit(increment) for _ in range(2)]:
                worker.result()
            return int(etcd.get("n").text)

    assert outcomes(scenario) == totals


@simulated
def test_primitives_wait_in_virtual_time(etcd_cluster):
    cluster, start = etcd_cluster, etcd_cluster.timeline.seconds
    lock, event, items = cluster.new_lock(reentrant=True), cluster.new_event(), cluster.new_queue()
    with lock, lock:
        assert not cluster.submit(lock.acquire, timeout=10).result()
    assert cluster.submit(lock.acquire, blocking=False).result()
    assert not event.wait(10)
    with pytest.raises(queue.Empty):
        items.get(timeout=10)
    waiter = cluster.submit(lambda: event.wait() and items.get())
    with pytest.raises(TimeoutError):
        waiter.result(10)
    event.set()
    event.clear()
    items.put("item")
    assert waiter.result() == "item"
    assert cluster.timeline.seconds - start == pytest.approx(40, abs=0.5)


# Hosts


@simulated
def test_a_paused_host_stops_its_threads_and_loses_its_lock(etcd_cluster, etcd_client):
    def hold():
        with Client() as etcd, ends_with_loss(), etcd.lock("door", ttl=5) as lock:
            etcd_cluster.submit(lock.lost.wait).result()
        return lock.lost.is_set()

    host = etcd_cluster.add_host("web")
    holder = host.submit(hold)
    etcd_cluster.sleep(20)
    assert {"thread hold", "thread LossSignal.wait"} <= set(host.resources())
    host.pause()
    with etcd_client.lock("door"):
        assert not holder.done()
        host.resume()
        assert holder.result()
    etcd_cluster.sleep(1)
    assert host.resources() == []


@simulated
def test_a_client_connects_from_the_host_that_created_it(etcd_cluster):
    host = etcd_cluster.add_host("web")
    etcd_cluster.isolate(host)
    with host.call(Client) as etcd, pytest.raises(NotSent):
        etcd.get("key")


@simulated
async def test_a_task_awaits_a_thread(etcd_cluster, etcd_async_client):
    etcd = await etcd_cluster.submit(Client)
    await asyncio.gather(*(etcd_cluster.submit(etcd.put, key) for key in "ab"))
    assert await etcd_async_client.get("b")
    for blocks in (partial(etcd.get, "a"), etcd.close, etcd_cluster.submit(int).result):
        with pytest.raises(SimulationError, match=r"on the event loop.*cluster.submit"):
            blocks()
    with pytest.raises(TypeError, match="create_task"):
        etcd_cluster.submit(etcd_async_client.get, "a")
    await etcd_cluster.submit(etcd.close)


# Plain functions that return a coroutine


async def digest_after_a_put(cluster, key="key"):
    async with AsyncClient() as etcd:
        await etcd.put(key)
    return cluster.timeline.digest


def start_a_task(cluster):
    return asyncio.create_task(digest_after_a_put(cluster))


@pytest.mark.parametrize(
    "scenario",
    [
        lambda cluster: digest_after_a_put(cluster, "key"),
        lambda cluster: start_a_task(cluster=cluster),
        partial(digest_after_a_put, key="key"),
        start_a_task,
    ],
)
def test_a_function_that_returns_an_awaitable_gives_the_same_run(scenario):
    assert run(scenario, blocking=False) == run(digest_after_a_put)


def test_a_method_blocks_only_on_a_thread():
    def with_timeout(cluster):
        return asyncio.wait_for(cluster.wait_for_leader(), 5)

    def as_a_task(cluster):
        return cluster.app.create_task(cluster.wait_for_leader())

    def blocking(cluster):
        assert cluster.wait_for_leader().name == "m1"
        cluster.app.create_task(asyncio.sleep(1))

    run(blocking)
    assert run(with_timeout, blocking=False).name == "m1"
    assert run(as_a_task, blocking=False).name == "m1"
    assert run(lambda cluster: cluster.wait_for_leader().name) == "m1"


def test_a_coroutine_sees_the_variables_of_the_function_that_returned_it():
    async def read():
        return tenant.get()

    def scenario(cluster):
        tenant.set("acme")
        return read()

    assert run(scenario) == "acme"


def test_a_scenario_with_a_client_sees_no_event_loop():
    def scenario(cluster):
        assert asyncio._get_running_loop() is None
        Client().close()

    run(scenario)


@pytest.fixture
def writes_at_teardown(etcd_client):
    yield
    etcd_client.put("key")


@simulated
def test_a_dynamic_fixture_is_torn_down_inside_the_simulation(request):
    assert request.getfixturevalue("writes_at_teardown") is None


@simulated
def test_a_plain_test_sees_no_event_loop():
    with pytest.raises(RuntimeError, match="no running event loop"):
        asyncio.get_running_loop()


# Failures and cleanup


def fail(*_):
    raise KeyError("mine")


def fail_in_a_forgotten_thread(cluster):
    assert isinstance(cluster.submit(int, "handled").exception(), ValueError)
    cluster.submit(fail)
    cluster.sleep(1)


def fail_in_a_callback(cluster):
    with Client() as etcd, etcd.lease(5) as lease:
        lease.lost.add_callback(fail)
        cluster[0].kill()
        cluster.sleep(10)


@pytest.mark.parametrize("scenario", [fail, fail_in_a_forgotten_thread, fail_in_a_callback])
def test_an_error_on_any_thread_fails_the_run(scenario):
    with pytest.raises(KeyError, match="mine") as raised:
        run(scenario)
    assert "seed 0" in raised.value.__notes__[-1]


@pytest.mark.parametrize("error", [KeyboardInterrupt, SystemExit])
def test_an_exit_propagates_from_the_scenario(error):
    def scenario(cluster):
        with Client() as etcd, etcd.lock("door"):
            raise error

    with pytest.raises(error):
        run(scenario)


def test_a_deadlock_says_what_each_thread_waits_for():
    def contender(etcd):
        etcd.lock("door").acquire()

    def scenario(cluster):
        with Client() as etcd, etcd.lock("door"):
            cluster.submit(contender, etcd)
            cluster.submit(contender, etcd).result()

    with pytest.raises(SimulationError, match="within 5 virtual s") as raised:
        run(scenario, deadline_seconds=5)
    raised.match(r"Thread scenario on app\n.* in scenario\n  waits for ThreadFuture.result")
    raised.match(r"2 threads contender on app\n.* in contender\n  waits for Lock.acquire")
    assert "Task" not in str(raised.value)


def test_leftover_threads_clean_up_while_the_cluster_runs():
    cleaned = []

    def worker(wait):
        with Client() as etcd:
            try:
                wait(etcd)
            finally:
                cleaned.append(etcd.get("key"))

    def scenario(cluster):
        host = cluster.add_host("worker")
        host.submit(worker, lambda _: cluster.sleep(1000))
        host.submit(worker, lambda etcd: etcd.watch("key").open().next_event())
        cluster.sleep(1)
        host.pause()

    run(scenario)
    assert cleaned == [None, None]


@pytest.mark.sampled(cases=2)
@pytest.mark.parametrize("seed", range(5))
def test_a_busy_client_that_is_never_closed_ends_with_the_simulation(seed):
    def scenario(cluster):
        def write():
            while True:
                with suppress(Exception), etcd.lock("door"):
                    etcd.put_many(dict.fromkeys("abc", "v"), batch_size=1)

        host = cluster.add_host("web")
        etcd = host.call(Client)
        next(chunks := etcd.maintenance.snapshot_chunks())
        for _ in range(3):
            host.submit(write)
        cluster.sleep(0.3)
        if seed % 2:
            host.kill()
        return etcd, chunks

    etcd, chunks = run(scenario, seed=seed)
    with pytest.raises(SimulationError, match="has ended"):
        etcd.get("key")
    etcd.close()
    with warnings.catch_warnings(action="ignore", category=ResourceWarning):
        del etcd, chunks
        gc.collect()


# The real machine


@simulated
def test_what_needs_the_real_machine_is_rejected(etcd_client):
    with pytest.raises(ConfigError, match="cannot be simulated"):
        Client(transport="grpcio")
    with pytest.raises(SimulationError, match="TLS cannot be simulated"):
        Client("https://m1:2379")
    with ThreadPoolExecutor(1) as pool, pytest.raises(SimulationError, match="on a real thread"):
        pool.submit(etcd_client.get, "key").result()
    before = signal.getsignal(signal.SIGTERM)
    etcd_client.close_on_signal()
    assert signal.getsignal(signal.SIGTERM) is before


def test_a_client_from_outside_can_only_be_closed(etcd_member):
    etcd = Client(etcd_member.endpoint)
    etcd.put("held", lease=etcd.lease(600).open())

    def scenario(cluster):
        for use in (partial(etcd.put, "key"), etcd.watch("key").open, etcd.lock("key").acquire):
            with pytest.raises(SimulationError, match="create it in the scenario"):
                use()
            with ThreadPoolExecutor(1) as pool, pytest.raises(SimulationError):  # like FastAPI's
                pool.submit(copy_context().run, etcd.put, "key").result()
        etcd.close()

    run(scenario)
    with Client(etcd_member.endpoint) as other:
        assert other.count("", prefix=True) == 0


def test_a_second_failure_does_not_cut_the_cleanup_short():
    async def scenario(cluster):
        loop = asyncio.get_running_loop()
        loop.call_later(1, int, "first")
        loop.call_later(2, int, "second")
        try:
            await asyncio.sleep(60)
        finally:
            await asyncio.sleep(5)
            cleaned_up.set()

    cleaned_up = threading.Event()
    with pytest.raises(ValueError, match="first"):
        run(scenario)
    assert cleaned_up.is_set()
