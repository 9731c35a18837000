"""From the members' former protocol to etcd's: stop all members, install, start them.

``three-acd6e9b.tar.xz`` has the directories of a cluster of acd6e9b: a was killed, b was stopped,
and c was stopped so early that it needs a snapshot.
"""

import pytest

from benchmarks.support.previous_release import server_of
from etcd_pinwheel import Client
from etcd_pinwheel.server_stub.local import LocalCluster, LocalMemberError
from tests.support.mixed_clusters import QUICK, SECONDS
from tests.support.promises.stored import members_on, unpack
from tests.support.waiting import wait_for_output

PEER_URLS = {name: f"http://127.0.0.1:{port}" for port, name in enumerate("abc", 23911)}
HASH = 957376437
"""At revision 105, as acd6e9b has answered."""
LAST_WITH_FORMER_PROTOCOL = "ec77035"
ADVICE = "stop all members, upgrade all of them to this version, and start them again"


def test_a_cluster_of_three_continues_after_the_upgrade(tmp_path):
    stored = unpack("three-acd6e9b.tar.xz", tmp_path)
    with (
        members_on(stored, PEER_URLS) as endpoints,
        Client(endpoints, timeout=SECONDS, username="root", password="secret") as etcd,
    ):
        assert etcd.put("later", "1").revision == 106
        assert etcd.leases.time_to_live(7, keys=True).keys == (b"leased",)
        assert etcd.count("k/", prefix=True) == 100
        assert [etcd.maintenance.hash_kv(at, revision=105).hash for at in endpoints] == [HASH] * 3


@pytest.mark.process
def test_a_member_upgraded_alone_logs_the_fix(tmp_path):
    try:
        former = server_of(LAST_WITH_FORMER_PROTOCOL, tmp_path)
    except (LookupError, FileNotFoundError) as error:
        pytest.skip(f"it needs the repository's history: {error}")
    with LocalCluster(*QUICK, binaries=[former] * 3) as cluster:
        with Client(cluster.endpoints, timeout=SECONDS) as etcd:
            etcd.put("kept", "yes", retry="at_least_once")
        with pytest.raises(LocalMemberError, match=f"cannot join the member at .*{ADVICE}"):
            cluster.add_learner(binary=None)
        today = cluster[3].command
        cluster.remove(cluster[3])
        first, second, _ = cluster
        first.stop()
        first.command = today
        first.launch()
        wait_for_output(first, f"{second.peer_url}: the peer runs an earlier version")
        wait_for_output(first, '"error":"the peer runs an earlier version')
        wait_for_output(second, "it uses version 2 of the protocol")
        for member in cluster:
            member.kill()
            member.command = today
        with Client(cluster.start().endpoints, timeout=SECONDS) as etcd:
            assert etcd.get("kept").text == "yes"
