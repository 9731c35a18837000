"""The start page of real clusters: what is wrong, and since when it is known."""

from __future__ import annotations

import json
from contextlib import ExitStack
from http.client import HTTPConnection

import pytest

from etcd_pinwheel import Client
from etcd_pinwheel.server_stub.local.cluster import LocalCluster
from tests.support.console.served_console import ServedConsole, new_cluster
from tests.support.secured.newer_status import guarded_status

pytestmark = pytest.mark.process


@pytest.fixture(autouse=True)
def console_in_a_hurry(monkeypatch):
    """Members are asked ten times a second."""
    monkeypatch.setattr("etcd_pinwheel.console.sources.members.INTERVAL_SECONDS", 0.1)


@pytest.fixture
def patient_console(monkeypatch):
    """A member that responds slowly does not count as down."""
    monkeypatch.setattr("etcd_pinwheel.console.sources.members.PATIENCE_SECONDS", 20)


def until(console, is_so):
    """Follow the start page until something is so, and return it."""
    connection = HTTPConnection("127.0.0.1", console.port, timeout=30)
    try:
        connection.request("GET", "/api/overview/live")
        for line in connection.getresponse():
            view = (
                json.loads(line.removeprefix(b"data: ") or b"{}").get("view")
                if line[:1] == b"d"
                else None
            )
            if view and is_so(view):
                return view
    finally:
        connection.close()
    raise AssertionError("the console has ended the stream")


def roles(view):
    return [each["what"][0].removeprefix("overview.") for each in view["picture"]["members"]]


def texts(view):
    return [each["what"]["text"] for each in view["findings"]]


def test_a_failing_cluster():
    """One member hangs, then another is killed; the page is there all the time, and when opened.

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
            assert "is-down" in roles(view)
            killed.kill()
            until(console, lambda view: view["title"][0] == ["overview.stopped"])
        with ServedConsole(cluster.endpoints) as console:
            down = sorted([hanging.name, killed.name])
            title = ["overview.no-quorum", down, 2, 3]
            view = until(console, lambda view: view["title"][1] == title)
            assert roles(view).count("is-down") == 2
            assert texts(view)[0] == f"{' and '.join(down)} are down or unreachable."


@pytest.mark.usefixtures("patient_console")
def test_a_learner_is_promoted_and_leads():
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
            # The event is noted after all members have responded, so it may follow the picture
            view = until(console, lambda view: view["lately"])
            assert view["picture"]["leader"] == learner.name
            assert view["lately"][0]["text"] == ["overview.took-over", learner.name]
            action, fields = done["undo"]
            assert console.ask(f"api/overview/{action}", fields)[0] == 200
            assert cluster.wait_for_leader() is not learner
            status, refusal = console.ask("api/overview/lead", {"member": "nobody"})
            assert (status, refusal["cannot"]) == (409, ["overview.no-member", "nobody"])


@pytest.mark.usefixtures("patient_console")
def test_a_user_who_may_not_ask_for_the_status():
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
            assert (view["title"][0], roles(view)) == (["overview.fine"], ["is-unknown"] * 3)
            assert any("User 'ann' lacks the root role" in text for text in texts(view))
            assert not any("down" in text or "reached" in text for text in texts(view))


@pytest.mark.parametrize("make", ["ours", "etcd"])
def test_a_leader_is_cut_off(make):
    with new_cluster(make, partitions=True) as cluster, ServedConsole(cluster.endpoints) as console:
        former = cluster.wait_for_leader()
        cluster.isolate(former)
        view = until(console, lambda view: view["title"][1] == ["overview.cut-off", [former.name]])
        stops = {name: said[0][0] for name, _, said in view["ifs"] if name != former.name}
        assert set(stops.values()) == {"overview.if-over"}
        assert ["lead", former.name] not in view["may"]


@pytest.mark.parametrize("make", ["ours", "etcd"])
def test_without_a_quorum_nobody_can_log_in(make):
    with new_cluster(make, "--bcrypt-cost=4") as cluster:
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
