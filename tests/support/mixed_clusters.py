"""Flags and checks for clusters of both etcd and bundled members."""

import json
import urllib.request
from contextlib import suppress

from etcd_pinwheel import CallError, Client
from etcd_pinwheel.server_stub.local import AnyMember, LocalCluster
from tests.support.waiting import eventually

SECONDS = 60
ROOT = {"username": "root", "password": "secret"}
QUICK = ("--strict-reconfig-check=false", "--election-timeout=1000")
"""Flags that allow membership changes immediately, instead of after five seconds."""
STEADY = ("--strict-reconfig-check=false", "--election-timeout=3000")
"""Like ``QUICK``, but a briefly descheduled member causes no election. The minimum TTL is 5 s."""


def client_of(member: AnyMember, **settings) -> Client:
    return Client(member.endpoint, timeout=20, **settings)


def enable_auth(member: AnyMember) -> None:
    """Add the user ``ROOT``, and enable authentication."""
    with client_of(member) as client:
        client.auth.add_user("root", ROOT["password"])
        client.auth.grant_role("root", "root")
        client.auth.enable()


def let_lead(cluster: LocalCluster, member: AnyMember, **login: str) -> None:
    def leads() -> bool:
        leader = cluster.wait_for_leader()
        if leader is not member:
            with suppress(CallError), client_of(leader, **login) as client:
                client.maintenance.move_leader(cluster.statuses(20)[member.name].member_id)
        return leader is member

    eventually(leads, SECONDS)


def assert_alike(cluster: LocalCluster, **login: str) -> None:
    """Wait until all members have the same revision and compaction, and compare their hashes."""
    found = []
    with Client(cluster.endpoints, timeout=20, **login) as client:

        def are_level() -> bool:
            with suppress(CallError):
                found[:] = [client.maintenance.hash_kv(each) for each in cluster.endpoints]
                return len({(each.header.revision, each.compact_revision) for each in found}) == 1
            return False

        eventually(are_level, SECONDS, message=found)
    assert len({each.hash for each in found}) == 1, found


def cluster_version(member: AnyMember) -> str:
    with urllib.request.urlopen(f"{member.client_url}/version", timeout=SECONDS) as page:
        return json.load(page)["etcdcluster"]
