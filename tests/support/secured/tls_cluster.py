"""A cluster with TLS and authentication, whose users root and ann have the same password."""

from contextlib import contextmanager

from etcd_pinwheel import Client
from etcd_pinwheel.testing import LocalCluster
from tests.support.real_etcds import ETCD
from tests.support.waiting import eventually

PASSWORD = "secret"


@contextmanager
def secured_cluster(server_kind, *flags, **options):
    binary = ETCD if server_kind == "etcd" else None
    flags = ("--bcrypt-cost=4", "--unsafe-no-fsync", *flags)
    with LocalCluster(*flags, binary=binary, tls=True, **options) as cluster:
        with Client(cluster.endpoints, timeout=30, **cluster.client_settings) as etcd:
            for name in ("root", "ann"):
                etcd.auth.add_user(name, PASSWORD)
            etcd.auth.grant_role("root", "root")
            etcd.auth.enable()
        cluster.log_in("root", PASSWORD)
        for member in cluster:
            with client_of(cluster, member.client_url) as etcd:
                etcd.get("k")  # once this returns, the member has applied the change
        yield cluster


def client_of(cluster, endpoints=None, **settings):
    defaults = {"username": "root", "password": PASSWORD, "timeout": 30, **cluster.client_settings}
    return Client(endpoints or cluster.endpoints, **defaults | settings)


def lose_quorum(cluster):
    """Kill two of three voters, and wait until the first has noticed."""
    with client_of(cluster, cluster[0].client_url) as etcd:
        etcd.get("k")  # logs in while that is possible
        for member in cluster.members[1:3]:
            member.kill()
        eventually(lambda: not etcd.maintenance.status(cluster[0].client_url).leader, 60)
