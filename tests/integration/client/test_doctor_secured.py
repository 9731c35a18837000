"""The doctor's diagnoses on clusters with TLS and authentication."""

from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from dataclasses import replace

import pytest

from etcd_pinwheel import Client, Endpoint, NoSpace, Tls
from etcd_pinwheel.client.doctor import client_settings, examine, health, judge, reaching
from etcd_pinwheel.protos.etcdserverpb import AlarmRequest
from etcd_pinwheel.protos.rpcs import MAINTENANCE_ALARM
from etcd_pinwheel.server_stub.local.ports import ReservedPorts
from etcd_pinwheel.testing import LocalMember
from tests.support.certificates import sign
from tests.support.client.intermediaries import Tunnel
from tests.support.faults.live_cluster import POLICIES
from tests.support.real_etcds import ETCD, since
from tests.support.secured.tls_cluster import client_of, lose_quorum, secured_cluster
from tests.support.waiting import eventually

pytestmark = pytest.mark.process

ANONYMOUS = {"username": None, "password": None}
STABLE_LEADER = "--election-timeout=4000"


def text_of(findings):
    return "\n".join(f"{each.what} {each.why} {each.advice}" for each in findings)


def diagnose(cluster, endpoints=None, **settings):
    with client_of(cluster, endpoints, **settings) as etcd:
        return text_of(examine(etcd).findings)


@pytest.mark.timing
def test_a_lost_quorum_is_found_by_every_user_and_balancer(server_kind, transport):
    users = [{"username": "ann"}, {"password": "wrong"}, ANONYMOUS]
    variants = [*users, *({"balancer": name} for name in POLICIES)]
    with secured_cluster(server_kind) as cluster, ThreadPoolExecutor(len(variants)) as pool:
        lose_quorum(cluster)
        for text in pool.map(lambda each: diagnose(cluster, timeout=3, **each), variants):
            assert "There is no leader. The cluster has lost its quorum" in text
            assert f"{cluster[1].endpoint} cannot be reached. Connection refused" in text
            assert f"{cluster[0].endpoint} cannot be reached" not in text
            assert "--command-timeout" not in text
            assert "replace" not in text


@pytest.mark.slow
@pytest.mark.timing
def test_a_learner_does_not_hide_a_lost_quorum(server_kind):
    with secured_cluster(server_kind) as cluster:
        cluster.add_learner()
        lose_quorum(cluster)
        for user in ({}, ANONYMOUS):
            text = diagnose(cluster, timeout=3, **user)
            assert "There is no leader." in text
            assert "--command-timeout" not in text


@pytest.mark.slow
@pytest.mark.timing
def test_a_lost_quorum_through_a_proxy(server_kind):
    with secured_cluster(server_kind) as cluster, closing(Tunnel()) as tunnel:
        proxy = f"127.0.0.1:{tunnel.port}"
        assert "cannot be reached" not in diagnose(cluster, proxy=proxy)
        assert tunnel.asked
        lose_quorum(cluster)
        text = diagnose(cluster, proxy=proxy, timeout=3)
    assert "There is no leader. The cluster has lost its quorum" in text
    assert f"{cluster[0].endpoint} cannot be reached" not in text
    assert f"{cluster[1].endpoint} cannot be reached" in text


def test_a_peer_port_with_mutual_tls(server_kind):
    with secured_cluster(server_kind, "--client-cert-auth", size=1, peer_scheme="https") as cluster:
        assert "is a peer address" in diagnose(cluster, cluster[0].peer_url)


@pytest.mark.slow
def test_a_member_that_is_partitioned_then_hung_then_dead(server_kind):
    with secured_cluster(server_kind, STABLE_LEADER, partitions=True, processes=True) as cluster:
        leader = cluster.wait_for_leader()
        member = next(each for each in cluster if each is not leader)
        assert "The endpoints do not include" in diagnose(cluster, leader.client_url)
        cluster.isolate(member)
        partitioned = f"{member.endpoint} has no leader; others do."
        text = eventually(
            lambda: partitioned in (text := diagnose(cluster, timeout=5)) and text, 60
        )
        assert "cannot be reached" not in text
        assert "rejected user" not in text
        member.pause()
        assert "does not respond The member is hung" in diagnose(cluster, timeout=5)
        member.kill()
        assert "one more failure stops them. Restart or replace" in diagnose(cluster)


def test_wrong_client_settings(server_kind, transport):
    with secured_cluster(server_kind, size=1) as cluster:
        address, peer = cluster[0].endpoint, f"127.0.0.1:{cluster[0].peer_port}"
        for endpoint, settings, expected in (
            (None, {}, "There is only one voter."),
            (None, ANONYMOUS, "The cluster requires authentication."),
            (None, {"password": "wrong"}, "The cluster rejected user 'root'."),
            (None, {**ANONYMOUS, "token": "wrong"}, "The cluster rejected the token."),
            (None, {"username": "ann"}, "There is only one voter."),
            (f"https://{address}", {"ca": None}, "--cacert FILE"),
            (None, {"server_name": "other"}, "Correct the address, or set server_name"),
            (f"http://{address}", {"ca": None}, f"requires TLS.  Use https://{address}."),
            (f"https://{peer}", {}, f"{peer} is a peer address"),
        ):
            assert expected in diagnose(cluster, endpoint, **settings)


@pytest.mark.parametrize(
    ("age_days", "advice"), [(5, "Renew the member's"), (-5, "Compare the clocks")]
)
def test_a_certificate_outside_its_validity(server_kind, tmp_path, age_days, advice):
    ca = sign(tmp_path, "ca")
    server = sign(tmp_path, "server", ca, age_days=age_days)
    flags = (f"--cert-file={server.certificate_file}", f"--key-file={server.key_file}")
    binary = ETCD if server_kind == "etcd" else None
    with (
        LocalMember(*flags, binary=binary, client_scheme="https") as member,
        Client(member.client_url, ca=ca.certificate_file, username="ann", password="x") as etcd,
    ):
        assert advice in text_of(examine(etcd).findings)


def test_a_missing_client_certificate(server_kind):
    with secured_cluster(server_kind, "--client-cert-auth", size=1) as cluster:
        assert "requires a client certificate" in diagnose(cluster, cert=None, key=None)


@pytest.mark.slow
def test_endpoints_of_different_clusters(server_kind):
    with secured_cluster(server_kind, size=1) as one, secured_cluster(server_kind, size=1) as other:
        endpoints = [
            Endpoint(each.endpoints[0], Tls(**each.client_settings)) for each in (one, other)
        ]
        assert "Use the endpoints of only one cluster" in diagnose(one, endpoints, timeout=5)


@pytest.mark.slow
def test_a_learner_and_a_full_database(server_kind):
    with secured_cluster(server_kind, f"--quota-backend-bytes={1 << 20}", size=1) as cluster:
        cluster.add_learner()
        assert "a learner, which does not vote" in diagnose(cluster)
        with client_of(cluster) as etcd, pytest.raises(NoSpace):
            etcd.put("k", bytes(1 << 20))
        assert "pinwheel alarm disarm" in diagnose(cluster)


@pytest.mark.slow
def test_an_advertised_url_that_clients_cannot_use(server_kind):
    ports = ReservedPorts(2)
    port, closed = ports.numbers
    plaintext = f"http://127.0.0.1:{port}"
    for url, expected in (
        (f"https://0.0.0.0:{port}", "a wildcard address."),
        (f"https://127.0.0.1:{closed}", "which cannot be reached."),
        (plaintext, f"which clients cannot use. {plaintext} is plaintext"),
    ):
        flag = f"--advertise-client-urls={url}"
        with secured_cluster(server_kind, flag, size=1, client_ports=[port]) as cluster:
            assert f"advertises {url}, {expected}" in diagnose(cluster)


@pytest.mark.slow
def test_a_corruption_alarm(server_kind):
    with secured_cluster(server_kind, size=1) as cluster, client_of(cluster) as etcd:
        (member,) = etcd.members.list()
        alarm = AlarmRequest(action="ACTIVATE", memberID=member.id, alarm="CORRUPT")
        etcd.call(MAINTENANCE_ALARM, alarm)
        for policy in POLICIES:
            assert f"The data of {member.name} is corrupt." in diagnose(cluster, balancer=policy)


@pytest.mark.slow
def test_a_fragmented_database(server_kind, monkeypatch):
    monkeypatch.setattr(health, "WASTED_BYTES", 1 << 20)
    with secured_cluster(server_kind, size=1) as cluster, client_of(cluster) as etcd:
        for _ in range(4):
            etcd.put("k", bytes(1 << 20))
        etcd.compact(etcd.put("k", "").header.revision, physical=True)
        # etcd counts the freed pages only after a later commit
        eventually(lambda: etcd.put("k", "") and "pinwheel defrag" in diagnose(cluster), 30)
        etcd.maintenance.defragment(cluster[0].client_url)
        assert "pinwheel defrag" not in diagnose(cluster)


@since("3.7")
@pytest.mark.slow
def test_a_downgrade_in_progress(server_kind):
    with secured_cluster(server_kind, size=1) as cluster, client_of(cluster) as etcd:
        eventually(lambda: etcd.maintenance.status().storage_version == "3.7.0")
        etcd.maintenance.enable_downgrade("3.6")
        assert "The cluster is being downgraded to 3.6.0." in diagnose(cluster)


@pytest.mark.slow
def test_the_measurements_reach_their_checks(server_kind, monkeypatch):
    """These faults are costly to stage, so the limits are lowered and one member is altered."""
    monkeypatch.setattr(reaching, "SLOW_SECONDS", 0)
    monkeypatch.setattr(reaching, "MAX_CLOCK_SKEW_SECONDS", -1)
    monkeypatch.setattr(reaching, "CERTIFICATE_DAYS", 10**6)
    monkeypatch.setattr(health, "LAG_ENTRIES", -1)
    monkeypatch.setattr(health, "NEAR_QUOTA", 0)
    monkeypatch.setattr(client_settings, "MIN_ROUND_TRIPS", 10**9)
    with secured_cluster(server_kind, STABLE_LEADER, size=2) as cluster, client_of(cluster) as etcd:
        seen = examine(etcd).seen
    one, other = seen.endpoints
    other = replace(
        other, status=replace(other.status, version="9"), hash=replace(other.hash, hash=0)
    )
    text = text_of(judge(etcd.config, replace(seen, endpoints=[one, other])))
    for expected in (
        "to report its status",
        "The clocks differ",
        "expires in",
        "log entries behind",
        "of its space",
        "The timeout of 30 s is short",
        "an even number",
        "different versions",
        "different data at the same revision",
    ):
        assert expected in text
