"""Fairness when many clients update one key, on a simulated clock without sockets."""

import asyncio
import math
from collections.abc import Awaitable, Callable
from random import Random
from types import SimpleNamespace
from typing import Any, Final

import pytest

from etcd_pinwheel import RangeResult, Txn, TxnResult, WaitTimedOut, mod_revision, put
from etcd_pinwheel.client.aio.recipes import transaction
from etcd_pinwheel.client.core.shared_state import SharedState
from etcd_pinwheel.client.interceptors.options import CallOptions
from etcd_pinwheel.protos.etcdserverpb import InternalRaftRequest, RangeRequest
from etcd_pinwheel.server_stub.apply.ranges import read_range
from tests.support.client.unreliable_store import UnreliableStore
from tests.support.effort import scaled
from tests.support.virtual_time import fresh_loop

READ_SECONDS: Final = 0.00015
COMMIT_SECONDS: Final = 0.0003
"""Server processing time per request."""
WAY_SECONDS: Final = 0.0005
"""One-way latency of a request or response, including the client's own work."""


class Server:
    """A store that serves one request at a time, in the order in which they arrive."""

    def __init__(self, seed: int) -> None:
        self.store = UnreliableStore()
        self.random = Random(seed)
        self._free_at = 0.0

    async def serve(self, way_seconds: float, seconds: float, serve: Callable[[], Any]) -> Any:
        await self._pass(way_seconds)
        now = asyncio.get_running_loop().time()
        self._free_at = max(self._free_at, now) + seconds
        await asyncio.sleep(self._free_at - now)
        answer = serve()
        await self._pass(way_seconds)
        return answer

    async def _pass(self, seconds: float) -> None:
        await asyncio.sleep(seconds * self.random.uniform(0.7, 1.3))


class KV:
    """A minimal client for transactions. It doubles as its core and its caller."""

    has_interceptors = False
    backlog = observer = None
    channel = SimpleNamespace(is_forked=False, history=SimpleNamespace(epoch=0))
    options = CallOptions(timeout=5.0)

    def __init__(self, server: Server, way_seconds: float = WAY_SECONDS) -> None:
        self._core = self.caller = self
        self.shared = SharedState()
        self._server = server
        self._way_seconds = way_seconds

    def full_key(self, key: bytes) -> bytes:
        return key

    def now(self) -> float:
        return asyncio.get_running_loop().time()

    def resolve_timeout(self, timeout: float | None) -> float:
        return self.options.timeout if timeout is None else timeout

    async def range(self, key: bytes, *, revision: int = 0, **_: Any) -> RangeResult:
        request = RangeRequest(key=key, revision=revision)
        reply = await self._server.serve(
            self._way_seconds, READ_SECONDS, lambda: read_range(self._server.store.store, request)
        )
        return RangeResult.of(reply)

    async def commit(self, txn: Txn, **_: Any) -> TxnResult:
        request = InternalRaftRequest(txn=txn.to_request())
        reply = await self._server.serve(
            self._way_seconds, COMMIT_SECONDS, lambda: self._server.store.apply(request)
        )
        return TxnResult.of(reply)


Add = Callable[[KV], Awaitable[object]]


async def add(kv: Any) -> None:
    await transaction.AsyncSharedCounter(kv, "n").add()


async def add_by_hand(kv: KV) -> None:
    """Run a plain compare-and-swap loop, with no backoff and no deadline."""
    while True:
        found = await kv.range(b"n")
        old, changed_at = (int(found[0].value), found[0].mod_revision) if found.kvs else (0, 0)
        txn = Txn().when(mod_revision("n") == changed_at).then(put("n", str(old + 1)))
        if await kv.commit(txn):
            return


def additions(how: Add, clients: int, seed: int, seconds: float = 1.0) -> list[int]:
    """Let clients add as often as they can; return how often each did."""
    server = Server(seed)
    done = [0] * clients

    async def work(number: int) -> None:
        kv = KV(server)
        while kv.now() < seconds:
            await how(kv)
            done[number] += 1

    async def work_together() -> None:
        await asyncio.gather(*map(work, range(clients)))

    fresh_loop(seed).run_until_complete(work_together())
    counted = server.store.get(b"n")
    assert counted is not None
    assert int(counted.value) == sum(done), "none is lost"
    return done


@pytest.mark.parametrize("seed", range(scaled(1, 2)))
@pytest.mark.parametrize("clients", scaled([4], [4, 8]))
@pytest.mark.scaled
def test_contending_updates_are_as_fast_as_a_manual_retry_loop(clients: int, seed: int) -> None:
    ours, by_hand = additions(add, clients, seed), additions(add_by_hand, clients, seed)
    assert min(ours) > max(ours) / 3
    assert sum(ours) > 0.9 * sum(by_hand)


@pytest.mark.parametrize("rivals", [1, 4])
def test_a_client_with_many_callers_starves_no_other(rivals: int) -> None:
    """The other client is slightly farther away, so it loses every direct race."""
    server, done = Server(0), [0, 0]
    clients: list[Any] = [KV(server, 10 * WAY_SECONDS), KV(server, 12 * WAY_SECONDS)]

    async def work(number: int) -> None:
        while (kv := clients[number]).now() < 3.0:
            await transaction.update(kv, "n", lambda _: "new", None, "safe", 1.0)
            done[number] += 1

    async def work_together() -> None:
        await asyncio.gather(*map(work, [0] * 4 + [1] * rivals))

    fresh_loop().run_until_complete(work_together())
    assert min(done) > max(done) / 20


def test_a_rerun_sees_the_latest_values(monkeypatch: pytest.MonkeyPatch) -> None:
    """After a backoff it rereads. Without one, it reuses what the failed commit read."""
    server = Server(0)
    kv: Any = KV(server)
    pauses = iter([0.0, 1.0, 0.0, 1.0])
    ages: list[float] = []

    async def write() -> None:
        while True:
            await KV(server).commit(Txn().then(put("clock", str(kv.now()))))

    def change(old: bytes | None) -> str:
        ages.append(kv.now() - float(old or 0))
        return "late"

    async def update() -> None:
        writer = asyncio.ensure_future(write())
        await asyncio.sleep(1.0)
        with pytest.raises(WaitTimedOut, match="timed out after 5 attempt"):
            await transaction.update(kv, "clock", change, None, "safe", None)
        writer.cancel()

    monkeypatch.setattr(transaction, "pause_seconds", lambda *_: next(pauses, math.inf))
    fresh_loop().run_until_complete(update())
    assert len(ages) == 5
    assert max(ages) < 10 * WAY_SECONDS


def test_backoff_does_not_grow_with_the_number_of_runs() -> None:
    """Backoff depends on an attempt's duration, and half of the retries are immediate."""
    random = Random(0)
    pauses = [transaction.pause_seconds(random, 0.01) for _ in range(1000)]
    assert 400 < pauses.count(0.0) < 600
    assert 0.03 < max(pauses) <= 0.04
