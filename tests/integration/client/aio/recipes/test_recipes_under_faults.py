"""Recipes under cancellation, badly timed closes and data written by other clients."""

import asyncio
import json
import signal
import subprocess
import sys
import textwrap
import threading
from collections.abc import Callable
from dataclasses import dataclass, field
from queue import SimpleQueue
from typing import Any

import pytest
from pydantic import BaseModel, ConfigDict

from etcd_pinwheel import (
    AsyncClient,
    Client,
    InvalidArgument,
    SettingsError,
    WaitTimedOut,
)
from etcd_pinwheel.server_stub.local import LocalMember
from tests.support.waiting import eventually, eventually_async

pytestmark = pytest.mark.process

WAIT_SECONDS = 30.0
SHORT = 0.1
WEB = "10.0.0.7:80"


@dataclass(frozen=True)
class Db:
    size: int = 1


class Free(BaseModel):
    model_config = ConfigDict(extra="allow")


@dataclass(frozen=True)
class Limits:
    db: Db = field(default_factory=Db)
    more: Free = field(default_factory=Free)


def calls_of(client: Any) -> int:
    return sum(endpoint.calls for endpoint in client.endpoints.values())


def test_settings_wait_for_the_first_release(etcd: Any, direct: Client) -> None:
    with etcd.settings("billing", report=False) as settings:
        before = calls_of(etcd)
        with pytest.raises(WaitTimedOut):
            settings.wait_for(lambda now: "a" in now, timeout=0.5)
        assert calls_of(etcd) < before + 5, "and do not ask all the time"
        direct.releases("billing").publish({"a": 1})
        settings.wait_for(lambda now: "a" in now, timeout=WAIT_SECONDS)


def test_settings_recover_after_the_pointer_is_repaired(etcd: Any, direct: Client) -> None:
    releases = direct.releases("billing")
    releases.publish({"a": 1})
    pointer = direct.get("settings/billing/default/current")
    assert pointer is not None
    with etcd.settings("billing") as settings:
        direct.put(pointer.key, "12")
        eventually(lambda: "pointer" in settings.last_error, WAIT_SECONDS)
        direct.put(pointer.key, pointer.value)
        releases.publish({"a": 2})
        settings.wait_for(lambda now: now.a == 2, timeout=WAIT_SECONDS)
    with pytest.raises(InvalidArgument, match="closed"):
        settings.wait_for(lambda now: now.a == 3)


def test_recipes_with_one_name_do_not_block_each_other(etcd: Any) -> None:
    etcd.queue("n").put("x")
    with etcd.double_barrier("n", 1), etcd.party("n", "me"), etcd.queue("n").take(ttl=60):
        pass
    with etcd.lock("n", ttl=60, timeout=WAIT_SECONDS):
        pass


def test_a_third_client_waits_for_the_next_round(etcd: Any) -> None:
    order: SimpleQueue[str] = SimpleQueue()
    inside, leave = threading.Barrier(3), threading.Event()

    def take_part(name: str) -> None:
        with etcd.double_barrier("b", 2, timeout=WAIT_SECONDS):
            order.put(name)
            if name != "late":
                inside.wait(WAIT_SECONDS)
                leave.wait(WAIT_SECONDS)

    threads = [threading.Thread(target=take_part, args=(name,)) for name in ("one", "two")]
    for thread in threads:
        thread.start()
    inside.wait(WAIT_SECONDS)
    with pytest.raises(WaitTimedOut):
        etcd.double_barrier("b", 2, timeout=SHORT).enter()
    leave.set()
    for thread in threads:
        thread.join(WAIT_SECONDS)
        assert not thread.is_alive()
    assert {order.get(), order.get()} == {"one", "two"}


def test_a_mapping_can_be_iterated_over_while_it_changes(etcd: Any, direct: Client) -> None:
    for number in range(10):
        direct.put(f"a/{number}", str(number))
    with etcd.mirror("a/", int) as mirror:
        seen = 0
        for _ in mirror.items():
            if not seen:
                direct.delete("a/", prefix=True)
                mirror.wait_for(lambda keys: not len(keys), timeout=WAIT_SECONDS)
            seen += 1
        assert seen == 10


def test_closing_in_a_callback(etcd: Any, direct: Client, api: str) -> None:
    closed: SimpleQueue[int] = SimpleQueue()
    with etcd.mirror("a/", str) as mirror:
        inner = getattr(mirror, "_inner", mirror)

        def close(_: Any) -> None:
            if api == "sync":
                inner.close()
                closed.put(etcd.put("after", "1").revision)
            else:
                closed.put(0)

        mirror.add_callback(close)
        direct.put("a/x", "1")
        closed.get(timeout=WAIT_SECONDS)
    assert mirror["a/x"] == "1"


def test_the_client_may_be_closed_in_a_callback(server: LocalMember, direct: Client) -> None:
    client = Client(server.endpoint)
    closed = threading.Event()
    before = set(direct.leases.list())
    client.lease(60).open()
    mirror = client.mirror("a/").open()
    mirror.add_callback(lambda _: (client.close(timeout=WAIT_SECONDS), closed.set()))
    direct.put("a/x", "1")
    assert closed.wait(WAIT_SECONDS)
    client.close()
    assert set(direct.leases.list()) <= before, "earlier leases may have expired"


async def test_finished_waits_are_not_retained(server: LocalMember) -> None:
    async with AsyncClient(server.endpoint) as etcd:
        for _ in range(20):
            await etcd.barrier("open").wait()
        await asyncio.sleep(0)
        assert not etcd._core._running


async def test_a_canceled_worker_leaves_no_claim(server: LocalMember, direct: Client) -> None:
    queue = direct.queue("jobs")
    queue.put("x")
    async with AsyncClient(server.endpoint) as etcd, etcd.lease(ttl=60) as lease:
        for _ in range(20):
            taking = asyncio.ensure_future(etcd.queue("jobs").take(lease=lease).open())
            await asyncio.sleep(0.002)
            taking.cancel()
            (result,) = await asyncio.gather(taking, return_exceptions=True)
            if not isinstance(result, BaseException):
                await result.nack(delay=0)
        async with etcd.queue("jobs").take(lease=lease, timeout=WAIT_SECONDS) as job:
            assert job.text == "x"


def test_metadata_has_to_be_json(etcd: Any, direct: Client) -> None:
    with pytest.raises(InvalidArgument, match="metadata"):
        etcd.register("web", WEB, metadata={"x": {1}}).open()
    with etcd.register("web", WEB, drain=0) as me:
        with pytest.raises(InvalidArgument, match="metadata"):
            me.update(metadata={"x": {1}})
        eventually(lambda: me.registered)
    assert direct.count("services/", prefix=True) == 0


def test_a_failing_health_check_reports_its_cause(etcd: Any, work: Callable[[Any], Any]) -> None:
    def fails() -> None:
        raise OSError("the disk is gone")

    with etcd.register("web", WEB, check=work(fails), check_interval=0.05, drain=0) as me:
        assert not me.registered
        assert "the disk is gone" in me.last_error


async def test_health_checks_continue_after_an_internal_cancellation(server: LocalMember) -> None:
    calls = []

    async def check() -> None:
        calls.append(None)
        if len(calls) == 1:
            raise asyncio.CancelledError

    async with (
        AsyncClient(server.endpoint) as etcd,
        etcd.register("web", WEB, check=check, check_interval=0.02, drain=0) as me,
    ):
        async with etcd.services("web") as web:
            await web.wait_for(len, timeout=WAIT_SECONDS)
        # Other clients may see the key before the writer gets its response
        await eventually_async(lambda: me.registered, WAIT_SECONDS)
        assert len(calls) > 1


def test_closing_does_not_wait_for_a_callback_that_blocks(
    server: LocalMember, direct: Client
) -> None:
    client, called, goes_on = Client(server.endpoint), threading.Event(), threading.Event()
    mirror = client.mirror("a/").open()
    released: SimpleQueue[bool] = SimpleQueue()
    mirror.add_callback(lambda _: (called.set(), released.put(goes_on.wait(WAIT_SECONDS))))
    direct.put("a/x", "1")
    assert called.wait(WAIT_SECONDS)
    client.close(timeout=0)
    goes_on.set()
    assert released.get(timeout=WAIT_SECONDS), "close() waited until the callback gave up"


def test_addresses_registered_by_other_clients_are_parsed(etcd: Any, direct: Client) -> None:
    direct.put("services/web/x", json.dumps({"Addr": "10.0.0.1"}))
    direct.put("services/web/y", json.dumps({"Addr": WEB, "Metadata": {"weight": -1}}))
    direct.put("services/web/z", json.dumps({"Addr": WEB}))
    with etcd.services("web") as web:
        assert list(web) == ["z"]
        assert web.pick().address == WEB


@pytest.mark.sampled(cases=1)
@pytest.mark.parametrize("clients", [1, 2])
def test_sigterm_with_asyncio(clients: int, server: LocalMember, direct: Client) -> None:
    by_name = server.endpoint.replace("127.0.0.1", "localhost")  # the release at exit resolves it
    program = f"""
        import asyncio, signal
        from etcd_pinwheel import AsyncClient

        async def main():
            all = [AsyncClient({by_name!r}) for _ in range({clients})]
            for number, etcd in enumerate(all):
                etcd.close_on_signal(drain=0.01)
                await etcd.lock(f"door-{{number}}", ttl=60).open()
            print("holds all", flush=True)
            await asyncio.sleep(60)

        asyncio.run(main())
    """
    pipes = {"stdout": subprocess.PIPE, "stderr": subprocess.PIPE}
    process = subprocess.Popen([sys.executable, "-c", textwrap.dedent(program)], text=True, **pipes)
    try:
        assert process.stdout.readline() == "holds all\n"
        process.send_signal(signal.SIGTERM)
        assert process.communicate(timeout=WAIT_SECONDS) == ("", ""), "and no traceback"
        assert process.returncode == 143
        assert direct.count("door", prefix=True) == 0
    finally:
        process.kill()
        process.wait()


def test_sigterm_that_does_not_wake_the_event_loop() -> None:
    """A signal to another thread has the same effect as a signal just before the loop blocks."""
    program = """
        import asyncio, signal, threading
        from etcd_pinwheel import AsyncClient

        async def main():
            AsyncClient("127.0.0.1:1").close_on_signal()
            threading.Timer(0.5, signal.raise_signal, [signal.SIGTERM]).start()
            await asyncio.Event().wait()

        asyncio.run(main())
    """
    ended = subprocess.run([sys.executable, "-c", textwrap.dedent(program)], timeout=WAIT_SECONDS)
    assert ended.returncode == 143


async def test_a_canceled_registration_is_removed(server: LocalMember) -> None:
    async with AsyncClient(server.endpoint) as etcd:
        for seconds in (0.0, 0.001, 0.002, 0.005, 0.01):
            opening = asyncio.ensure_future(etcd.register("web", WEB, drain=0).open())
            await asyncio.sleep(seconds)
            opening.cancel()
            (result,) = await asyncio.gather(opening, return_exceptions=True)
            if not isinstance(result, BaseException):
                await result.close()
        assert not etcd._core._running
        assert await etcd.count("services/", prefix=True) == 0


def test_a_slow_callback_blocks_nothing_else(etcd: Any, direct: Client, work: Any) -> None:
    called, goes_on = threading.Event(), threading.Event()
    changes: list[str] = []

    def slow(change: Any) -> None:
        changes.append(str(change.value))
        called.set()

    with etcd.mirror("a/", str) as mirror:
        mirror.add_callback(
            lambda change: (slow(change), work(lambda: goes_on.wait(WAIT_SECONDS))())[1]
        )
        direct.put("a/x", "1")
        assert called.wait(WAIT_SECONDS)
        for value in ("2", "3"):
            direct.put("a/x", value)
        mirror.wait_for(lambda now: now["a/x"] == "3", timeout=WAIT_SECONDS)
        goes_on.set()
        eventually(lambda: len(changes) > 1, WAIT_SECONDS)
    assert changes == ["1", "3"], "and it gets the latest value"


def test_an_unopened_view_raises(etcd: Any) -> None:
    for use in (
        dict,
        len,
        lambda mirror: mirror.snapshot(),
        lambda mirror: mirror.changes(),
        lambda mirror: mirror.wait_for(lambda _: False),
    ):
        with pytest.raises(InvalidArgument, match="is not open"):
            use(etcd.mirror("a/"))
    with pytest.raises(InvalidArgument, match="is not open"):
        etcd.services("web").pick()


def test_deleted_settings_keep_their_last_values(etcd: Any, direct: Client) -> None:
    direct.releases("billing").publish({"a": 1})
    with etcd.settings("billing", defaults={"a": 0}) as settings:
        direct.delete("settings/", prefix=True)
        eventually(lambda: "disappeared" in settings.last_error, WAIT_SECONDS)
        assert settings.current.a == 1
        direct.releases("billing").publish({"a": 2})
        settings.wait_for(lambda now: now.a == 2, timeout=WAIT_SECONDS)
        eventually(lambda: not settings.last_error, WAIT_SECONDS)


def test_a_missing_release_does_not_prevent_the_next_one(etcd: Any) -> None:
    releases = etcd.releases("billing")
    releases.publish({"a": 1})
    etcd.delete("settings/billing/default/releases/0000000001")
    assert releases.publish({"a": 2}).number == 2


def test_unknown_names_are_not_published(etcd: Any) -> None:
    releases = etcd.releases("billing", Limits)
    with pytest.raises(SettingsError, match=r"has no db\.poolsize"):
        releases.publish({"db": {"poolsize": 3}})
    etcd.releases("billing").publish({"db": {"poolsize": 3}})
    assert releases.rollback(1).number == 2, "it was published for another model"
    etcd.releases("common").publish({"others need": "this"})
    inheriting = etcd.releases("billing", Limits, inherits="common")
    assert inheriting.publish({"db": {"size": 3}, "more": {"any": 1}}).number == 3


def test_a_missing_path_is_rejected(etcd: Any) -> None:
    settings = etcd.settings("billing", Limits)
    settings.on_change("db.poolsize")(print)
    with pytest.raises(InvalidArgument, match="poolsize"):
        settings.open()


def test_a_blocking_client_rejects_async_functions(server: LocalMember) -> None:
    async def nothing(_: Any = None) -> None: ...

    with Client(server.endpoint) as etcd:
        with pytest.raises(InvalidArgument, match="AsyncClient"):
            etcd.transact(nothing)
        with pytest.raises(InvalidArgument, match="AsyncClient"):
            etcd.register("web", WEB, check=nothing)


async def test_asyncio_accepts_sync_and_async_functions(
    server: LocalMember, direct: Client
) -> None:
    seen: asyncio.Queue[Any] = asyncio.Queue()
    direct.releases("billing").publish({"key": "secret://key"})
    async with AsyncClient(server.endpoint) as etcd:
        settings = etcd.settings("billing", resolve=lambda name: f"the {name}")
        settings.on_change("b")(seen.put)
        async with settings, etcd.register("web", WEB, check=lambda: True, drain=0) as me:
            assert settings.current.key == "the key"
            assert me.registered
            await etcd.releases("billing").publish({"b": 1})
            assert await asyncio.wait_for(seen.get(), WAIT_SECONDS) == 1


@pytest.mark.filterwarnings("ignore:.*fork.*:DeprecationWarning")
def test_a_forked_child_gets_an_error(server: LocalMember) -> None:
    program = f"""
        import os
        from etcd_pinwheel import Client, ClientForked

        def told(use):
            try:
                use()
            except ClientForked:
                return True

        with Client({server.endpoint!r}) as etcd:
            with (
                etcd.services("web") as web,
                etcd.settings("billing", defaults={{"a": 1}}) as settings,
                etcd.register("web", "{WEB}", drain=0) as me,
            ):
                web.wait_for(len)
                if child := os.fork():
                    status = os.waitstatus_to_exitcode(os.waitpid(child, 0)[1])
                    assert status == 0, status
                    assert me.registered and web.pick()
                else:
                    assert told(web.pick) and told(lambda: settings.current)
                    assert told(me.set_ready) and not me.registered and not web.synced
    """
    program = textwrap.dedent(program)
    done = subprocess.run(
        [sys.executable, "-W", "ignore", "-c", program],
        timeout=WAIT_SECONDS,
        capture_output=True,
        text=True,
        check=False,
    )
    assert done.returncode == 0, done.stderr
