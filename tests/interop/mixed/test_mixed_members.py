"""Requests and decisions that both kinds of members must agree on, under a leader of either."""

import time
import urllib.request
from contextlib import suppress

import pytest

from etcd_pinwheel import (
    AlarmType,
    CallError,
    Client,
    Compacted,
    FutureRevision,
    KeyNotFound,
    LeaseNotFound,
    MemberNotFound,
    PermissionDenied,
    Refused,
    delete,
    get,
    put,
)
from etcd_pinwheel.protos import raftpb
from etcd_pinwheel.server_stub.local import LocalCluster, LocalMemberError
from etcd_pinwheel.server_stub.local.calls import Login
from tests.support.certificates import sign
from tests.support.faults.bad_disk import change_a_value
from tests.support.mixed_clusters import (
    QUICK,
    ROOT,
    SECONDS,
    STEADY,
    assert_alike,
    client_of,
    cluster_version,
    enable_auth,
    let_lead,
)
from tests.support.real_etcds import release
from tests.support.waiting import eventually, wait_for_output

pytestmark = [pytest.mark.process, pytest.mark.real_etcd]


def in_both_roles(cluster, **login):
    """Yield a leader and a follower of the other kind, then the other way round."""
    for leader, follower in ((cluster[0], cluster[1]), (cluster[1], cluster[0])):
        let_lead(cluster, leader, **login)
        yield leader, follower


@pytest.mark.timing
def test_leases_are_renewed_through_a_follower_and_expire(etcd):
    with LocalCluster(*STEADY, binaries=[None, etcd]) as cluster:
        for _, follower in in_both_roles(cluster):
            with client_of(follower) as client:
                short, long = client.leases.grant(2), client.leases.grant(600)
                client.put("short", lease=short)
                client.put("long", lease=long)
                assert client.leases.keep_alive_once(long) == 600
                left = client.leases.time_to_live(long, keys=True)
                assert (left.granted_ttl, left.keys, left.ttl > 500) == (600, (b"long",), True)
                with pytest.raises(LeaseNotFound):
                    client.leases.keep_alive_once(12345)
                with pytest.raises(LeaseNotFound):
                    client.leases.time_to_live(12345)
                eventually(lambda client=client: client.get("short") is None, SECONDS)
        assert_alike(cluster)


def test_a_follower_forwards_promotions_and_their_rejections(etcd):
    with LocalCluster(*STEADY, "--bcrypt-cost=4", binaries=[None, etcd]) as cluster:
        with client_of(cluster[0]) as client:
            client.auth.add_user("root", "secret")
            client.auth.grant_role("root", "root")
            for _ in range(30):  # promotion needs 90% of the log, so the learner may lag a little
                client.put("k")
        for leader, follower in in_both_roles(cluster):
            with client_of(follower) as client:
                with pytest.raises(MemberNotFound):
                    client.members.promote(12345)
                with pytest.raises(Refused, match=r"can only promote a learner member(?! which)"):
                    client.members.promote(leader.status(SECONDS).member_id)
                learner = cluster.add_learner(start=False)
                unstarted = next(each for each in client.members.list() if each.learner)
                with pytest.raises(Refused, match="in sync with leader"):
                    client.members.promote(unstarted)
                learner.start()
                client.auth.enable()
            with client_of(follower, **ROOT) as root:
                assert not any(each.learner for each in root.members.promote(unstarted))
                root.auth.disable()


@pytest.mark.timing
def test_users_are_the_same_everywhere(etcd):
    flags = (*STEADY, "--bcrypt-cost=4", "--auto-compaction-retention=1s")
    with LocalCluster(*flags, binaries=[None, etcd]) as cluster:
        enable_auth(cluster[1])
        cluster.log_in(**ROOT)
        for leader, follower in in_both_roles(cluster, **ROOT):
            name = leader.name
            with client_of(follower, **ROOT) as root:
                root.auth.add_user(name, "word")
                root.auth.add_role(name)
                root.auth.grant_permission(name, name, prefix=True, write=True)
                root.auth.grant_role(name, name)
                assert name in root.auth.users(), "etcd sends this read through the log"
            login = {"username": name, "password": "word", "balancer": "round_robin"}
            with Client(cluster.endpoints, timeout=20, **login) as user:
                lease = user.leases.grant(2)
                for number in range(4):
                    written = user.put(f"{name}/{number}", lease=lease)
                    with pytest.raises(PermissionDenied):
                        user.put("other")
                with pytest.raises(PermissionDenied):
                    user.compact(written.revision)
            with Client(cluster.endpoints, timeout=20, **ROOT) as root:
                for at in cluster.endpoints:  # the leader compacts and revokes, without a user
                    eventually(lambda at=at: is_past(root, at, written.revision), SECONDS)  # noqa: B023
        assert_alike(cluster, **ROOT)
        statuses = set()
        for member in cluster:
            with client_of(member, **ROOT) as root:
                statuses.add(root.auth.status().revision)
        assert len(statuses) == 1


def is_past(client, endpoint, revision):
    with suppress(CallError):
        return client.maintenance.hash_kv(endpoint).compact_revision > revision
    return False


def test_a_token_of_one_kind_is_valid_at_the_other(etcd):
    with LocalCluster(*STEADY, "--bcrypt-cost=4", binaries=[None, etcd]) as cluster:
        enable_auth(cluster[0])
        for giver, taker in (cluster, reversed(cluster)):
            login = Login(**ROOT)
            login.renew(giver.endpoint, SECONDS)
            with client_of(giver, token=login.token) as client:
                client.put("by", giver.name)  # etcd may not wait for the entry of the login
            eventually(lambda t=taker, g=giver, k=login: reads(t, k.token) == g.name, SECONDS)


def reads(member, token):
    with suppress(CallError), client_of(member, token=token) as client:
        return client.get("by").text


def test_txns_that_etcd_mishandles_do_not_reach_the_log(etcd):
    with LocalCluster(*STEADY, "--bcrypt-cost=4", binaries=[None, etcd]) as cluster:
        with client_of(cluster[0]) as client:
            revision = [client.put("k", "v") for _ in range(4)][-1].revision
            client.compact(revision)
            for refusal, ops in (
                (KeyNotFound, [delete("a", from_key=True), put("k", ignore_value=True)]),
                (Compacted, [get("k", revision=2), put("x")]),
                (FutureRevision, [get("k", revision=99), put("x")]),
            ):
                with pytest.raises(refusal):
                    client.txn().then(*ops).commit()
            client.txn().then(get("k", revision=revision), put("k", ignore_value=True)).commit()
            client.txn().then(put("k", ignore_value=True), delete("a", from_key=True)).commit()
        assert_alike(cluster)


def checking(etcd):
    """Return the flags with which an etcd compares hashes often, and those of a bundled member."""
    bundled = (
        "--corrupt-check-time=300ms",
        "--feature-gates=CompactHashCheck=true",
        "--compact-hash-check-time=300ms",
    )
    if "3.5" not in etcd.parent.name:
        return bundled, bundled
    former = (
        "corrupt-check-time=300ms",
        "compact-hash-check-enabled",
        "compact-hash-check-time=300ms",
    )
    return tuple(f"--experimental-{each}" for each in former), bundled


@pytest.mark.parametrize("leader", [0, 1], ids=["bundled leads", "etcd leads"])
@pytest.mark.parametrize("check", ["periodic", "compactions"])
def test_a_store_that_differs_is_found_and_equal_ones_are_not(etcd, leader, check):
    cluster = LocalCluster(*STEADY, binaries=[None, etcd, None])
    for member, flags in zip(cluster[:2], reversed(checking(etcd)), strict=True):
        member.flags += flags[:1] if check == "periodic" else flags[1:]
    with cluster, Client(cluster.endpoints, timeout=20) as client:
        let_lead(cluster, cluster[leader])
        for number in range(3):
            client.put("balance", "100")
            client.compact(client.put("count", str(number)).revision, physical=True)
        passed = "finished peer corruption check" if check == "periodic" else '-hashes-checked":1'
        wait_for_output(cluster[leader], passed)
        assert client.maintenance.alarms() == ()
        revision = client.put("balance", "100").revision
        wrong = cluster[2]
        eventually(lambda: wrong.status(SECONDS).revision == revision, SECONDS)
        wrong.stop()
        change_a_value(wrong)
        wrong.start()
        with suppress(Refused):
            client.compact(revision)
            client.put("later")  # or etcd would compare what the compaction has found
        eventually(client.maintenance.alarms, SECONDS)
        found = {(each.type, each.member_id) for each in client.maintenance.alarms()}
        # etcd reports member 0 if it compared hashes before the third member had one
        named = (wrong.status(SECONDS).member_id, 0)
        assert found & {(AlarmType.CORRUPT, each) for each in named}


@pytest.mark.timeout(300)
def test_there_is_no_standby_while_an_etcd_is_a_member(newest):
    with LocalCluster(*STEADY, binaries=[newest]) as cluster:
        flags = ("--standby-failover=6s", "--learner-promote-healthy=100ms")
        for _ in range(3):
            cluster.promote(cluster.add_learner(*flags, binary=None))
        etcd, leader, dead, _ = cluster
        let_lead(cluster, leader)
        dead_id = dead.status(SECONDS).member_id
        dead.kill()
        wait_for_output(leader, "--standby-failover is disabled: a member is an etcd")
        with client_of(leader) as client:

            def learners():
                return [each.id for each in client.members.list() if each.learner]

            time.sleep(9)  # longer than --standby-failover
            assert not learners(), "of four voters a dead one would be demoted"
            dead.start()
            cluster.remove(etcd)
            standby = cluster.add_learner(*flags, binary=None)
            dead.kill()
            eventually(lambda: learners() == [dead_id], SECONDS)
            client.members.remove(dead_id)
        cluster.members.remove(dead)
        dead.close()
        late = cluster.add_learner(binary=newest)  # it would apply the demotion in another way
        with client_of(leader) as client:
            client.members.promote(late.status(SECONDS).member_id)
        let_lead(cluster, late)
        eventually(lambda: not standby.status(SECONDS).is_learner, SECONDS)
        assert_alike(cluster)


def test_both_kinds_downgrade_to_the_previous_release(newest):
    """etcd's program is replaced, the bundled one only restarted."""
    former = release("3.6").etcd
    flags = (*STEADY, "--downgrade-check-time=100ms")
    with LocalCluster(*flags, binaries=[None, newest]) as cluster:
        bundled, etcd = cluster
        let_lead(cluster, etcd)
        eventually(lambda: cluster_version(bundled) == "3.7.0", SECONDS)
        with client_of(bundled) as client:
            client.maintenance.enable_downgrade("3.6")
        eventually(lambda: {cluster_version(each) for each in cluster} == {"3.6.0"}, SECONDS)
        with urllib.request.urlopen(
            f"{bundled.peer_url}/downgrade/enabled", timeout=SECONDS
        ) as page:
            assert page.read() == b"true"
        wait_for_output(etcd, "The server is ready to downgrade")
        etcd.stop()
        etcd.command = [str(former)]
        etcd.start()
        bundled.restart()
        eventually(
            lambda: any("the cluster has been downgraded" in each.output for each in cluster),
            SECONDS,
        )
        let_lead(cluster, bundled)
        cluster.promote(cluster.add_learner(binary=former))  # the log has the version 3.7
        assert_alike(cluster)


def test_members_of_both_kinds_check_each_others_certificates(newest, tmp_path):
    authority = sign(tmp_path, "authority")

    def flags(name):
        shown = sign(tmp_path, name, authority)
        return (
            f"--peer-cert-file={shown.certificate_file}",
            f"--peer-key-file={shown.key_file}",
            f"--peer-trusted-ca-file={authority.certificate_file}",
            "--peer-client-cert-auth",
            "--peer-cert-allowed-cn=member",
        )

    with LocalCluster(
        *STEADY, *flags("member"), binaries=[None, newest], peer_scheme="https"
    ) as cluster:
        for _, follower in in_both_roles(cluster):
            with client_of(follower) as client:
                assert client.leases.keep_alive_once(client.leases.grant(60)) == 60
        let_lead(cluster, cluster[0])
        cluster.promote(cluster.add_learner(binary=newest))
        with pytest.raises(LocalMemberError, match="cannot fetch cluster info"):
            cluster.add_learner(*flags("stranger"), binary=newest)
        wait_for_output(cluster[0], "the certificate's common name is not allowed")


def test_an_unknown_request_stops_a_member_now_and_at_every_start():
    with LocalCluster(*QUICK, size=1, processes=True) as cluster:
        (member,) = cluster
        status = member.status(SECONDS)
        newer = raftpb.Entry(Data=b"\xba\x09\x00")
        message = raftpb.Message(type=raftpb.MsgProp, to=status.member_id, entries=[newer])
        headers = {
            "X-Server-From": "1",
            "X-Server-Version": "3.8.0",
            "X-Etcd-Cluster-ID": f"{status.cluster_id:x}",
        }
        request = urllib.request.Request(
            f"{member.peer_url}/raft", message.SerializeToString(), headers
        )
        urllib.request.urlopen(request, timeout=SECONDS).close()
        assert member.wait() == 1
        with pytest.raises(
            LocalMemberError, match=r"fields \[151\], which this server cannot apply"
        ):
            member.start()
        assert "Traceback" not in member.output
