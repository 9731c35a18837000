"""Forks: gunicorn's preload, multiprocessing, and os.fork in the middle of everything."""

import os
import signal
import subprocess
import sys
import textwrap
from collections.abc import Iterator
from pathlib import Path

import pytest

from etcd_pinwheel import Client
from etcd_pinwheel.server_stub.local import LocalMember
from etcd_pinwheel.server_stub.local.ports import ReservedPorts
from tests.support.client.web import answer_of
from tests.support.plugins.skips import not_applicable
from tests.support.waiting import eventually

pytestmark = [
    pytest.mark.release_independent,
    pytest.mark.process,
    pytest.mark.usefixtures("own_transport"),
    not_applicable(not hasattr(os, "fork"), "no fork here"),
]

WAIT_SECONDS = 60


def run(program: str, *arguments: str) -> str:
    """Run a program that must not print a warning, and return what it says."""
    command = [sys.executable, "-X", "dev", "-W", "error", "-W", "ignore:This process"]
    done = subprocess.run(
        [*command, "-c", textwrap.dedent(program), *arguments],
        capture_output=True,
        text=True,
        timeout=WAIT_SECONDS,
        check=False,
    )
    assert done.stderr == ""
    return done.stdout


IN_USE = """
    import os, sys, threading
    from etcd_pinwheel import Client, ClientForked

    client = Client([sys.argv[1]])
    inner, members = client.namespace("inner/"), client.members
    client.put("k", "v")
    ended = threading.Event()

    def write(name):
        while not ended.is_set():
            client.put(name, "x")

    def in_child(number):
        client.put(f"child/{number}", client.get("k").value)
        inner.put(f"{number}", "x")
        assert members.list()
        try:
            watch.next_event()
        except ClientForked:
            client.close()
            return 7

    threads = [threading.Thread(target=write, args=(name,)) for name in "abc"]
    for thread in threads:
        thread.start()
    with client.watch("k") as watch:
        children = []
        for number in range(10):
            if not (child := os.fork()):
                os._exit(in_child(number) or 1)
            children.append(child)
        print({os.waitstatus_to_exitcode(os.waitpid(each, 0)[1]) for each in children})
        client.put("k", "w")
        print(watch.next_event(timeout=20).value)
    ended.set()
    for thread in threads:
        thread.join()
    print(client.count("child/", prefix=True), inner.count("", prefix=True))
    client.close()
"""


def test_a_client_in_use_works_in_both_processes(server: LocalMember) -> None:
    """While other threads write and a watch is open, whose locks nobody in the child will free."""
    assert run(IN_USE, server.endpoint) == "{7}\nb'w'\n10 10\n"


LOCKED = """
    import os, sys, threading
    from etcd_pinwheel import Client

    client = Client([sys.argv[1]], transport="http2")
    client.put("k", "v")
    (connection,) = client._runtime._transport._open
    with connection._socket.lock:
        if not (child := os.fork()):
            client.put("k", "child")
            client.close()
            sys.exit(7)
    print(os.waitstatus_to_exitcode(os.waitpid(child, 0)[1]))
    client.close()
"""


def test_a_child_exits_although_a_lock_was_held_at_the_fork(server: LocalMember) -> None:
    assert run(LOCKED, server.endpoint) == "7\n"


IN_A_TURN = """
    import os, sys
    from etcd_pinwheel import Client
    from etcd_pinwheel.client.sync.recipes.turns import _Lines

    client = Client([sys.argv[1]])
    children = []

    def fork_in_rerun(old):
        if old is None:
            client.put("n", "1")
        elif not children:
            lock = client._core.shared.singletons[_Lines].lock
            lock.__enter__()
            children.append(os.fork())
            if not children[0]:
                print(client.counter("n").add(10), flush=True)
                sys.exit(7)
            lock.__exit__(None, None, None)
            print(os.waitstatus_to_exitcode(os.waitpid(children[0], 0)[1]))
        return (old or b"") + b"0"

    with client:
        print(client.update("n", fork_in_rerun))
"""


def test_a_child_does_not_wait_for_the_turn_of_its_parent(server: LocalMember) -> None:
    assert run(IN_A_TURN, server.endpoint) == "11\n7\nb'110'\n"


FORKED_IN_C = """
    import os, sys
    from etcd_pinwheel import Client, ClientForked
    from etcd_pinwheel.client.process import forks

    client = Client([sys.argv[1]])
    inner, counter = client.namespace("inner/"), client.counter("forks")
    lock = client.lock("door", ttl=10).open()
    client.put("k", "v")
    client.put("pages/1", "parent")

    forks._process.is_adapting = True  # so Python's own fork tells the client nothing
    if not (child := os.fork()):
        forks._process.is_adapting = False
        first = sys.argv[2]
        if first == "call":
            assert client.get("k").text == "v"
        elif first == "lock":
            with client.lock("another", ttl=10):
                pass
        elif first == "entered":
            with client:
                pass
            os._exit(7)
        elif first == "loss":
            assert not lock.lost.is_set()
        elif first == "release":
            try:
                lock.release()
            except ClientForked:
                pass
        counter.add(1)
        inner.put("k", "x")
        client.close()
        sys.exit(7)
    forks._process.is_adapting = False
    print(os.waitstatus_to_exitcode(os.waitpid(child, 0)[1]))
    assert client.get("pages/1").text == "parent" and not lock.lost.is_set()
    client.close()
"""


@pytest.mark.sampled(cases=1)
@pytest.mark.parametrize("first", ["call", "lock", "entered", "loss", "release", "close"])
def test_a_child_detects_a_fork_that_bypassed_python(server: LocalMember, first: str) -> None:
    """As uWSGI forks: whatever the child does first with the client."""
    assert run(FORKED_IN_C, server.endpoint, first) == "7\n"


DISCOVERED = """
    import os, sys
    from etcd_pinwheel import Client
    from etcd_pinwheel.client.config_sources.srv import SrvRecord

    host, _, port = sys.argv[1].rpartition(":")
    def resolve(name):
        return [] if "ssl" in name else [SrvRecord(host, int(port))]

    client = Client(discovery_srv="example.com", srv_resolver=resolve)
    client.put("k", "v")
    if not (child := os.fork()):
        client.put("k", "child")
        os._exit(7)
    print(os.waitstatus_to_exitcode(os.waitpid(child, 0)[1]))
    client.close()
"""


def test_a_client_that_discovers_its_endpoints_does_so_in_the_child(server: LocalMember) -> None:
    assert run(DISCOVERED, server.endpoint) == "7\n"


ON_A_LOOP = """
    import asyncio, os, sys
    from etcd_pinwheel import AsyncClient

    async def use(client, key):
        asyncio.get_running_loop().slow_callback_duration = 60  # a busy machine is no fault
        await client.put(key, "v")
        print(await client.count("k", prefix=True), flush=True)

    client = AsyncClient([sys.argv[1]])
    with asyncio.Runner() as runner:
        runner.run(use(client, "k1"))
        if not (child := os.fork()):
            async def in_child():
                await use(client, "k2")
                await client.close()
            asyncio.run(in_child())
            os._exit(0)
        os.waitpid(child, 0)
        runner.run(use(client, "k3"))
        runner.run(client.close())
"""


def test_an_async_client_works_on_another_loop_in_the_child(server: LocalMember) -> None:
    assert run(ON_A_LOOP, server.endpoint) == "1\n2\n3\n"


IN_A_POOL = """
    import multiprocessing, sys
    from etcd_pinwheel import Client

    client = Client([sys.argv[1]])
    client.put("k", "v")

    def work(number):
        client.put(f"p/{number}", "x")
        return client.get("k").text

    with multiprocessing.get_context("fork").Pool(3) as pool:
        print(set(pool.map(work, range(30))))
    print(client.count("p/", prefix=True))
    client.close()
"""


def test_a_pool_of_processes_shares_a_client(server: LocalMember) -> None:
    assert run(IN_A_POOL, server.endpoint) == "{'v'}\n30\n"


APPLICATION = """
import os
from etcd_pinwheel import Client

etcd = Client(os.environ["ENDPOINT"])
etcd.put("a", "b")

def application(environ, start_response):
    start_response("200 OK", [])
    return [f"{os.getpid()} {etcd.get('a').text}".encode()]
"""


@pytest.fixture
def free_port() -> Iterator[int]:
    ports = ReservedPorts(1)
    yield ports.numbers[0]
    ports.release()


def test_gunicorn_preloads_a_client(server: LocalMember, free_port: int, tmp_path: Path) -> None:
    (tmp_path / "served.py").write_text(APPLICATION)
    address = f"127.0.0.1:{free_port}"
    command = [sys.executable, "-m", "gunicorn", "--preload", "--workers=2", f"--bind={address}"]
    with (
        (tmp_path / "log").open("w+") as log,
        subprocess.Popen(
            [*command, "served"],
            cwd=tmp_path,
            env={**os.environ, "ENDPOINT": server.endpoint},
            stderr=log,
        ) as gunicorn,
    ):
        try:
            eventually(lambda: answer_of(address) is not None, WAIT_SECONDS)
            answers = {answer_of(address) for _ in range(50)}
            workers = {str(answer).partition(" ")[0] for answer in answers}
            assert {str(answer).partition(" ")[2] for answer in answers} == {"b"}
            assert str(gunicorn.pid) not in workers
        finally:
            gunicorn.send_signal(signal.SIGTERM)
            gunicorn.wait(WAIT_SECONDS)
        log.seek(0)
        assert "Traceback" not in log.read()


OVER_GRPCIO = """
    import os, sys
    from etcd_pinwheel import Client, ClientForked
    client = Client([sys.argv[1]], transport="grpcio")
    client.put("k", "v")
    child = os.fork()
    if child == 0:
        with Client([sys.argv[1]], transport="grpcio") as own:
            own.put("from", "child")
        try:
            client.get("k")
        except ClientForked as error:
            assert "create one in the child" in str(error)
            client.close()
            sys.exit(7)
        sys.exit(8)
    _, status = os.waitpid(child, 0)
    print("child", os.waitstatus_to_exitcode(status))
    print("parent", client.get("k").value, client.get("from").value)
    client.close()
"""


def test_with_grpcio_the_child_gets_an_error_and_the_parent_continues(server: LocalMember) -> None:
    assert run(OVER_GRPCIO, server.endpoint) == "child 7\nparent b'v' b'child'\n"


BEFORE_USE = """
    import os, sys
    from etcd_pinwheel import Client
    client = Client([sys.argv[1]])
    child = os.fork()
    with client:
        client.put(f"child{child == 0}", "v")
    if child:
        _, status = os.waitpid(child, 0)
        print("child", os.waitstatus_to_exitcode(status))
"""


def test_a_client_not_used_before_the_fork_works_in_both(
    server: LocalMember, transport: str
) -> None:
    assert run(BEFORE_USE, server.endpoint) == "child 0\n"
    with Client([server.endpoint]) as client:
        assert client.count("child", prefix=True) == 2
