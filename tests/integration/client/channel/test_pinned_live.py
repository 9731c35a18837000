"""The two pinned generations on clusters of three: what works, and what they do about faults.

On real etcds as processes, and on the bundled server with three members in this process.
"""

import gc
import threading
from collections.abc import Callable, Iterator
from typing import Any

import psutil
import pytest

from etcd_pinwheel import TimedOut
from etcd_pinwheel.client.channel.endpoint_view import ConnectivityState
from etcd_pinwheel.server_stub.local import AnyMember, LocalCluster, LocalMember
from tests.support.faults.live_cluster import settle
from tests.support.real_etcds import ETCD
from tests.support.waiting import eventually

pytestmark = pytest.mark.process

Connect = Callable[..., Any]
WAIT_SECONDS = 20.0
PINNED = ("pinned_multi", "pinned_single")


def real_etcds() -> LocalCluster:
    """Three etcds that keep their leader on a busy machine, and when it hangs briefly."""
    return LocalCluster("--unsafe-no-fsync", "--election-timeout=3000", size=3, binary=ETCD)


def in_this_process() -> LocalCluster:
    return LocalCluster("--unsafe-no-fsync", size=3, partitions=True)


@pytest.fixture(scope="module", params=[real_etcds, in_this_process])
def clusters(request: pytest.FixtureRequest) -> Iterator[LocalCluster]:
    """The cluster of a make, started once."""
    with request.param() as cluster:
        yield cluster


@pytest.fixture
def cluster(clusters: LocalCluster) -> LocalCluster:
    """A cluster of which all members are alive and well."""
    clusters.start()
    settle(clusters)
    return clusters


def pin_of(client: Any) -> str:
    """The one endpoint that is pinned."""
    (pin,) = [url for url, view in client.endpoints.items() if view.status.pinned]
    return str(pin)


def member_at(cluster: LocalCluster, url: str) -> AnyMember:
    (member,) = [each for each in cluster if f"http://{each.endpoint}" == url]
    return member


def ready(client: Any) -> set[str]:
    return {url for url, view in client.endpoints.items() if view.state is ConnectivityState.READY}


class Hung:
    """A member that serves nothing that needs a quorum: paused, or partitioned from its peers."""

    def __init__(self, cluster: LocalCluster, member: AnyMember) -> None:
        self._cluster, self._member = cluster, member

    def __enter__(self) -> None:
        if isinstance(self._member, LocalMember):
            self._member.pause()
        else:
            self._cluster.isolate(self._member)

    def __exit__(self, *exc_info: object) -> None:
        if isinstance(self._member, LocalMember):
            self._member.resume()
        else:
            self._cluster.heal()


def counts(client: Any) -> dict[str, int]:
    return {url: view.calls for url, view in client.endpoints.items() if view.calls}


@pytest.mark.parametrize("policy", PINNED)
def test_all_requests_go_to_the_pinned_member(
    policy: str, cluster: LocalCluster, connect: Connect
) -> None:
    client = connect(cluster.endpoints, balancer=policy)
    with client.watch("w/", prefix=True) as watch:
        for number in range(10):
            client.put("w/k", str(number), timeout=WAIT_SECONDS)
            assert client.get("w/k").value == str(number).encode()
            assert watch.next_event(WAIT_SECONDS).value == str(number).encode()
        pin = pin_of(client)
        assert set(counts(client)) == {pin}
        streams = {url: view.streams for url, view in client.endpoints.items() if view.streams}
        assert streams == {pin: 1}
    kept = 3 if policy == "pinned_multi" else 1
    eventually(lambda: len(ready(client)) == kept)


@pytest.mark.timing
def test_pinned_single_keeps_a_watch_on_the_old_connection(
    cluster: LocalCluster, connect: Connect
) -> None:
    """As in clientv3 (etcd#9212); what is on a connection outlives the switch."""
    client = connect(cluster.endpoints, balancer="pinned_single", keepalive_time=None)
    client.put("w/k", "1", timeout=WAIT_SECONDS)
    with client.watch("w/", prefix=True) as watch:
        pin = pin_of(client)
        assert client.endpoints[pin].streams == 1
        with Hung(cluster, member_at(cluster, pin)), pytest.raises(TimedOut):
            client.get("w/k", timeout=0.5)
        cluster.wait_for_leader()
        client.put("w/k", "2", timeout=WAIT_SECONDS)
        assert pin_of(client) != pin
        assert watch.next_event(WAIT_SECONDS).value == b"2"
        assert client.endpoints[pin_of(client)].streams == 0


def sockets(cluster: LocalCluster) -> int:
    """How many connections this process has to the members, as a client."""
    gc.collect()  # errors that a test has met may be kept by cycles, and keep their connections
    ports = {int(endpoint.rpartition(":")[2]) for endpoint in cluster.endpoints}
    own = psutil.Process().net_connections("tcp")
    return sum(bool(each.raddr) and each.raddr.port in ports for each in own)


def background() -> list[threading.Thread]:
    """What clients run in the background: those that close, and timers."""
    return [
        thread
        for thread in threading.enumerate()
        if thread.name == "etcd-pinwheel" or isinstance(thread, threading.Timer)
    ]


@pytest.mark.sampled(cases=1)
@pytest.mark.parametrize(("policy", "count"), [("pinned_multi", 3), ("pinned_single", 1)])
def test_switching_and_closing_leak_no_sockets(
    policy: str, count: int, cluster: LocalCluster, connect: Connect
) -> None:
    eventually(lambda: sockets(cluster) == 0)
    of_others = background()
    client = connect(cluster.endpoints, balancer=policy)
    client.put("k", "v", timeout=WAIT_SECONDS)
    eventually(lambda: sockets(cluster) == count)
    for _ in range(2):
        killed = member_at(cluster, pin_of(client))
        killed.kill()
        killed.start()
        cluster.wait_for_leader()
        assert client.get("k", timeout=WAIT_SECONDS).value == b"v"
        eventually(lambda: sockets(cluster) == count)
    client.close()
    eventually(lambda: sockets(cluster) == 0)
    eventually(lambda: set(background()) <= set(of_others))


@pytest.mark.parametrize("policy", PINNED)
def test_a_direct_call_reaches_a_member_without_a_kept_connection(
    policy: str, cluster: LocalCluster, connect: Connect
) -> None:
    client = connect(cluster.endpoints, balancer=policy)
    client.put("k", "v", timeout=WAIT_SECONDS)
    answered = {client.maintenance.status(each).header.member_id for each in cluster.endpoints}
    assert len(answered) == 3
