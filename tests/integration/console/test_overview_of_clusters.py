"""The Overview screen's view of clusters with real faults."""

import json
from contextlib import ExitStack
from http.client import HTTPConnection

import pytest

from etcd_pinwheel import Client, Endpoint
from etcd_pinwheel.server_stub.local.cluster import LocalCluster
from tests.support.console.served_console import ServedConsole, new_cluster, steady_cluster
from tests.support.secured.newer_status import guarded_status

pytestmark = pytest.mark.process


@pytest.fixture(autouse=True)
def fast_polling(monkeypatch):
    """Poll the members ten times per second."""
    monkeypatch.setattr("etcd_pinwheel.console.sources.members.INTERVAL_SECONDS", 0.1)


@pytest.fixture
def long_status_timeout(monkeypatch):
    """Keep a slow member from counting as unreachable."""
    monkeypatch.setattr("etcd_pinwheel.console.sources.members.TIMEOUT_SECONDS", 20)


def until(console, condition):
    """Follow the live view until it meets a condition, and return it."""
    connection = HTTPConnection("127.0.0.1", console.port, timeout=30)
    try:
        connection.request("GET", "/api/overview/live")
        for line in connection.getresponse():
            view = (
                json.loads(line.removeprefix(b"data: ") or b"{}").get("view")
                if line[:1] == b"d"
                else None
            )
            if view and condition(view):
                return view
    finally:
        connection.close()
    raise AssertionError("the stream ended before the condition was met")


def roles(view):
    return [each["what"][0].removeprefix("overview.") for each in view["picture"]["members"]]


def texts(view):
    return [each["what"]["text"] for each in view["findings"]]


@pytest.mark.slow
def test_the_overview_follows_a_failing_cluster():
    """One member hangs and another is killed, seen by a running console and by a new one.

    On a busy machine, a healthy member may briefly count as slow or down. So each step waits for
    the whole expected view.
    """
    with LocalCluster(size=3, processes=True) as cluster:
        leader = cluster.wait_for_leader()
        hanging, killed = (each for each in cluster if each is not leader)
        with ServedConsole(cluster.endpoints) as console:
            fine = [["overview.fine"], ["overview.all-data", 3]]
            until(console, lambda view: (view["title"], roles(view).count("has-all")) == (fine, 2))
            hanging.pause()
            title = ["overview.down", [hanging.name], 0]
            findings = [f"{hanging.name} is down or unreachable."]
            view = until(console, lambda view: (view["title"][1], texts(view)) == (title, findings))
            assert (view["health"], "is-down" in roles(view)) == ("degraded", True)
            killed.kill()
            until(console, lambda view: view["title"][0] == ["overview.stopped"])
        with ServedConsole(cluster.endpoints) as console:
            down = sorted([hanging.name, killed.name])
            title = ["overview.no-quorum", down, 2, 3]
            view = until(console, lambda view: view["title"][1] == title)
            assert roles(view).count("is-down") == 2
            assert texts(view)[0] == f"{' and '.join(down)} are down or unreachable."


@pytest.mark.usefixtures("long_status_timeout")
def test_one_endpoint_is_enough_to_monitor_and_maintain_all_members():
    with steady_cluster("etcd") as cluster:
        leader = cluster.wait_for_leader()
        given, other = (each for each in cluster if each is not leader)
        with ServedConsole([given.endpoint], write=True) as console:
            view = until(console, lambda view: view["title"][1] == ["overview.all-data", 3])
            discovered = {each["name"] for each in view["members"] if each["is_discovered"]}
            assert discovered == {leader.name, other.name}

            assert console.ask("api/overview/lead", {"member": other.name})[0] == 200
            until(console, lambda view: view["picture"]["leader"] == other.name)
            assert console.ask("api/overview/skip-compaction", {})[0] == 200
            for name in (*sorted([given.name, leader.name]), other.name):
                assert console.ask("api/overview/defragment", {"member": name})[0] == 200
                until(console, lambda view: not view["maintenance"]["running"])

            leader.kill()
            until(console, lambda view: view["title"][1] == ["overview.down", [leader.name], 0])
            other.kill()
            until(console, lambda view: view["title"][1][0] == "overview.no-quorum")


@pytest.mark.usefixtures("long_status_timeout")
def test_an_advertised_url_that_leads_to_another_cluster_is_not_polled(monkeypatch):
    with LocalCluster(size=2) as cluster, LocalCluster(size=1) as stranger:
        monkeypatch.setattr(
            "etcd_pinwheel.console.sources.members.advertised_endpoints",
            lambda members, *_, **__: {
                each.id: Endpoint(stranger.endpoints[0])
                for each in members
                if each.name == cluster[1].name
            },
        )
        with ServedConsole(cluster.endpoints[:1]) as console:
            view = until(console, lambda view: "belongs to cluster" in json.dumps(view["findings"]))
            assert not any("different clusters" in text for text in texts(view))


@pytest.mark.usefixtures("long_status_timeout")
def test_a_learner_is_promoted_and_becomes_the_leader():
    with LocalCluster(size=1) as cluster:
        with ServedConsole(cluster.endpoints, write=True) as console:
            until(console, lambda view: view["checked"] and view["title"][1] == ["overview.alone"])
        learner = cluster.add_learner()
        with ServedConsole(cluster.endpoints, write=True) as console:
            until(console, lambda view: ["promote", learner.name] in view["may"])
            assert console.ask("api/overview/promote", {"member": learner.name})[0] == 200
            until(console, lambda view: ["lead", learner.name] in view["may"])
            status, done = console.ask("api/overview/lead", {"member": learner.name})
            assert (status, done["said"]) == (200, ["overview.did-lead", learner.name])
            # Members respond one by one, so the event and the picture change in either order
            view = until(console, lambda view: view["lately"] and view["picture"]["leader"])
            assert view["picture"]["leader"] == learner.name
            assert view["lately"][0]["text"] == ["overview.took-over", learner.name]
            action, fields = done["undo"]
            assert console.ask(f"api/overview/{action}", fields)[0] == 200
            assert cluster.wait_for_leader() is not learner
            status, rejection = console.ask("api/overview/lead", {"member": "missing"})
            assert (status, rejection["cannot"]) == (409, ["overview.no-member", "missing"])


@pytest.mark.usefixtures("long_status_timeout")
def test_a_user_without_permission_to_read_the_status(monkeypatch):
    """Only the proxies restrict Status, so the advertised URLs must stay unused."""
    monkeypatch.setattr(
        "etcd_pinwheel.console.sources.members.advertised_endpoints", lambda *_, **__: {}
    )
    with LocalCluster(size=3) as cluster, ExitStack() as fronts:
        with Client(cluster.endpoints) as etcd:
            for name in ("root", "ann"):
                etcd.auth.add_user(name, "secret")
            etcd.auth.grant_role("root", "root")
            etcd.auth.enable()
        guarded = [
            fronts.enter_context(guarded_status(each, for_root_alone=True))[0]
            for each in cluster.endpoints
        ]
        with ServedConsole(guarded) as console:
            assert console.ask("api/overview")[1]["trouble"]["kind"] == "login"
        with ServedConsole(guarded, client={"username": "ann", "password": "secret"}) as console:
            view = until(console, lambda view: view["checked"])
            assert (view["health"], roles(view)) == ("unknown", ["is-unknown"] * 3)
            assert any("User 'ann' lacks the root role" in text for text in texts(view))
            assert not any("down" in text or "reached" in text for text in texts(view))


@pytest.mark.parametrize("server_kind", ["bundled", "etcd"])
def test_a_partitioned_leader(server_kind):
    with (
        new_cluster(server_kind, partitions=True) as cluster,
        ServedConsole(cluster.endpoints) as console,
    ):
        former = cluster.wait_for_leader()
        cluster.isolate(former)
        view = until(console, lambda view: view["title"][1] == ["overview.cut-off", [former.name]])
        stops = {name: effects[0][0] for name, _, effects in view["ifs"] if name != former.name}
        assert set(stops.values()) == {"overview.if-over"}
        assert ["lead", former.name] not in view["may"]


@pytest.mark.parametrize("server_kind", ["bundled", "etcd"])
def test_lost_quorum_is_reported_although_logins_fail(server_kind):
    with new_cluster(server_kind, "--bcrypt-cost=4") as cluster:
        with Client(cluster.endpoints) as etcd:
            etcd.auth.add_user("root", "secret")
            etcd.auth.grant_role("root", "root")
            etcd.auth.enable()
        for member in cluster.members[:2]:
            member.kill()
        root = {"username": "root", "password": "secret"}
        with ServedConsole(cluster.endpoints, client=root) as console:
            view = until(console, lambda view: view["title"][1][0] == "overview.no-quorum")
            down, *needed = view["title"][1][1:]
            assert (len(down), needed) == (2, [2, 3])
