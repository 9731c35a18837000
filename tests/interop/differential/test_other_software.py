"""Software made for etcd, with our server in its place."""

import base64
import json
import os
import random
import socket
import subprocess
import sys
import warnings
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing
from functools import partial
from pathlib import Path
from typing import Any, Protocol

import pytest

from etcd_pinwheel import Client
from tests.support.go_programs import needs_etcd_for_go
from tests.support.lockstep.etcdctl import ENVIRONMENT, ETCDCTL, Background
from tests.support.lockstep.pages import fetch
from tests.support.lockstep.pair import Pair
from tests.support.lockstep.remote import Remote

with warnings.catch_warnings():
    warnings.simplefilter("ignore")  # it imports eventlet, whose libraries warn of each other
    import etcd3gw

HERE = Path(__file__).parent
SCRIPTS = Path(sys.executable).parent
SECONDS = 30.0


# pifpaf, which starts an etcd for the tests of a project


@pytest.fixture
def programs(tmp_path: Path) -> Path:
    """A folder where ``etcd`` is our server."""
    folder = tmp_path / "bin"
    folder.mkdir()
    (folder / "etcd").symlink_to(SCRIPTS / "etcd-pinwheel-server")
    (folder / "etcdctl").symlink_to(ETCDCTL)
    return folder


def adjacent_ports(count: int) -> int:
    """Return the first of some free ports, below those that the kernel gives to others."""
    for first in random.sample(range(20_000, 32_000, count), 100):
        with ExitStack() as bound:
            try:
                for port in range(first, first + count):
                    bound.enter_context(closing(socket.create_server(("127.0.0.1", port))))
            except OSError:
                continue
            return first
    raise AssertionError("no free ports")


@pytest.mark.slow
@pytest.mark.parametrize(("options", "members"), [((), 1), (("--cluster",), 3)])
def test_pifpaf(programs: Path, options: tuple[str, ...], members: int) -> None:
    port = adjacent_ports(6)
    ports = (f"--port={port}", f"--peer-port={port + 1}")
    status = ("etcdctl", "endpoint", "status", "-w", "json")
    ran = subprocess.run(
        [SCRIPTS / "pifpaf", "run", "etcd", *ports, *options, "--", *status],
        env={**ENVIRONMENT, "PATH": f"{programs}:{os.environ['PATH']}"},
        capture_output=True,
        text=True,
        timeout=3 * SECONDS,  # it starts up to four Python processes
        check=False,
    )
    assert ran.returncode == 0, ran.stderr
    found = json.loads(ran.stdout)
    assert len({each["Status"]["header"]["member_id"] for each in found}) == members
    assert len({each["Status"]["leader"] for each in found}) == 1


# Other clients


def with_etcd3gw(side: Remote) -> list[Any]:
    """Use everything that OpenStack's client over JSON has; return what it says."""
    host, _, port = side.endpoint.partition(":")
    client = etcd3gw.client(host=host, port=int(port), timeout=20)
    seen: list[Any] = [client.put("gw/a", "1"), client.create("gw/a", "2"), client.get("gw/a")]
    seen += [client.replace("gw/a", "1", "3"), client.get_prefix("gw/"), len(client.members())]
    lease = client.lease(600)
    seen += [client.put("gw/b", "x", lease=lease), lease.keys(), lease.refresh(), lease.revoke()]
    lock, other = client.lock("door", ttl=60), client.lock("door", ttl=60)
    seen += [lock.acquire(), other.acquire(), lock.refresh(), lock.release(), other.acquire()]
    events, cancel = client.watch("gw/a", start_revision=1 + int(seen[4][0][1]["mod_revision"]))
    seen += [client.delete("gw/a"), next(events)["type"]]
    cancel()
    return seen


def test_etcd3gw(pair: Pair) -> None:
    etcd, bundled = pair.on_each(with_etcd3gw)
    assert etcd == bundled


@pytest.mark.slow
def test_etcd3_for_node(pair: Pair, node_etcd3: Path) -> None:
    def run(side: Remote) -> str:
        return subprocess.run(
            ["node", HERE / "node/client.js", side.endpoint],
            env={**os.environ, "NODE_PATH": str(node_etcd3)},
            stdout=subprocess.PIPE,
            text=True,
            timeout=SECONDS,
            check=True,
        ).stdout

    etcd, bundled = pair.on_each(run)
    assert etcd == bundled
    assert 'leader "me"' in bundled


# One queue for a lock


class Caller(Protocol):
    """Waits for the lock from its start on."""

    def wait(self) -> object:
        """Wait until it has the lock."""

    def release(self) -> object:
        """Release the lock."""

    def end(self) -> object:
        """End at once, as if it was killed."""


class Recipe:
    """Our own client."""

    def __init__(self, side: Remote, pool: ThreadPoolExecutor) -> None:
        self._client = Client([side.endpoint])
        self._lock = self._client.lock("door", ttl=60, timeout=2 * SECONDS)
        self.wait = pool.submit(self._lock.open).result
        self.release, self.end = self._lock.release, self._client.close


class OverJson:
    """The Lock service, for programs without a client."""

    def __init__(self, side: Remote, pool: ThreadPoolExecutor) -> None:
        self._endpoint = side.endpoint
        self.wait = pool.submit(self._post, "lock", name=base64.b64encode(b"door").decode()).result

    def _post(self, what: str, **fields: str) -> Any:
        return fetch(self._endpoint, "POST", f"/v3/lock/{what}", json.dumps(fields)).document

    def release(self) -> None:
        self._post("unlock", key=self.wait()["key"])

    def end(self) -> None:
        """Nothing is open between requests."""


class Etcdctl:
    """``etcdctl lock``, which holds it until Ctrl-C."""

    def __init__(self, side: Remote, pool: ThreadPoolExecutor, ttl: int = 60) -> None:
        self._process = Background(side, "lock", f"--ttl={ttl}", "door")
        self.end = self._process.stop

    def wait(self) -> None:
        assert self._process.lines(1)

    def release(self) -> None:
        self._process.interrupt()
        assert self._process.wait() == 0


class GoMutex:
    """A program with etcd's own package for Go."""

    def __init__(self, program: Path, side: Remote) -> None:
        command, pipe = [program, "lock", side.endpoint, "door"], subprocess.PIPE
        self._process = subprocess.Popen(command, stdin=pipe, stdout=pipe, text=True)

    def wait(self) -> None:
        assert self._process.stdout is not None
        assert self._process.stdout.readline() == "locked\n"

    def release(self) -> None:
        self._process.communicate("done\n", timeout=SECONDS)
        assert self._process.returncode == 0

    def end(self) -> None:
        self._process.kill()
        self._process.communicate()


Start = Callable[[Remote, ThreadPoolExecutor], Caller]


@needs_etcd_for_go
def test_all_clients_wait_in_one_queue(pair: Pair, go_reader: Path) -> None:
    """In order; one that dies while it waits is skipped once its lease has ended."""
    kinds: list[Start] = [Recipe, Etcdctl, OverJson, lambda side, _: GoMutex(go_reader, side)]
    side = pair.bundled
    with (
        ThreadPoolExecutor() as pool,
        Client([side.endpoint]) as client,
        client.watch("door/", prefix=True) as watch,
        ExitStack() as started,
    ):

        def queued(start: Start) -> tuple[bytes, Caller]:
            caller = start(side, pool)
            started.callback(caller.end)
            return watch.next_event(timeout=SECONDS).key, caller

        first, (_, doomed) = queued(Recipe), queued(partial(Etcdctl, ttl=6))
        callers = [first, *map(queued, kinds), queued(Recipe)]
        doomed.end()
        for key, caller in callers:
            caller.wait()
            holder = client.lock("door", ttl=60).holder()
            assert holder is not None
            assert holder.key == key
            caller.release()
        assert client.count("door/", prefix=True) == 0
