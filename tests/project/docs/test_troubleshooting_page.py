"""Each message on the troubleshooting page is produced by the mistake that the page describes."""

import asyncio
import re

import pytest

from etcd_pinwheel import AsyncClient, ConfigError, EtcdError, NotSent
from etcd_pinwheel.testing import LocalCluster, simulate
from tests.support.faults.simulated import followers, outage, warm
from tests.support.paths import ROOT
from tests.support.real_etcds import ETCD
from tests.support.secured.simulated import ALICE, enable_auth
from tests.support.waiting import eventually

QUOTA_BYTES = 1 << 20
PLAINTEXT = "would be sent in plaintext"


async def stopped_cluster(cluster, etcd):
    for member in cluster:
        member.kill()
    await etcd.get("k")


async def pinned_to_another_cluster(cluster, etcd):
    async with AsyncClient(cluster.endpoints, cluster_id="7") as pinned:
        await pinned.get("k")


async def wiped_member(cluster):
    """Restart a member as a separate, empty cluster."""
    await cluster.move_leader(cluster[1])
    cluster[0].wipe(standalone=True)
    await cluster[0].start()


async def two_clusters(cluster, etcd):
    await wiped_member(cluster)
    async with AsyncClient(cluster.endpoints[:2]) as mixed:
        await mixed.get("k")


async def only_a_wiped_member(cluster, etcd):
    await wiped_member(cluster)
    for member in cluster.members[1:]:
        member.pause()
    async with AsyncClient(cluster.endpoints) as newcomer:
        await newcomer.get("k")


async def no_user(cluster, etcd):
    await enable_auth(cluster)
    await etcd.get("k")


async def wrong_password(cluster, etcd):
    await enable_auth(cluster)
    async with AsyncClient(cluster.endpoints, **ALICE | {"password": "wrong"}) as alice:
        await alice.get("a")


async def no_marker_permission(cluster, etcd):
    await enable_auth(cluster)
    async with AsyncClient(cluster.endpoints, **ALICE) as alice:
        await alice.counter("a").add()


async def dead_leader_and_follower(cluster, etcd):
    await warm(etcd)
    for member in (cluster.leader(), followers(cluster)[0]):
        member.kill()
    await asyncio.sleep(0.1)
    await etcd.put("k", "v")


async def login_without_quorum(cluster, etcd):
    await enable_auth(cluster)
    for member in followers(cluster):
        member.kill()
    await asyncio.sleep(10)
    async with AsyncClient(cluster.endpoints, **ALICE) as alice:
        await alice.get("a")


async def lost_packets(cluster, etcd):
    await etcd.lock("door", ttl=3).open()
    with outage(cluster, resets=False):
        await etcd.put("k", "v")


async def compacted_history(cluster, etcd):
    await etcd.compact((await etcd.put("k", "v")).revision)
    await etcd.get("k", revision=1)


async def full_store(cluster, etcd):
    await etcd.put("k", bytes(QUOTA_BYTES))


async def data_under_a_lock(cluster, etcd):
    await etcd.put("orders/17", "boots")
    await etcd.lock("orders", timeout=1).open()


async def unopened_registration(cluster, etcd):
    etcd.register("shop", "10.0.0.1:80")


async def misspelled_environment(cluster, etcd):
    await etcd.releases("shop", env="prod").publish({"db": "prod-db"})
    await etcd.settings("shop", env="production").open()


SIMULATED = {
    "no endpoint could be reached": stopped_cluster,
    "Connection refused": stopped_cluster,
    "no endpoint belongs to cluster": pinned_to_another_cluster,
    "the endpoints belong to different clusters": two_clusters,
    "it may be a wiped member": only_a_wiped_member,
    "user name is empty": no_user,
    "invalid user ID or password": wrong_password,
    "permission denied; the request needs": no_marker_permission,
    "exactly-once writes need readwrite permission on the marker prefix": no_marker_permission,
    "the write was held because no member confirmed a leader": dead_leader_and_follower,
    "etcdserver: no leader": login_without_quorum,
    "the write may have been applied, or may still be": lost_packets,
    "slow_call": lost_packets,
    "required revision has been compacted": compacted_history,
    "database space exceeded": full_store,
    "lease_lost": lost_packets,
    "lock_lost": lost_packets,
    "could not acquire": data_under_a_lock,
    "on lease 0": data_under_a_lock,
    "was never opened, so it had no effect": unopened_registration,
    "published environments": misspelled_environment,
}
CONNECTIONS = {
    "use https://": ("http://{tls}", {}),
    "use http://": ("https://{plain}", {}),
    "if this is etcd's peer port, use the client port": ("{peer}", {}),
    "the certificate is not accepted": ("https://{tls}", {}),
    "the certificate is not for": ("https://{tls}", {"server_name": "other"}),
}


def test_every_entry_is_covered():
    page = (ROOT / "docs" / "client" / "troubleshooting.md").read_text()
    entries = {each.strip("`") for each in re.findall(r"^### (.+)", page, re.MULTILINE)}
    assert entries | {"on lease 0"} == SIMULATED.keys() | CONNECTIONS.keys() | {PLAINTEXT}


def test_a_password_without_tls():
    with pytest.raises(ConfigError, match=PLAINTEXT):
        AsyncClient("127.1", **ALICE)  # counts as another machine


@pytest.mark.parametrize("message", SIMULATED)
def test_an_error_event_or_warning(message, logged, recwarn):
    errors = []

    async def scenario(cluster):
        async with AsyncClient(cluster.endpoints) as etcd:
            try:
                await SIMULATED[message](cluster, etcd)
            except EtcdError as error:
                errors.append(error)

    simulate(scenario, seed=1, flags=[f"--quota-backend-bytes={QUOTA_BYTES}"])
    shown = [*errors, *(each["event"] for each in logged), *(each.message for each in recwarn)]
    assert message in "\n".join(map(str, shown))


@pytest.mark.process
def test_connection_errors(server, server_kind, connect, transport):
    with LocalCluster(size=1, tls=True, binary=ETCD if server_kind == "etcd" else None) as secure:
        places = {"tls": secure[0].endpoint, "plain": server.endpoint, "peer": server.peer_url}
        for message, (endpoint, settings) in CONNECTIONS.items():
            trust = secure.client_settings if settings else {}
            etcd = connect(endpoint.format(**places), timeout=0.3, **settings, **trust)
            eventually(lambda etcd=etcd, message=message: message in error_of(etcd))


def error_of(etcd):
    with pytest.raises(NotSent) as caught:
        etcd.get("k")
    return str(caught.value)
