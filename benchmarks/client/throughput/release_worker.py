"""The worker of release.py. It must run with any release, and import nothing before it measures.

It prints the seconds that the import and the first get take. Then it reads ``get`` or ``put`` from
each line of stdin, and prints the CPU seconds per request. For the asyncio client, a number of
concurrent tasks may follow on the line.
"""

import sys
import time

KEY, VALUE = b"key", b"v" * 256


def run_blocking(endpoint: str, calls: int, started: float) -> None:
    from etcd_pinwheel import Client

    with Client(endpoint) as etcd:
        etcd.get(KEY)
        print(time.perf_counter() - started, flush=True)
        etcd.put(KEY, VALUE)
        for line in sys.stdin:
            is_get, began = line.strip() == "get", time.process_time()
            for _ in range(calls):
                _ = etcd.get(KEY) if is_get else etcd.put(KEY, VALUE)
            print((time.process_time() - began) / calls, flush=True)


async def run_async(endpoint: str, calls: int, started: float) -> None:
    import asyncio

    from etcd_pinwheel import AsyncClient

    async def repeat(is_get: bool, count: int) -> None:
        for _ in range(count):
            _ = await (etcd.get(KEY) if is_get else etcd.put(KEY, VALUE))

    async with AsyncClient(endpoint) as etcd:
        await etcd.get(KEY)
        print(time.perf_counter() - started, flush=True)
        await etcd.put(KEY, VALUE)
        for line in sys.stdin:
            operation, _, tasks_text = line.strip().partition(" ")
            tasks = int(tasks_text or 1)
            count, began = calls if tasks == 1 else max(calls // 10, 1), time.process_time()
            await asyncio.gather(*(repeat(operation == "get", count) for _ in range(tasks)))
            print((time.process_time() - began) / (count * tasks), flush=True)


def main() -> None:
    client, endpoint, calls = sys.argv[1:]
    sys.modules["tornado"] = None  # type: ignore[assignment]  # only the test tools install it
    started = time.perf_counter()
    if client == "Client":
        run_blocking(endpoint, int(calls), started)
    else:
        import asyncio

        asyncio.run(run_async(endpoint, int(calls), started))


if __name__ == "__main__":
    main()
