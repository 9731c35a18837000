"""Under eventlet the built-in HTTP/2 transport works, and grpcio is rejected immediately."""

from pathlib import Path

import pytest

from etcd_pinwheel.server_stub.local import LocalMember
from tests.support.certificates import sign
from tests.support.client.restarts import run_with_restart
from tests.support.plugins.servers import BINARIES, QUICK

pytestmark = [
    pytest.mark.release_independent,
    pytest.mark.process,
    pytest.mark.usefixtures("own_transport"),
]

POOL = """
import eventlet
eventlet.monkey_patch()
import sys
from etcd_pinwheel import Client

def add(client, number):
    with client.lock("sum", ttl=20):
        sum = client.get("sum")
        client.put("sum", str(int(sum.text if sum else 0) + number))
    client.put(f"added/{number}", "")
    return client.get(f"added/{number}").key

with Client(sys.argv[1], ca=sys.argv[2] or None, timeout=60) as client:
    pool = eventlet.GreenPool(20)
    with client.watch("added/", prefix=True) as watch, client.lease(ttl=60) as lease:
        client.put("leased", "v", lease=lease)
        told = eventlet.spawn(lambda: {watch.next_event(timeout=60).key for _ in range(40)})
        first = set(pool.imap(lambda number: add(client, number), range(20)))
        print("restart", flush=True)
        sys.stdin.readline()
        client.get("sum")
        second = set(pool.imap(lambda number: add(client, number), range(20, 40)))
        print(told.wait() == first | second, client.get("sum").text, client.get("leased").text)
    print(client.get("leased"))
"""


@pytest.mark.sampled(cases=1)
@pytest.mark.parametrize("secure", [False, True])
def test_green_threads_share_a_client(server_kind: str, secure: bool, tmp_path: Path) -> None:
    flags, ca, scheme = [], "", "http"
    if secure:
        authority = sign(tmp_path, "authority")
        own = sign(tmp_path, "own", authority, dns="localhost")
        flags = [f"--cert-file={own.certificate_file}", f"--key-file={own.key_file}"]
        ca, scheme = str(authority.certificate_file), "https"
    with LocalMember(QUICK, *flags, binary=BINARIES[server_kind], client_scheme=scheme) as member:
        url = f"{scheme}://localhost:{member.endpoint.rpartition(':')[2]}"
        assert run_with_restart(POOL, member, url, ca) == f"True {sum(range(40))} v\nNone\n"


ASYNCIO = """
import eventlet
eventlet.monkey_patch()
import asyncio, sys
from etcd_pinwheel import AsyncClient

async def main():
    async with AsyncClient(sys.argv[1], timeout=60) as client, client.watch("k") as watch:
        await client.put("k", "v")
        print((await watch.next_event(timeout=60)).value)

asyncio.run(main())
"""


def test_the_asyncio_client(server: LocalMember) -> None:
    assert run_with_restart(ASYNCIO, server, server.endpoint) == "b'v'\n"


GRPCIO = """
import eventlet
eventlet.monkey_patch()
from etcd_pinwheel import AsyncClient, Client, ConfigError

for face in (Client, AsyncClient):
    for settings in ({"transport": "grpcio"}, {"grpc_options": {"grpc.max_metadata_size": 9}}):
        try:
            face("127.0.0.1:1", **settings)
        except ConfigError as error:
            print(error.field)
"""


def test_grpcio_is_rejected_immediately() -> None:
    assert run_with_restart(GRPCIO, None).split() == ["transport", "grpc_options"] * 2


IN_PART = """
import eventlet
eventlet.monkey_patch({part}=False)
from etcd_pinwheel import Client, InvalidArgument

try:
    Client("127.0.0.1:1")
except InvalidArgument as error:
    print(error)
"""


@pytest.mark.sampled(cases=1)
@pytest.mark.parametrize("part", ["thread", "select"])
def test_partly_monkey_patched_threads_are_detected(part: str) -> None:
    output = run_with_restart(IN_PART.format(part=part), None)
    assert output == "eventlet.monkey_patch() has to replace both thread and select\n"


LATE = """
import sys
from {module} import {patch}
from etcd_pinwheel import Client, InvalidArgument

client = Client("127.0.0.1:1")
{patch}{call}()
for work in (lambda: client.get("k"), lambda: Client("127.0.0.1:1")):
    try:
        work()
    except InvalidArgument as error:
        print(error)
"""


@pytest.mark.sampled(cases=1)
@pytest.mark.parametrize(
    ("module", "patch", "call"),
    [("gevent", "monkey", ".patch_all"), ("eventlet", "monkey_patch", "")],
)
def test_threads_monkey_patched_too_late_are_detected(module: str, patch: str, call: str) -> None:
    output = run_with_restart(LATE.format(module=module, patch=patch, call=call), None).splitlines()
    assert output[:2] == [f"call {module}.{patch}{call}() before etcd_pinwheel is imported"] * 2
