"""The benchmarked operations, for etcd with this client and for ZooKeeper with kazoo."""

import threading
from collections.abc import Callable, Iterator, Sequence
from contextlib import AbstractContextManager, contextmanager
from typing import Any, Final, Protocol

from kazoo.client import KazooClient
from kazoo.exceptions import NoNodeError
from kazoo.retry import KazooRetry

from etcd_pinwheel import Client, WaitTimedOut

TIMEOUT_SECONDS: Final = 60.0


class System(Protocol):
    """The operations that both systems support."""

    def lock(self) -> AbstractContextManager[Any]: ...
    def put(self, value: str) -> None: ...
    def put_with_retries(self, value: str) -> None:
        """Write a value, with client retries until the servers recover."""
        ...

    def get_linearizable(self) -> object:
        """Read the latest value of the key."""
        ...

    def get_serializable(self) -> object:
        """Read the connected server's local state, which may be stale."""
        ...

    def watch(self, callback: Callable[[str], None]) -> AbstractContextManager[Any]: ...
    def add_job(self, number: int) -> None: ...
    def do_job(self) -> bool:
        """Process one job, or return False if the queue is empty."""
        ...


class Etcd:
    """etcd with this client."""

    def __init__(self, client: Client) -> None:
        self._client = client
        self._queue = client.queue("jobs")
        self._lease = client.lease(ttl=30).open()

    def lock(self) -> AbstractContextManager[Any]:
        return self._client.lock("door", ttl=30)

    def put(self, value: str) -> None:
        self._client.put("watched", value)

    def put_with_retries(self, value: str) -> None:
        self._client.put("watched", value, retry="exactly_once", timeout=TIMEOUT_SECONDS)

    def get_linearizable(self) -> object:
        return self._client.get("watched")

    def get_serializable(self) -> object:
        return self._client.get("watched", serializable=True)

    @contextmanager
    def watch(self, callback: Callable[[str], None]) -> Iterator[None]:
        with self._client.mirror("watched", str) as mirror:
            mirror.add_callback(lambda change: callback(str(change.value)))
            yield

    def add_job(self, number: int) -> None:
        self._queue.put(str(number))

    def do_job(self) -> bool:
        try:
            with self._queue.take(lease=self._lease, timeout=0.01):
                return True
        except WaitTimedOut:
            return False


class ZooKeeper:
    """ZooKeeper with kazoo."""

    def __init__(self, client: KazooClient) -> None:
        self._client = client
        self._local = threading.local()  # a LockingQueue holds one job at a time
        client.ensure_path("/watched")

    @property
    def _queue(self) -> Any:
        if not hasattr(self._local, "queue"):
            self._local.queue = self._client.LockingQueue("/jobs")
        return self._local.queue

    def lock(self) -> AbstractContextManager[Any]:
        lock: AbstractContextManager[Any] = self._client.Lock("/door")
        return lock

    def put(self, value: str) -> None:
        self._client.set("/watched", value.encode())

    def put_with_retries(self, value: str) -> None:
        retry = KazooRetry(max_tries=-1, deadline=TIMEOUT_SECONDS)
        retry(self._client.set, "/watched", value.encode())

    def get_linearizable(self) -> object:
        self._client.sync("/watched")
        return self._client.get("/watched")

    def get_serializable(self) -> object:
        return self._client.get("/watched")

    @contextmanager
    def watch(self, callback: Callable[[str], None]) -> Iterator[None]:
        is_active = [True]

        @self._client.DataWatch("/watched")
        def changed(data: bytes, _: object) -> bool:
            callback(data.decode())
            return is_active[0]

        yield
        is_active[0] = False

    def add_job(self, number: int) -> None:
        self._queue.put(str(number).encode())

    def do_job(self) -> bool:
        try:
            return self._queue.get(timeout=0.01) is not None and self._queue.consume()
        except NoNodeError:
            return False


@contextmanager
def with_etcd(endpoints: Sequence[str]) -> Iterator[System]:
    with Client(endpoints) as client:
        yield Etcd(client)


@contextmanager
def connected(endpoints: Sequence[str]) -> Iterator[KazooClient]:
    """Connect a kazoo client to ZooKeeper servers until the block ends."""
    client = KazooClient(hosts=",".join(endpoints))
    client.start(timeout=30)
    try:
        yield client
    finally:
        client.stop()
        client.close()


@contextmanager
def with_zookeeper(endpoints: Sequence[str]) -> Iterator[System]:
    with connected(endpoints) as client:
        yield ZooKeeper(client)
