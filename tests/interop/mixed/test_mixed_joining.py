"""A member of one kind joins a cluster of the other: as a learner, then voter, then leader."""

import random
import threading
from contextlib import suppress

import pytest

from benchmarks.server.membership.__main__ import LEARNER, run
from benchmarks.server.membership.cases import CASES
from etcd_pinwheel import Client, Refused, delete, put
from etcd_pinwheel.server_stub.local import LocalCluster, LocalMemberError
from tests.support.mixed_clusters import (
    QUICK,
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


def short_log(etcd):
    """Return the flags with which a cluster of this etcd keeps only its last entries."""
    prefix = "experimental-" if "3.5" in etcd.parent.name else ""
    return "--snapshot-count=20", f"--{prefix}snapshot-catchup-entries=5"


def stir(cluster, count, **login):
    """Change keys and leases in every way, through all members."""
    seed = random.randrange(2**32)
    print(f"seed {seed}")
    rng, leases = random.Random(seed), [0]
    with Client(cluster.endpoints, timeout=20, balancer="round_robin", **login) as etcd:
        changes = (
            lambda key: etcd.put(key, rng.randbytes(rng.choice([0, 9, 5000]))),
            lambda key: etcd.put(key, lease=rng.choice(leases) or None, prev_kv=True),
            lambda key: etcd.put(key, ignore_value=True),
            lambda key: etcd.delete_prefix(key),
            lambda key: etcd.txn().then(put(key, "a"), delete(key + "0")).commit(),
            lambda _: leases.append(etcd.leases.grant(600).id),
            lambda _: etcd.leases.revoke(rng.choice(leases) or 1),
            lambda key: etcd.compact(max(etcd.range(key).revision - rng.randrange(20), 1)),
        )
        for change in rng.choices(changes, [8, 4, 2, 1, 3, 1, 0.5, 0.3], k=count):
            with suppress(Refused):
                change(f"k{rng.randrange(30)}")


@pytest.mark.parametrize("by", ["log", "snapshot"])
def test_a_bundled_member_joins_etcd(etcd, by):
    with LocalCluster(*STEADY, binaries=[etcd]) as cluster:
        cluster[0].flags += short_log(etcd) if by == "snapshot" else ()
        cluster[0].restart()
        eventually(lambda: cluster_version(cluster[0])[:3] == etcd.parent.name[:3], SECONDS)
        stir(cluster, 150 if by == "snapshot" else 60)  # etcd drops the first after 100
        bundled = cluster.add_learner(binary=None)
        assert ("installed a snapshot from another member" in bundled.output) == (by == "snapshot")
        assert bundled.status(SECONDS).is_learner
        cluster.promote(bundled)
        stir(cluster, 100)
        let_lead(cluster, bundled)
        stir(cluster, 100)
        bundled.kill()
        bundled.start()
        assert_alike(cluster)
        with client_of(bundled) as here, client_of(cluster[0]) as there:
            assert here.members.list() == there.members.list()
            assert sorted(here.leases.list()) == sorted(there.leases.list())
        assert cluster_version(bundled) == cluster_version(cluster[0])


def test_an_etcd_joins_under_a_bundled_leader(etcd):
    """It gets the state, starts again from it, and passes it on."""
    with LocalCluster(*STEADY, binaries=[None, etcd]) as cluster:
        bundled, first = cluster
        let_lead(cluster, bundled)
        stir(cluster, 100)
        second = cluster.add_learner(*short_log(etcd), binary=etcd)
        wait_for_output(bundled, "sending a snapshot to a member")
        cluster.promote(second)
        cluster.remove(first)
        second.kill()
        second.start()
        let_lead(cluster, second)
        stir(cluster, 100)
        third = cluster.add_learner(binary=None)
        assert "installed a snapshot from another member" in third.output
        cluster.promote(third)
        assert_alike(cluster)


def test_users_are_transferred_in_snapshots_both_ways(newest):
    with LocalCluster(*STEADY, *short_log(newest), "--bcrypt-cost=4", binaries=[newest]) as cluster:
        for binary in (None, newest):
            giver = cluster[-1]
            let_lead(cluster, giver)
            stir(cluster, 50)
            with client_of(giver) as etcd:
                etcd.auth.add_user(giver.name, "word")
            cluster.promote(cluster.add_learner(binary=binary))
        enable_auth(cluster[0])
        for member in cluster:
            for name in ("m1", "m2"):
                with client_of(member, username=name, password="word") as etcd:
                    assert etcd.auth.roles_of(name) == ()


def test_a_3_4_cluster_is_rejected_before_anything_is_written():
    with LocalCluster(*QUICK, binaries=[release("3.4").etcd]) as cluster:
        with pytest.raises(LocalMemberError, match=r"the cluster has etcd 3\.4.*upgrade all"):
            cluster.add_learner(binary=None)
        assert not (cluster[1].data_dir / "data" / "member" / "wal").exists()
        with client_of(cluster[0]) as etcd:
            etcd.put("still", "alive")


def test_a_late_initial_member_of_3_4_gets_no_entry():
    cluster = LocalCluster(*QUICK, binaries=[None, None, release("3.4").etcd])
    *bundled, old = cluster
    try:
        for member in bundled:
            member.launch()
        for member in bundled:
            member.wait_until_ready()
        old.launch()
        eventually(lambda: "failed version compatibility check" in bundled[0].output, SECONDS)
        assert cluster_version(bundled[0]) == "3.0.0"
        assert old.is_alive
    finally:
        cluster.close()


@pytest.mark.timing
@pytest.mark.timeout(300)
def test_300_megabytes_are_converted_both_ways_while_others_are_served(newest):
    flags = (*STEADY, *short_log(newest))
    with LocalCluster(*flags, binaries=[newest]) as cluster:
        with client_of(cluster[0]) as etcd:
            for number in range(250):
                puts = (put(f"{number}/{each}", bytes(12_000)) for each in range(100))
                etcd.txn().then(*puts).commit()
        for binary in (None, newest):
            giver, served, is_done = cluster[-1], [], threading.Event()
            let_lead(cluster, giver)
            term = giver.status(SECONDS).term

            def write(giver=giver, served=served, is_done=is_done):
                with client_of(giver) as etcd:
                    while not is_done.wait(0.05):
                        served.append(etcd.put("meanwhile", "x"))

            writing = threading.Thread(target=write)
            writing.start()
            try:
                learner = cluster.add_learner(binary=binary, start=False)
                learner.launch()
                learner.wait_until_ready(100)
            finally:
                is_done.set()
                writing.join()
            assert served
            assert giver.status(SECONDS).term == term, "no election"
            assert learner.status(SECONDS).db_size_bytes > 300_000_000
            cluster.promote(learner)
        assert_alike(cluster)


@pytest.mark.parametrize(
    "wrong",
    [
        {"binaries": []},
        {"binaries": "/usr/bin/etcd"},
        {"binaries": [None], "size": 2},
        {"binaries": [None], "binary": "etcd"},
    ],
)
def test_incompatible_binaries_are_rejected(wrong):
    with pytest.raises(LocalMemberError, match="binaries "):
        LocalCluster(**wrong)


@pytest.mark.parametrize("is_in_etcd", [False, True], ids=["etcd joins", "bundled joins"])
def test_a_learner_on_the_leaders_side_of_a_partition_costs_no_quorum(newest, is_in_etcd):
    """The case "2 + 2" of etcd's design of learners; see also benchmarks/server/membership."""
    case = next(each for each in CASES if each.name == "2 + 2")
    programs = (newest, None) if is_in_etcd else (None, newest)
    record = run(case, LEARNER, *programs)
    assert (record.reverted, record.elections > 0) == ("yes", True)


def test_a_second_voter_of_the_other_kind_brings_the_quorum_back(newest):
    with LocalCluster(*QUICK, binaries=[None]) as cluster:
        second = cluster.add_member(binary=newest, start=False)
        eventually(lambda: cluster.leader() is None, SECONDS)
        second.start()
        assert "failed to get downgrade enabled status" not in second.output
