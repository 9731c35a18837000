"""Measure the CPU time that the client's layers add to a request, using an instant stub.

The throughput benchmark measures whole requests and is sensitive to other load on the machine.
This benchmark uses no network and is stable on a busy machine. Run it before and after a change to
the request path: ``python -m benchmarks overhead``.
"""

import argparse
import asyncio
import time
import weakref
from collections.abc import Awaitable, Callable, Mapping
from math import inf
from random import Random
from typing import Any

from benchmarks.client.throughput.worker import KEYS, VALUE
from benchmarks.support import report
from etcd_pinwheel.balancers.api import DoneInfo, PickInfo, RequestKind
from etcd_pinwheel.benchmarks.reporting.tables import Table
from etcd_pinwheel.client.aio.drivers.core import AsyncCore
from etcd_pinwheel.client.aio.drivers.runtime import AsyncRuntime
from etcd_pinwheel.client.aio.kv import AsyncKV
from etcd_pinwheel.client.balancing import BUILT_IN
from etcd_pinwheel.client.channel.channel import Channel
from etcd_pinwheel.client.channel.endpoint_view import ConnectivityState
from etcd_pinwheel.client.channel.subchannel import Subchannel, SubchannelChanged
from etcd_pinwheel.client.config import Config
from etcd_pinwheel.client.core.assembly import assemble
from etcd_pinwheel.client.endpoints import Endpoint
from etcd_pinwheel.client.runtime.flow import Flow
from etcd_pinwheel.client.sync.drivers.core import SyncCore
from etcd_pinwheel.client.sync.drivers.runtime import SyncRuntime
from etcd_pinwheel.client.sync.kv import KV
from etcd_pinwheel.protos.etcdserverpb import (
    PutRequest,
    PutResponse,
    RangeRequest,
    RangeResponse,
    ResponseHeader,
)
from etcd_pinwheel.protos.mvccpb import KeyValue
from etcd_pinwheel.protos.rpc import Rpc
from etcd_pinwheel.protos.rpcs import KV_PUT, KV_RANGE

KEY = KEYS[0]
CALLS = 2_000
REPEATS = 5
"""Only the fastest repeat counts, because other processes can only slow one down."""
ROUNDS = 20
"""Enough rounds that each case is measured at least once while the machine is idle."""

HEADER = ResponseHeader(cluster_id=2**63, member_id=2**62, revision=123_456, raft_term=2)
STORED = KeyValue(key=KEY, value=VALUE, create_revision=7, mod_revision=123_456, version=9)
RESPONSES = {
    KV_PUT.path: PutResponse(header=HEADER).SerializeToString(),
    KV_RANGE.path: RangeResponse(header=HEADER, kvs=[STORED], count=1).SerializeToString(),
}


class InstantConnection:
    """A stub that responds immediately. Like a transport, it serializes and parses messages."""

    def unary(self, rpc: Rpc[Any, Any]) -> Callable[..., Any]:
        parse = rpc.reply.FromString
        reply = RESPONSES.get(rpc.path, b"")  # balancer probes get an empty response

        def call(
            request: Any, timeout: float | None, metadata: Any, overdue_after: Any = None
        ) -> Any:
            request.SerializeToString()
            return parse(reply)

        return call


class InstantAioConnection(InstantConnection):
    """The instant stub for asyncio."""

    def unary(self, rpc: Rpc[Any, Any]) -> Callable[..., Any]:
        respond = super().unary(rpc)

        async def call(*request: Any) -> Any:
            return respond(*request)

        return call


class InstantRuntime(SyncRuntime):
    """The blocking runtime, without a network."""

    def open(self, subchannel: Subchannel, changed: weakref.WeakMethod[SubchannelChanged]) -> None:
        connect(subchannel, InstantConnection(), changed)

    def close(self, subchannel: Subchannel) -> None:
        subchannel.handle = None

    def spawn[T](self, flow: Flow[T], then: Callable[[T], None]) -> None:
        """Run a probe or a cluster ID check at once, so that no thread disturbs the measurement."""
        response = None
        try:
            while True:
                step: Any = flow.send(response)
                response = step.rpc.reply()
        except StopIteration as stop:
            then(stop.value)


class InstantAioRuntime(AsyncRuntime):
    """The asyncio runtime, without a network."""

    def open(self, subchannel: Subchannel, changed: weakref.WeakMethod[SubchannelChanged]) -> None:
        connect(subchannel, InstantAioConnection(), changed)


def connect(
    subchannel: Subchannel, channel: object, changed: weakref.WeakMethod[SubchannelChanged]
) -> None:
    subchannel.handle = channel
    if report_change := changed():
        report_change(subchannel, ConnectivityState.READY, "")


def sync_client() -> KV:
    """Return the part of ``Client`` that is measured, without a network."""
    runtime = InstantRuntime(Config())
    return KV(SyncCore(runtime, assemble(Config(), runtime)))


def aio_client() -> AsyncKV:
    """Return the part of ``AsyncClient`` that is measured, without a network."""
    runtime = InstantAioRuntime(Config())
    return AsyncKV(AsyncCore(runtime, assemble(Config(), runtime)))


def bare_calls(connection: InstantConnection) -> tuple[Callable[[], Any], Callable[[], Any]]:
    """Return a put and a get that only handle messages."""
    put, get = connection.unary(KV_PUT), connection.unary(KV_RANGE)
    return (
        lambda: put(PutRequest(key=KEY, value=VALUE), 5.0, None),
        lambda: get(RangeRequest(key=KEY), 5.0, None),
    )


def cost_us(call: Callable[[], Any]) -> float:
    """Return a call's CPU time in microseconds."""
    fastest = float("inf")
    for _ in range(REPEATS):
        began = time.process_time()
        for _ in range(CALLS):
            call()
        fastest = min(fastest, time.process_time() - began)
    return fastest / CALLS * 1e6


async def cost_aio_us(call: Callable[[], Awaitable[Any]]) -> float:
    """Return an awaited call's CPU time in microseconds."""
    fastest = float("inf")
    for _ in range(REPEATS):
        began = time.process_time()
        for _ in range(CALLS):
            await call()
        fastest = min(fastest, time.process_time() - began)
    return fastest / CALLS * 1e6


async def measure_aio() -> list[tuple[str, float, float]]:
    put, get = bare_calls(InstantAioConnection())
    etcd = aio_client()
    return [
        (
            "put, asyncio",
            await cost_aio_us(put),
            await cost_aio_us(lambda: etcd.put(KEY, VALUE)),
        ),
        ("get, asyncio", await cost_aio_us(get), await cost_aio_us(lambda: etcd.get(KEY))),
    ]


def measure() -> list[tuple[str, float, float]]:
    put, get = bare_calls(InstantConnection())
    etcd = sync_client()
    return [
        ("put, threads", cost_us(put), cost_us(lambda: etcd.put(KEY, VALUE))),
        ("get, threads", cost_us(get), cost_us(lambda: etcd.get(KEY))),
    ]


def fastest(rounds: list[list[tuple[str, float, float]]]) -> list[tuple[str, float, float]]:
    """Return the minimum of each result over the rounds."""
    return [
        (names[0], min(bare), min(total))
        for names, bare, total in (zip(*rows, strict=True) for rows in zip(*rounds, strict=True))
    ]


def overhead_table(rows: list[tuple[str, float, float]]) -> Table:
    return Table(
        "Client overhead per request (µs of CPU time)",
        ("Request", "Serialization only", "With the client", "Overhead"),
        [
            (name, f"{bare:.1f}", f"{total:.1f}", f"{total - bare:.1f}")
            for name, bare, total in rows
        ],
    )


def pick_us(policy: str) -> float:
    """Return the cost of a pick among three members and its bookkeeping, in microseconds."""
    runtime = InstantRuntime(Config())
    channel = Channel(BUILT_IN[policy].build(Random(1), {}), runtime)
    runtime.channel = channel
    channel.set_endpoints([Endpoint(f"10.0.0.{number}:2379") for number in (1, 2, 3)])
    now, read = time.monotonic(), PickInfo(RequestKind.LINEARIZABLE_READ, is_small=True)

    def call() -> None:
        nonlocal now
        subchannel = channel.pick(read, now)
        assert subchannel is not None
        now += 0.0002
        channel.done(subchannel, DoneInfo(read, None, 0.0002), now)

    cost = cost_us(call) - cost_us(lambda: None)
    channel.close()
    runtime.stop()
    return cost


def picks_us(rounds: int = ROUNDS) -> dict[str, float]:
    """Return the cost of a pick with each policy: the minimum over all rounds."""
    minimums = dict.fromkeys(BUILT_IN, inf)
    for _ in range(rounds):
        minimums = {policy: min(before, pick_us(policy)) for policy, before in minimums.items()}
    return minimums


def picks_table(picks: Mapping[str, float]) -> Table:
    return Table(
        "Balancer overhead with three endpoints (µs of CPU time)",
        ("Balancer", "Per request"),
        [(policy, f"{cost:.2f}") for policy, cost in picks.items()],
    )


def main() -> None:
    argparse.ArgumentParser(
        prog="python -m benchmarks overhead", description=(__doc__ or "").splitlines()[0]
    ).parse_args()
    rounds = [[*measure(), *asyncio.run(measure_aio())] for _ in range(ROUNDS)]
    report.show(report.console(), [overhead_table(fastest(rounds)), picks_table(picks_us())])


if __name__ == "__main__":
    main()
