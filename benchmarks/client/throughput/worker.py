"""The worker process, which runs one client and measures it.

It runs as a script, because other clients' environments contain neither this repository nor
etcd-pinwheel. It imports only the client that it measures. Usage: ``worker.py CLIENT HOST:PORT``,
followed by the policy, the transport and any settings to switch on for etcd-pinwheel.

stdin and stdout carry one JSON object per line. A turn is ``{"operation": "put", "callers": 32,
"seconds": 0.5}``, and its response has the fields of :class:`Tally`. The worker's first line lists
the library versions. The worker exits when stdin closes.
"""

import asyncio
import json
import sys
import threading
import time
from collections.abc import AsyncIterator, Callable, Iterator
from contextlib import (
    AbstractAsyncContextManager,
    AbstractContextManager,
    asynccontextmanager,
    contextmanager,
)
from dataclasses import asdict, dataclass
from importlib.metadata import version
from itertools import cycle, islice
from typing import Any

KEYS = tuple(b"benchmark/throughput/%04d" % number for number in range(1000))
"""The keys to put and get. There are enough that callers rarely use the same one."""
VALUE = b"v" * 64
DEADLINE_SECONDS = 5.0
"""The timeout of every request, if the client supports deadlines."""
MAX_FAILURES = 20
"""A turn with more failures is stopped, since it measures nothing."""

Operation = Callable[[bytes], Any]
"""Takes a key; returns the value, or VALUE for a put. Awaitable for asyncio clients."""
Operations = dict[str, Operation]


@dataclass(slots=True)
class TurnResult:
    """The result of one turn."""

    calls: int = 0
    failed: int = 0
    seconds: float = 0.0
    cpu_seconds: float = 0.0
    """User and system time of this process, all threads."""
    p50_ms: float = 0.0
    p99_ms: float = 0.0
    """Latencies; 0 if they are not measured."""
    error: str = ""
    """The first failure."""
    over: bool = False

    def fail(self, error: BaseException | str) -> None:
        self.failed += 1
        self.error = self.error or (error if isinstance(error, str) else repr(error))
        self.over = self.over or self.failed > MAX_FAILURES


def keys_from(caller: int, callers: int) -> Iterator[bytes]:
    """Cycle through the keys. Each caller starts at a different one."""
    return islice(cycle(KEYS), caller * len(KEYS) // callers, None)


# Clients with threads


@contextmanager
def bare(target: str) -> Iterator[Operations]:
    """The minimum: grpcio's own stub, protobuf messages and a deadline."""
    import grpc

    from etcd_pinwheel.protos.etcdserverpb import PutRequest, RangeRequest
    from etcd_pinwheel.protos.rpcs import KV_PUT, KV_RANGE

    with grpc.insecure_channel(target) as channel:
        put_stub = channel.unary_unary(
            KV_PUT.path, PutRequest.SerializeToString, KV_PUT.reply.FromString
        )
        range_stub = channel.unary_unary(
            KV_RANGE.path, RangeRequest.SerializeToString, KV_RANGE.reply.FromString
        )

        def put(key: bytes) -> bytes:
            put_stub(PutRequest(key=key, value=VALUE), timeout=DEADLINE_SECONDS)
            return VALUE

        def get(key: bytes) -> Any:
            reply = range_stub(RangeRequest(key=key), timeout=DEADLINE_SECONDS)
            return reply.kvs[0].value

        yield {"put": put, "get": get}


@contextmanager
def pinwheel(
    target: str, policy: str = "round_robin", transport: str = "http2", *switches: str
) -> Iterator[Operations]:
    from etcd_pinwheel import Client

    settings: Any = {"balancer": policy, "transport": transport, **dict.fromkeys(switches, True)}
    with Client([target], timeout=DEADLINE_SECONDS, **settings) as etcd:

        def put(key: bytes) -> bytes:
            etcd.put(key, VALUE)
            return VALUE

        def get(key: bytes) -> bytes | None:
            found = etcd.get(key)
            return found.value if found else None

        yield {"put": put, "get": get}


@contextmanager
def python_etcd3(target: str) -> Iterator[Operations]:
    import etcd3  # type: ignore[import-not-found]

    host, _, port = target.rpartition(":")
    with etcd3.client(host, int(port), timeout=DEADLINE_SECONDS) as etcd:

        def put(key: bytes) -> bytes:
            etcd.put(key, VALUE)
            return VALUE

        yield {"put": put, "get": lambda key: etcd.get(key)[0]}


# Clients with asyncio


@asynccontextmanager
async def bare_aio(target: str) -> AsyncIterator[Operations]:
    """The minimum for asyncio; also for the echo server, which etcd's clients cannot call."""
    import grpc.aio

    from etcd_pinwheel.protos.etcdserverpb import PutRequest, RangeRequest
    from etcd_pinwheel.protos.rpcs import KV_PUT, KV_RANGE

    async with grpc.aio.insecure_channel(target) as channel:
        put_stub = channel.unary_unary(
            KV_PUT.path, PutRequest.SerializeToString, KV_PUT.reply.FromString
        )
        range_stub = channel.unary_unary(
            KV_RANGE.path, RangeRequest.SerializeToString, KV_RANGE.reply.FromString
        )
        echo_stub = channel.unary_unary("/benchmarks.Echo/Empty", bytes, bytes)

        async def put(key: bytes) -> bytes:
            await put_stub(PutRequest(key=key, value=VALUE), timeout=DEADLINE_SECONDS)
            return VALUE

        async def get(key: bytes) -> Any:
            reply = await range_stub(RangeRequest(key=key), timeout=DEADLINE_SECONDS)
            return reply.kvs[0].value

        async def echo(key: bytes) -> bytes:
            await echo_stub(b"", timeout=DEADLINE_SECONDS)
            return VALUE

        yield {"put": put, "get": get, "echo": echo}


@asynccontextmanager
async def pinwheel_aio(
    target: str, policy: str = "round_robin", transport: str = "http2", *switches: str
) -> AsyncIterator[Operations]:
    from etcd_pinwheel import AsyncClient

    settings: Any = {"balancer": policy, "transport": transport, **dict.fromkeys(switches, True)}
    async with AsyncClient([target], timeout=DEADLINE_SECONDS, **settings) as etcd:

        async def put(key: bytes) -> bytes:
            await etcd.put(key, VALUE)
            return VALUE

        async def get(key: bytes) -> bytes | None:
            found = await etcd.get(key)
            return found.value if found else None

        yield {"put": put, "get": get}


@asynccontextmanager
async def aetcd(target: str) -> AsyncIterator[Operations]:
    import aetcd  # type: ignore[import-not-found]

    host, _, port = target.rpartition(":")
    async with aetcd.Client(host, int(port), timeout=DEADLINE_SECONDS) as etcd:

        async def put(key: bytes) -> bytes:
            await etcd.put(key, VALUE)
            return VALUE

        async def get(key: bytes) -> bytes | None:
            found = await etcd.get(key)
            return found.value if found else None

        yield {"put": put, "get": get}


@asynccontextmanager
async def etcd3aio(target: str) -> AsyncIterator[Operations]:
    from etcd3aio import Etcd3Client

    async with Etcd3Client([target]) as etcd:
        kv: Any = etcd.kv

        async def put(key: bytes) -> bytes:
            await kv.put(key, VALUE, timeout=DEADLINE_SECONDS)
            return VALUE

        async def get(key: bytes) -> bytes | None:
            found = await kv.get(key, timeout=DEADLINE_SECONDS)
            return found.kvs[0].value if found.kvs else None

        yield {"put": put, "get": get}


@asynccontextmanager
async def etcd_client_py(target: str) -> AsyncIterator[Operations]:
    """This client has no per-request deadline, only a client-wide timeout."""
    from etcd_client import Client, ConnectOptions  # type: ignore[import-not-found]

    options = ConnectOptions().with_timeout(DEADLINE_SECONDS)
    async with Client([f"http://{target}"], options).connect() as etcd:

        async def put(key: bytes) -> bytes:
            await etcd.put(key, VALUE)
            return VALUE

        async def get(key: bytes) -> bytes | None:
            found = await etcd.get(key)
            return None if found is None else bytes(found)

        yield {"put": put, "get": get}


THREADED: dict[str, Callable[..., AbstractContextManager[Operations]]] = {
    "bare": bare,
    "pinwheel": pinwheel,
    "python-etcd3": python_etcd3,
}
ASYNCIO: dict[str, Callable[..., AbstractAsyncContextManager[Operations]]] = {
    "bare-aio": bare_aio,
    "pinwheel-aio": pinwheel_aio,
    "aetcd": aetcd,
    "etcd3aio": etcd3aio,
    "etcd-client-py": etcd_client_py,
}


# Turns


def take_turn(operation: Operation, callers: int, seconds: float) -> TurnResult:
    """Send requests from threads as fast as possible for the duration of the turn."""
    tally = TurnResult()
    counts = [0] * callers
    start = threading.Barrier(callers + 1)

    def call(caller: int) -> None:
        calls = 0
        start.wait()
        for key in keys_from(caller, callers):
            if tally.over:
                break
            try:
                if operation(key) != VALUE:
                    tally.fail(f"{key!r} has an unexpected value")
            except Exception as error:
                tally.fail(error)
            calls += 1
        counts[caller] = calls

    threads = [threading.Thread(target=call, args=(caller,)) for caller in range(callers)]
    for thread in threads:
        thread.start()
    start.wait()
    began, cpu_began = time.perf_counter(), time.process_time()
    time.sleep(seconds)
    tally.over = True
    for thread in threads:
        thread.join()
    return finished(tally, sum(counts), began, cpu_began)


async def take_turn_aio(operation: Operation, callers: int, seconds: float) -> TurnResult:
    """Send requests from tasks as fast as possible for the duration of the turn."""
    tally = TurnResult()

    async def call(caller: int) -> int:
        calls = 0
        for key in keys_from(caller, callers):
            if tally.over:
                break
            try:
                if await operation(key) != VALUE:
                    tally.fail(f"{key!r} has an unexpected value")
            except Exception as error:
                tally.fail(error)
            calls += 1
        return calls

    def stop() -> None:
        tally.over = True

    began, cpu_began = time.perf_counter(), time.process_time()
    asyncio.get_running_loop().call_later(seconds, stop)
    calls = sum(await asyncio.gather(*map(call, range(callers))))
    return finished(tally, calls, began, cpu_began)


def finished(tally: TurnResult, calls: int, began: float, cpu_began: float) -> TurnResult:
    tally.calls = calls
    tally.seconds = time.perf_counter() - began
    tally.cpu_seconds = time.process_time() - cpu_began
    return tally


# The protocol with the parent


def send(**fields: object) -> None:
    print(json.dumps(fields), flush=True)


def turns() -> Iterator[dict[str, Any]]:
    return (json.loads(line) for line in iter(sys.stdin.readline, ""))


def serve(contender: str, *setup: str) -> None:
    """Run measurements on threads until stdin closes."""
    with THREADED[contender](*setup) as operations:
        send(ready=True, releases=releases())
        for turn in turns():
            operation = operations[turn["operation"]]
            send(**asdict(take_turn(operation, turn["callers"], turn["seconds"])))


async def serve_aio(contender: str, *setup: str) -> None:
    """Run measurements on asyncio tasks until stdin closes."""
    loop = asyncio.get_running_loop()
    async with ASYNCIO[contender](*setup) as operations:
        send(ready=True, releases=releases())
        while line := await loop.run_in_executor(None, sys.stdin.readline):
            turn = json.loads(line)
            operation = operations[turn["operation"]]
            send(**asdict(await take_turn_aio(operation, turn["callers"], turn["seconds"])))


def releases() -> dict[str, str]:
    """Return the versions of grpcio and protobuf, with protobuf's implementation type.

    The Rust-based client has neither library.
    """
    try:
        from google.protobuf.internal import api_implementation
    except ImportError:
        return {}
    protobuf = f"{version('protobuf')} ({api_implementation.Type()})"
    return {"grpcio": version("grpcio"), "protobuf": protobuf}


def main() -> None:
    contender, *setup = sys.argv[1:]
    if contender in THREADED:
        serve(contender, *setup)
    else:
        asyncio.run(serve_aio(contender, *setup))


if __name__ == "__main__":
    main()
