"""A stopped cluster that used the pre-HTTP peer protocol starts with this version.

``three-acd6e9b.tar.xz`` has the directories of a cluster of acd6e9b: a was killed, b was stopped,
and c was stopped so early that it needs a snapshot.
"""

from etcd_pinwheel import Client
from tests.support.mixed_clusters import SECONDS
from tests.support.promises.stored import members_on, unpack

PEER_URLS = {name: f"http://127.0.0.1:{port}" for port, name in enumerate("abc", 23911)}
HASH = 957376437
"""At revision 105, as acd6e9b has answered."""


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
