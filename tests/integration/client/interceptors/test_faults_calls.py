"""Each fault once, with real processes, both client APIs and both transports.

tests/simulated covers every policy, and how long failover takes.
"""

import asyncio
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager
from functools import cache
from uuid import uuid4

import pytest

from etcd_pinwheel import CallError, NoLeader, NotSent, OutcomeUnknown
from etcd_pinwheel.protos.etcdserverpb import DefragmentRequest
from etcd_pinwheel.protos.rpcs import MAINTENANCE_DEFRAGMENT
from etcd_pinwheel.server_stub.faults import LEADER
from etcd_pinwheel.server_stub.local.member_faults import LocalFaults
from tests.support.faults.kinds import BLACK_HOLE, FAULTS
from tests.support.faults.live_cluster import (
    WAIT_SECONDS,
    LiveCluster,
    behind_proxies,
    new_cluster,
    restore_cluster,
    serves_stream,
    settle,
)
from tests.support.waiting import eventually

pytestmark = pytest.mark.process

THREADS = 4
TTL = 45


@pytest.fixture(scope="module")
def cluster_of():
    """Provide one cluster per server. Its election timeout outlasts a stall of the machine."""
    with ExitStack() as stack:
        yield cache(
            lambda server_kind: stack.enter_context(new_cluster(server_kind, election_ms=3000))
        )


@pytest.fixture
def cluster(cluster_of, server_kind):
    restore_cluster(cluster_of(server_kind))
    return cluster_of(server_kind)


@pytest.fixture
def harness(cluster, fault):
    with ExitStack() as stack:
        yield (
            stack.enter_context(behind_proxies(cluster))
            if fault == BLACK_HOLE
            else LiveCluster(cluster)
        )


def wait_until_all_eligible(client):
    eventually(
        lambda: client.get("k") and all(v.status.eligible for v in client.endpoints.values()),
        message=lambda: client.endpoints,
    )


def warm_client(connect, endpoints):
    """Return a client without pings, so that the policy itself must detect faults."""
    client = connect(
        endpoints, timeout=WAIT_SECONDS, keepalive_time=None, balancer_options={"probe_interval": 1}
    )
    client.put("k", "v", retry="at_least_once")
    wait_until_all_eligible(client)
    return client


@contextmanager
def load(client):
    """Write and read on several threads, and yield the errors of the writes, by value.

    On exit, check that no read failed, and that a watch delivered each acknowledged write once and
    no write that was reported as not applied.
    """
    key, acknowledged, errors, ended = uuid4().hex, set(), {}, threading.Event()

    def run():
        while not ended.wait(0.1):
            value = uuid4().bytes
            try:
                client.put(key, value, timeout=10)
            except CallError as error:
                errors[value] = error
            else:
                acknowledged.add(value)
            client.get(key)

    with client.watch(key) as watch, ThreadPoolExecutor(THREADS) as pool:
        runs = [pool.submit(run) for _ in range(THREADS)]
        try:
            eventually(lambda: acknowledged)
            yield errors
        finally:
            ended.set()
        for each in runs:
            each.result()
        client.put(key, "end")
        seen = list(iter(lambda: watch.next_event(WAIT_SECONDS).value, b"end"))
    unknown = {value for value, error in errors.items() if isinstance(error, OutcomeUnknown)}
    assert len(seen) == len(set(seen))
    assert acknowledged <= set(seen) <= acknowledged | unknown


@pytest.mark.parametrize("fault", FAULTS, ids=str)
def test_calls_and_streams_leave_a_faulted_member_until_it_recovers(fault, harness, connect):
    client, faults = (
        warm_client(connect, harness.endpoints),
        LocalFaults(harness.cluster, harness.proxies),
    )
    with load(client):
        url, *_ = eventually(lambda: [u for u in client.endpoints if serves_stream(client, u)])
        member = harness.member_at(url)
        if (fault.target == LEADER) != (harness.cluster.wait_for_leader() is member):
            harness.lead(member if fault.target == LEADER else harness.others(member)[0])
        lease = client.lease(TTL).open()
        asyncio.run(faults.inject(member.name, fault))
        settle(harness.cluster, without=member)
        eventually(lambda: not client.endpoints[url].status.eligible)
        for number in range(6):
            client.put("leased", str(number), lease=lease)
        assert client.leases.keep_alive_once(lease.id) == TTL
    asyncio.run(faults.repair(member.name, fault))
    wait_until_all_eligible(client)
    assert not lease.lost.is_set()
    client.close()


def test_leader_transfers_lose_no_read_or_event(cluster, connect):
    with load(warm_client(connect, cluster.endpoints)):
        for member in cluster:
            LiveCluster(cluster).lead(member)


def test_a_rolling_defragmentation_fails_no_call(cluster, connect):
    client = warm_client(connect, cluster.endpoints)
    with load(client) as errors:
        for member in cluster:
            client.call(MAINTENANCE_DEFRAGMENT, DefragmentRequest(), endpoint=member.endpoint)
    assert errors == {}


def test_only_serializable_reads_succeed_without_a_quorum(cluster, connect):
    client = warm_client(connect, cluster.endpoints)
    assert connect(cluster[0].endpoint, timeout=WAIT_SECONDS).get(
        "k"
    )  # the survivor has applied the put
    for member in cluster.members[1:]:
        member.kill()
    with pytest.raises((OutcomeUnknown, NoLeader, NotSent)):
        client.put("lost", "v", timeout=0.5)
    with pytest.raises((OutcomeUnknown, NoLeader, NotSent)):
        client.get("k", timeout=0.5)
    assert client.get("k", serializable=True).text == "v"
    restore_cluster(cluster)
    client.put("k", "recovered", retry="at_least_once")
    assert client.get("k").text == "recovered"
