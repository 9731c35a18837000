"""The causes that the console reports when a real cluster cannot serve requests."""

import pytest

from tests.support.console.served_console import ServedConsole, new_cluster
from tests.support.waiting import eventually

pytestmark = pytest.mark.process

SAVE = {"name": "key", "value": "1", "known": 0}


def cause_of(console, path, body=None):
    return console.ask(path, body)[1].get("trouble", {}).get("cause")


def test_lost_quorum_is_not_reported_as_an_unreachable_cluster():
    with (
        new_cluster("etcd", processes=True) as cluster,
        ServedConsole(cluster.endpoints, client={"timeout": 1}, write=True) as console,
    ):
        eventually(lambda: "view" in console.ask("api/keys")[1], 60)
        leader = cluster.wait_for_leader()
        for member in cluster:
            if member is not leader:
                member.kill()
        eventually(lambda: cause_of(console, "api/keys") == "no-leader", 60)
        eventually(lambda: cause_of(console, "api/keys/save", SAVE) == "no-leader", 60)


def test_a_tls_mismatch_is_named(etcd_member):
    endpoint = f"https://{etcd_member.endpoint.removeprefix('http://')}"
    with ServedConsole([endpoint], client={"timeout": 1}) as console:
        eventually(lambda: cause_of(console, "api/keys") == "tls", 60)
