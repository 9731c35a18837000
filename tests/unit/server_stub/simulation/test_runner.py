"""``simulate``: results, failures, cleanup, and what it rejects."""

import asyncio
import gc
import signal
import tempfile
import threading
from contextlib import asynccontextmanager, closing, suppress

import psutil
import pytest

from etcd_pinwheel import AsyncClient, Client, ConfigError
from etcd_pinwheel.testing import LocalMemberError, SimulationError, simulate

pytestmark = pytest.mark.usefixtures("default_transport")


async def get_seed(cluster):
    return cluster.seed


def test_a_value_survives_the_leader():
    async def scenario(cluster):
        async with AsyncClient(cluster.endpoints) as etcd:
            await etcd.put("color", "blue")
            leader = await cluster.wait_for_leader()
            leader.kill()
            await asyncio.sleep(60)
            return await etcd.get("color")

    assert simulate(scenario, seed=7, size=3).text == "blue"


def test_killed_members_log_nothing(caplog):
    async def scenario(cluster):
        async with AsyncClient(cluster.endpoints) as etcd:
            await etcd.put("key")
        caplog.clear()
        for member in cluster:
            member.kill()
        await asyncio.sleep(5)

    simulate(scenario, seed=0)
    assert caplog.messages == []


def test_the_variable_supplies_only_a_missing_seed(monkeypatch):
    monkeypatch.setenv("PINWHEEL_SEED", "12")
    assert (simulate(get_seed, size=1), simulate(get_seed, seed=0, size=1)) == (12, 0)
    monkeypatch.setenv("PINWHEEL_SEED", "twelve")
    with pytest.raises(ValueError, match="PINWHEEL_SEED must be an integer"):
        simulate(get_seed)


def test_a_failure_has_the_seed_a_replay_command_and_a_short_timeline(request):
    async def scenario(cluster):
        (await cluster.wait_for_leader()).kill()
        for _ in range(20):
            async with AsyncClient(cluster.endpoints) as etcd:
                await etcd.get("key")
        raise KeyError("mine")

    with pytest.raises(KeyError, match="mine") as raised:
        simulate(scenario, seed=7)
    [note] = raised.value.__notes__
    summary, replay, *timeline = note.splitlines()
    assert "seed 7" in summary
    assert "PINWHEEL_SEED=7" in replay
    assert request.node.name in replay
    assert (note.count(" kill\n"), note.count(" elected ")) == (1, 2)
    assert "endpoint_connected endpoint='m" in note
    assert len(timeline) < 30
    assert max(map(len, timeline)) <= 72


def test_a_stuck_scenario_says_what_each_task_waits_for():
    @asynccontextmanager
    async def door(etcd):
        yield await etcd.lock("door").acquire()

    async def contender(etcd):
        async with door(etcd):
            pass

    async def scenario(cluster):
        async with AsyncClient() as etcd, etcd.lock("door"), asyncio.TaskGroup() as tasks:
            for _ in range(2):
                tasks.create_task(contender(etcd))
            await asyncio.Event().wait()

    with pytest.raises(SimulationError, match="within 5 virtual s") as raised:
        simulate(scenario, seed=0, size=1, deadline_seconds=5)
    raised.match(
        r"Task scenario on app\n  at test_runner.py:\d+ in scenario\n  waits for Event.wait"
    )
    raised.match(
        r"2 tasks contender on app\n.* in contender\n.* in door\n  waits for AsyncLock.acquire"
    )


@pytest.mark.parametrize("seconds", [1, 100], ids=["finishes", "is stuck"])
def test_an_error_in_a_task_that_nothing_awaits_fails_the_run(seconds):
    async def fail(text):
        raise KeyError(text)

    async def scenario(cluster):
        handled = asyncio.create_task(fail("handled"))
        cluster.add_host("worker").create_task(fail("forgotten"))
        await asyncio.sleep(1)
        with suppress(KeyError):
            await handled
        await asyncio.sleep(seconds)

    with pytest.raises(KeyError, match="forgotten"):
        simulate(scenario, seed=0, size=1, deadline_seconds=5)


def test_broken_and_open_connections_of_an_application_server_do_not_fail_the_run():
    async def serve(reader, writer):
        with closing(writer):
            writer.write(writer.get_extra_info("socket").getpeername()[0].encode())
            await reader.read()

    async def scenario(cluster):
        await asyncio.start_server(serve, port=2379)
        for _ in range(2):
            cluster.reset_connections(cluster.app)
            reader, writer = await asyncio.open_connection("localhost", 2379)
            with closing(writer):
                assert await reader.read(99) == cluster.app.address.encode()

    simulate(scenario, seed=0, size=1)


def test_a_real_thread_causes_a_warning():
    async def scenario(cluster):
        loop, called = asyncio.get_running_loop(), asyncio.Event()
        thread = threading.Thread(target=loop.call_soon_threadsafe, args=[called.set])
        thread.start()
        thread.join()
        await called.wait()

    with pytest.warns(RuntimeWarning, match="real thread"):
        simulate(scenario, seed=0, size=1)


def test_close_on_signal_leaves_the_real_handler_alone():
    async def scenario(cluster):
        async with AsyncClient() as etcd:
            etcd.close_on_signal()

    before = signal.getsignal(signal.SIGTERM)
    simulate(scenario, seed=0, size=1)
    assert signal.getsignal(signal.SIGTERM) is before


@pytest.fixture
def isolated(etcd_cluster):
    heal = etcd_cluster.isolate(etcd_cluster[0])
    yield etcd_cluster[0]
    assert etcd_cluster[0].is_alive
    heal()


@pytest.mark.etcd_simulation
async def test_a_fixture_is_torn_down_inside_the_simulation(etcd_cluster, isolated):
    assert await etcd_cluster.wait_for_leader(other_than=isolated)


def test_leftover_tasks_and_generators_clean_up_while_the_cluster_runs():
    cleaned = []

    async def worker():
        async with AsyncClient() as etcd:
            for _ in range(2):
                with suppress(asyncio.CancelledError):
                    await asyncio.Event().wait()
            cleaned.append(await etcd.get("key"))

    async def numbers():
        try:
            yield 1
        finally:
            cleaned.append("generator")

    async def scenario(cluster):
        host = cluster.add_host("worker")
        host.create_task(worker())
        await asyncio.sleep(1)
        host.pause()
        await anext(generator := numbers())
        return generator

    simulate(scenario, seed=0, size=1)
    assert cleaned == [None, "generator"]


@pytest.mark.parametrize("error", [ValueError, KeyboardInterrupt, asyncio.CancelledError])
def test_a_failed_run_leaves_no_files_threads_or_tasks(error, tmp_path, monkeypatch, caplog):
    monkeypatch.setattr(tempfile, "tempdir", str(tmp_path))
    threads = set(threading.enumerate())

    async def scenario(cluster):
        assert any(tmp_path.iterdir())
        assert set(threading.enumerate()) <= threads
        cluster[0].pause()
        cluster[1].slow_disk(1000)
        cluster[2].kill()
        cluster[2].launch()
        await asyncio.sleep(3)
        raise error

    with pytest.raises(error):
        simulate(scenario, seed=0)
    gc.collect()
    assert not any(tmp_path.iterdir())
    assert not [each for each in psutil.Process().open_files() if str(tmp_path) in each.path]
    assert not [each for each in caplog.records if each.name == "asyncio"]


@pytest.mark.parametrize(
    ("create", "error"),
    [
        (Client, SimulationError),
        (lambda: AsyncClient(transport="grpcio"), ConfigError),
        (lambda: AsyncClient(grpc_options={"grpc.enable_retries": 0}), ConfigError),
        (lambda: AsyncClient("https://m1:2379"), SimulationError),
        (lambda: AsyncClient(discovery_srv="etcd.test"), SimulationError),
    ],
)
def test_a_client_that_needs_the_real_machine_is_rejected_when_created(create, error):
    async def scenario(cluster):
        create()

    with pytest.raises(error, match="cannot be simulated"):
        simulate(scenario, seed=0, size=1)


def test_a_blocking_client_from_outside_is_rejected_when_used(etcd_client):
    async def scenario(cluster):
        for use in (
            lambda: etcd_client.get("key"),
            lambda: etcd_client.watch("key").open(),
            lambda: etcd_client.lock("key").acquire(),
        ):
            with pytest.raises(SimulationError, match="use AsyncClient"):
                use()

    simulate(scenario, seed=0, size=1)
    assert etcd_client.get("key") is None


def test_an_async_client_from_outside_is_rejected_when_used():
    etcd = AsyncClient()
    with pytest.raises(SimulationError, match="create it in the scenario"):
        simulate(lambda _: etcd.get("key"), seed=0, size=1)


async def test_simulate_is_rejected_inside_an_event_loop():
    with pytest.raises(SimulationError, match="inside a running event loop"):
        simulate(get_seed)


@pytest.mark.parametrize(
    ("arguments", "error", "text"),
    [
        ({"scenario": None}, TypeError, "async function"),
        ({"seed": "7"}, TypeError, "seed must"),
        ({"size": 0}, ValueError, "size must"),
        ({"size": 1000}, ValueError, "size must"),
        ({"deadline_seconds": 0}, ValueError, "deadline_seconds must"),
        ({"deadline_seconds": None}, ValueError, "deadline_seconds must"),
        ({"scenario": lambda cluster: cluster.isolate(None)}, TypeError, "member or host"),
        ({"scenario": lambda cluster: cluster.partition(*cluster)}, TypeError, "list of hosts"),
        ({"flags": "--max-txn-ops=10"}, TypeError, "list of strings"),
        ({"flags": ["--no-such-flag"]}, LocalMemberError, "no-such-flag"),
    ],
)
def test_invalid_arguments_are_rejected(arguments, error, text):
    with pytest.raises(error, match=text):
        simulate(**{"scenario": get_seed, "size": 1, **arguments})
