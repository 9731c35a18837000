"""Endpoint discovery from the member list and from a local DNS server, for both clients."""

import asyncio
import os
import socket
import subprocess
import sys
import threading
from collections.abc import Callable, Iterator
from contextlib import ExitStack
from typing import Any

import dns.message
import dns.rcode
import dns.resolver
import dns.rrset
import pytest

from etcd_pinwheel import AsyncClient, Client, DiscoveryFailed, NotSent, SrvRecord
from etcd_pinwheel.client.config_sources.srv import DnsResolver
from etcd_pinwheel.server_stub.local import FaultProxy, LocalMember
from tests.support.plugins.servers import BINARIES
from tests.support.plugins.skips import not_applicable
from tests.support.waiting import eventually, eventually_async

pytestmark = pytest.mark.process

Connect = Callable[..., Any]
WAIT_SECONDS = 20.0


def url_of(server: LocalMember) -> str:
    return f"http://{server.endpoint}"


def srv_of(server: LocalMember) -> SrvRecord:
    host, _, port = server.endpoint.rpartition(":")
    return SrvRecord(host, int(port))


def is_executor_thread(thread: threading.Thread) -> bool:
    """Return whether the thread belongs to an event loop's executor."""
    return thread.name.startswith(("asyncio", "uvloop"))


def logged_failures(logged: list[dict[str, Any]]) -> list[dict[str, Any]]:
    """Return the failures that background discovery has logged."""
    return [each for each in logged if each["event"] == "endpoints_sync_failed"]


# From the member list


def test_the_members_become_the_endpoints(own_server: LocalMember, connect: Connect) -> None:
    with FaultProxy(own_server.endpoint) as proxy:
        client = connect(proxy.endpoint)
        client.members.add_learner(["http://127.0.0.1:1"], timeout=WAIT_SECONDS)
        with client.watch("k") as watch:
            (found,) = client.sync_endpoints(timeout=WAIT_SECONDS)
            assert found.url == url_of(own_server)
            assert list(client.endpoints) == [found.url]
            client.put("k", "v", timeout=WAIT_SECONDS)
            assert watch.next_event(WAIT_SECONDS).value == b"v"
        assert client.sync_endpoints() == (found,)


def test_members_without_a_usable_address_change_nothing(
    proxy: FaultProxy, connect: Connect
) -> None:
    client = connect(proxy.endpoint)
    client.put("k", "v")
    client.set_endpoints(["https://127.0.0.1:1"])
    with pytest.raises(NotSent):
        client.sync_endpoints(timeout=0.3)
    assert list(client.endpoints) == ["https://127.0.0.1:1"]


@pytest.fixture
def advertising(server_kind: str) -> Iterator[Callable[[str], LocalMember]]:
    """Start a member that advertises this client URL, regardless of where it listens."""
    with ExitStack() as stack:

        def start(url: str) -> LocalMember:
            flags = ("--unsafe-no-fsync", f"--advertise-client-urls={url}")
            return stack.enter_context(LocalMember(*flags, binary=BINARIES[server_kind]))

        yield start


def test_a_client_does_not_move_to_an_address_without_a_server(
    advertising: Callable[[str], LocalMember], connect: Connect
) -> None:
    member = advertising("http://127.0.0.1:1")
    client = connect(member.endpoint)
    with client.watch("k") as watch:
        with pytest.raises(DiscoveryFailed, match=r"http://127.0.0.1:1: .*[Cc]onnect"):
            client.sync_endpoints()
        assert list(client.endpoints) == [url_of(member)]
        client.put("k", "v")
        assert watch.next_event(WAIT_SECONDS).value == b"v"


def test_a_client_does_not_move_to_another_cluster(
    server: LocalMember, advertising: Callable[[str], LocalMember], connect: Connect
) -> None:
    """Members in containers may advertise ``localhost``, where another cluster may run."""
    member = advertising(url_of(server))
    client = connect(member.endpoint)
    with pytest.raises(DiscoveryFailed, match="a member of another cluster"):
        client.sync_endpoints()
    assert list(client.endpoints) == [url_of(member)]


def test_discovery_in_the_background_checks_addresses_too(
    advertising: Callable[[str], LocalMember], connect: Connect, logged: list[dict[str, Any]]
) -> None:
    client = connect(advertising("http://127.0.0.1:1").endpoint, sync_interval=0.05)
    client.put("k", "v")
    eventually(lambda: logged_failures(logged)[1:], WAIT_SECONDS)
    assert "no member is reachable at the discovered" in logged_failures(logged)[0]["reason"]
    client.put("k", "v")


def test_discovery_runs_periodically_in_the_background(
    proxy: FaultProxy, server: LocalMember, connect: Connect
) -> None:
    client = connect(proxy.endpoint, sync_interval=0.1)
    client.put("k", "v")
    eventually(lambda: list(client.endpoints) == [url_of(server)], WAIT_SECONDS)
    client.set_endpoints(proxy.endpoint)
    eventually(lambda: list(client.endpoints) == [url_of(server)], WAIT_SECONDS)


def test_failures_are_reported_and_change_nothing(
    logged: list[dict[str, Any]], connect: Connect
) -> None:
    client = connect("127.0.0.1:1", sync_interval=0.05, timeout=0.05)
    with pytest.raises(NotSent):
        client.get("k")
    eventually(lambda: len(logged_failures(logged)) > 2, WAIT_SECONDS)
    assert "no endpoint could be reached" in logged_failures(logged)[0]["reason"]
    assert list(client.endpoints) == ["http://127.0.0.1:1"]


def test_closing_ends_discovery(server: LocalMember) -> None:
    before = set(threading.enumerate())
    for endpoint in (server.endpoint, "127.0.0.1:1"):
        with Client(endpoint, sync_interval=0.05):
            pass
        eventually(lambda: set(threading.enumerate()) <= before, WAIT_SECONDS)


async def test_closing_ends_discovery_in_asyncio(server: LocalMember) -> None:
    before = asyncio.all_tasks()
    for endpoint in (server.endpoint, "127.0.0.1:1"):
        async with AsyncClient(endpoint, sync_interval=0.05):
            await asyncio.sleep(0)
        assert asyncio.all_tasks() == before


def test_closing_does_not_wait_for_a_resolver(connect: Connect) -> None:
    asked, answering = threading.Semaphore(0), threading.Event()
    names: list[str] = []
    released: list[bool] = []

    def resolve(name: str) -> list[SrvRecord]:
        names.append(name)
        asked.release()
        released.append(answering.wait(WAIT_SECONDS))
        return []

    before = set(threading.enumerate())
    client = connect(discovery_srv="example.com", srv_resolver=resolve)
    with pytest.raises(NotSent):
        client.get("k", timeout=0.05)
    assert asked.acquire(timeout=WAIT_SECONDS)
    client.close()
    answering.set()
    assert eventually(lambda: released) == [True], "close() waited until the resolver gave up"
    left = [each for each in set(threading.enumerate()) - before if not is_executor_thread(each)]
    eventually(lambda: not any(thread.is_alive() for thread in left), WAIT_SECONDS)
    assert len(names) == 1, "the second list is not looked up any more"


async def test_a_garbage_collected_client_ends_its_discovery(
    server: LocalMember,
) -> None:
    before_threads, before_tasks = set(threading.enumerate()), asyncio.all_tasks()

    def drop(api: type[Client | AsyncClient]) -> None:
        client: Any = api(srv_resolver=lambda name: [], discovery_srv="example.com")
        client._runtime.begin()

    for api in (Client, AsyncClient):
        with pytest.warns(ResourceWarning, match="unclosed"):
            drop(api)
    await eventually_async(lambda: asyncio.all_tasks() == before_tasks, WAIT_SECONDS)
    eventually(
        lambda: all(map(is_executor_thread, set(threading.enumerate()) - before_threads)),
        WAIT_SECONDS,
    )


# From DNS


def test_calls_wait_until_dns_has_records(server: LocalMember, connect: Connect) -> None:
    answers = iter([OSError("no network"), [], [], OSError("no network")])

    def resolve(name: str) -> list[SrvRecord]:
        answer = next(answers, [srv_of(server)] if "ssl" not in name else [])
        if isinstance(answer, OSError):
            raise answer
        return answer

    client = connect(discovery_srv="example.com", srv_resolver=resolve)
    client.put("k", "v", timeout=WAIT_SECONDS)
    assert list(client.endpoints) == [url_of(server)]


def test_the_error_names_the_dns_failure(logged: list[dict[str, Any]], connect: Connect) -> None:
    client = connect(discovery_srv="example.com", srv_resolver=lambda name: [])
    with pytest.raises(NotSent):
        client.get("k", timeout=0.05)  # starts the lookup in the background
    eventually(lambda: "no SRV records found" in str(logged_failures(logged)), WAIT_SECONDS)
    with pytest.raises(NotSent) as caught:
        client.get("k", timeout=0.5)
    assert "no SRV records found for example.com" in caught.value.reasons["discovery_srv"]
    with pytest.raises(DiscoveryFailed):
        client.sync_endpoints()


def test_dns_is_queried_again(proxy: FaultProxy, server: LocalMember, connect: Connect) -> None:
    host, _, port = proxy.endpoint.rpartition(":")
    known = [SrvRecord(host, int(port))]
    client = connect(
        discovery_srv="example.com",
        srv_resolver=lambda name: [] if "ssl" in name else list(known),
        sync_interval=0.1,
    )
    with client.watch("k") as watch:
        assert list(client.endpoints) == [f"http://{proxy.endpoint}"]
        known[:] = [srv_of(server)]
        eventually(lambda: list(client.endpoints) == [url_of(server)], WAIT_SECONDS)
        client.put("k", "v")
        assert watch.next_event(WAIT_SECONDS).value == b"v"


class NameServer:
    """A DNS server that answers only SRV queries, over UDP."""

    def __init__(self, zone: dict[str, list[str]]) -> None:
        self._zone = zone
        self._socket = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
        self._socket.bind(("127.0.0.1", 0))
        self._thread = threading.Thread(target=self._serve)
        self.address: tuple[str, int] = self._socket.getsockname()

    def __enter__(self) -> NameServer:
        self._thread.start()
        return self

    def __exit__(self, *exc_info: object) -> None:
        self._socket.sendto(b"", self.address)
        self._thread.join()
        self._socket.close()

    def _serve(self) -> None:
        while True:
            datagram, asker = self._socket.recvfrom(4096)
            if not datagram:
                return
            question = dns.message.from_wire(datagram)
            answer = dns.message.make_response(question)
            name = question.question[0].name
            records = self._zone.get(name.to_text())
            if records is None:
                answer.set_rcode(dns.rcode.NXDOMAIN)
            elif records == ["broken"]:
                answer.set_rcode(dns.rcode.SERVFAIL)
            elif records:
                answer.answer.append(dns.rrset.from_text(name, 60, "IN", "SRV", *records))
            self._socket.sendto(answer.to_wire(), asker)


def test_endpoints_come_from_a_dns_server(server: LocalMember, connect: Connect) -> None:
    port = server.endpoint.rpartition(":")[2]
    zone = {
        "_etcd-client._tcp.example.com.": [f"1 5 {port} localhost.", "0 7 1 127.0.0.1."],
        "_etcd-client-ssl._tcp.broken.example.": ["broken"],
        "_etcd-client-ssl._tcp.empty.example.": [],
    }
    with NameServer(zone) as name_server:
        resolve = DnsResolver(5.0, name_server.address)
        assert sorted(resolve("_etcd-client._tcp.example.com")) == [
            SrvRecord("127.0.0.1.", 1, 0, 7),
            SrvRecord("localhost.", int(port), 1, 5),
        ]
        client = connect(discovery_srv="example.com", srv_resolver=resolve)
        client.put("k", "v", timeout=WAIT_SECONDS)
        assert list(client.endpoints) == ["http://127.0.0.1:1", f"http://localhost:{port}"]
        for domain, problem in (
            ("empty.example", "no SRV records found"),
            ("broken.example", "looked up"),
        ):
            lost = connect(discovery_srv=domain, srv_resolver=resolve)
            with pytest.raises(DiscoveryFailed, match=problem):
                lost.sync_endpoints()


@pytest.fixture
def zone(tmp_path, monkeypatch):
    """The records of the only name server in the ``resolv.conf`` of a Kubernetes pod."""
    conf = tmp_path / "resolv.conf"
    conf.write_text("nameserver 127.0.0.1\nsearch shop.svc.local svc.local\noptions ndots:5\n")
    with NameServer(records := {}) as name_server:

        class PodResolver(dns.resolver.Resolver):
            def __init__(self, **_):
                super().__init__(str(conf))
                self.port = name_server.address[1]

        monkeypatch.setattr(dns.resolver, "Resolver", PodResolver)
        yield records


def records_at(port):
    return [f"0 0 {port} 127.0.0.1."]


def discovered(client):
    return [each.url for each in client.sync_endpoints()]


def test_the_search_list_completes_a_partial_domain(server, zone, connect):
    zone["_etcd-client._tcp.etcd.svc.local."] = records_at(srv_of(server).port)
    client = connect(discovery_srv="etcd")
    assert discovered(client) == [url_of(server)]
    zone["_etcd-client._tcp.etcd.shop.svc.local."] = records_at(1)
    assert discovered(client) == [url_of(server)]
    with pytest.raises(DiscoveryFailed, match=r"_tcp\.etcd\.$"):
        discovered(connect(discovery_srv="etcd."))
    with pytest.raises(DiscoveryFailed, match=r"also tried other\.shop\.svc\.local, "):
        discovered(connect(discovery_srv="other"))


def test_ndots_decides_whether_the_domain_as_written_comes_first(server, zone, connect):
    for domain, first, later in [
        ("a.b.test", "a.b.test.svc.local", "a.b.test"),
        ("a.b.c.test", "a.b.c.test", "a.b.c.test.shop.svc.local"),  # five dots in the SRV name
    ]:
        zone[f"_etcd-client._tcp.{first}."] = records_at(srv_of(server).port)
        zone[f"_etcd-client._tcp.{later}."] = records_at(1)
        assert discovered(connect(discovery_srv=domain)) == [url_of(server)]


def test_plaintext_records_end_the_search_of_a_client_that_requires_tls(zone, connect):
    zone["_etcd-client._tcp.etcd.shop.svc.local."] = records_at(1)
    zone["_etcd-client-ssl._tcp.etcd.svc.local."] = records_at(1)
    with pytest.raises(DiscoveryFailed, match=r"etcd\.shop\.svc\.local has only plaintext"):
        discovered(connect(discovery_srv="etcd", insecure_discovery=False))


def test_only_a_domain_without_records_continues_the_search(server, zone, connect):
    own = "_etcd-client._tcp.etcd.shop.svc.local."
    zone |= {own: ["broken"], "_etcd-client._tcp.etcd.svc.local.": records_at(1)}
    client = connect(discovery_srv="etcd")
    with pytest.raises(DiscoveryFailed, match=r"shop\.svc\.local could not be .* a final dot"):
        discovered(client)
    zone[own] = ["0 0 0 ."]  # "decidedly not available" (RFC 2782)
    with pytest.raises(DiscoveryFailed, match="list no usable address"):
        discovered(client)
    zone[own] = records_at(srv_of(server).port)
    assert discovered(client) == [url_of(server)]


UNCLOSED = """
import asyncio, sys
from etcd_pinwheel import AsyncClient, Client

def resolve(name):
    return [] if "-ssl" in name else [("127.0.0.1", int(sys.argv[1]))]

class Application:
    def __del__(self):
        print("finalized")

settings = {"discovery_srv": "example.test", "srv_resolver": resolve, "transport": "http2"}
application, blocking, other = Application(), Client(**settings), AsyncClient(**settings)
blocking.get("k")
loop = asyncio.new_event_loop()
loop.run_until_complete(other.get("k"))
loop.close()
"""


@not_applicable(os.name == "nt", "Windows always uses grpcio")
def test_following_srv_records_leaves_nothing_running_at_exit(server):
    command = [sys.executable, "-c", UNCLOSED, str(srv_of(server).port)]
    ended = subprocess.run(command, capture_output=True, text=True, timeout=60, check=True)
    assert ended.stdout == "finalized\n"
    assert "Task was destroyed" not in ended.stderr


HUNG_RESOLVER = """
import asyncio, threading
from etcd_pinwheel import AsyncClient

asked = threading.Event()

def resolve(name):
    asked.set()
    threading.Event().wait()

async def main():
    async with AsyncClient(discovery_srv="example.test", srv_resolver=resolve) as etcd:
        call = asyncio.create_task(etcd.get("k"))
        await asyncio.to_thread(asked.wait)
        call.cancel()

asyncio.run(main())
"""


def test_a_hung_srv_lookup_does_not_keep_asyncio_run_from_returning(transport):
    subprocess.run([sys.executable, "-c", HUNG_RESOLVER], timeout=60, check=True)
