"""The rules that the server enforces for compact, defragment and disarm."""

import asyncio
import threading

import pytest

from etcd_pinwheel import Client
from etcd_pinwheel.client.aio.maintenance import AsyncMaintenance
from etcd_pinwheel.client.errors import Code, TimedOut
from etcd_pinwheel.client.operations.maintenance import AlarmType
from etcd_pinwheel.protos import etcdserverpb as pb
from etcd_pinwheel.protos import rpcs
from tests.support.console.full_database import fill, small_cluster
from tests.support.console.served_console import ServedConsole
from tests.support.waiting import eventually

pytestmark = pytest.mark.process

MODULE = "etcd_pinwheel.console.screens.overview.maintenance"


@pytest.fixture(autouse=True)
def long_timeouts(monkeypatch):
    """Keep a stalled process from counting as an unreachable member or a long step."""
    monkeypatch.setattr("etcd_pinwheel.console.sources.members.TIMEOUT_SECONDS", 20)
    monkeypatch.setattr(f"{MODULE}.STATUS_TIMEOUT_SECONDS", 20)
    monkeypatch.setattr(f"{MODULE}.RESPONSE_SECONDS", 20)


def act(console, action, **fields):
    """Return the sentence with which the console reports or rejects an action."""
    _, response = console.ask(f"api/overview/{action}", fields)
    name, *values = response.get("said") or response["cannot"]
    return [name.removeprefix("overview."), *values]


def plan_of(console):
    return console.ask("api/overview")[1]["view"]["maintenance"]


def test_the_order_and_the_quorum_check_are_enforced():
    with (
        small_cluster("bundled", 3) as cluster,
        ServedConsole(cluster.endpoints, write=True, name="shop", production=True) as console,
    ):
        leader = cluster.wait_for_leader()
        first, second = (each for each in cluster if each is not leader)
        assert act(console, "defragment", member=first.name) == ["defragment-too-early"]
        assert act(console, "compact", word="other") == ["word", "shop"]
        assert act(console, "compact", word="shop")[0] == "did-compact"
        rejected = act(console, "defragment", member=leader.name)
        assert rejected == ["defragment-not-next", leader.name, first.name]
        assert act(console, "defragment", member=first.name) == ["did-defragment", first.name]
        assert act(console, "disarm") == ["disarm-no-alarm"]

        first.kill()
        eventually(lambda: plan_of(console)["defragmentations"][1]["risk"] == "quorum", 60)
        rejected = act(console, "defragment", member=second.name)
        assert rejected == ["defragment-unconfirmed", second.name]
        assert act(console, "defragment", member=second.name, risk="quorum") == ["word", "shop"]
        accepted = act(console, "defragment", member=second.name, risk="quorum", word="shop")
        assert accepted == ["did-defragment", second.name]

        accepted = act(console, "defragment", member=leader.name, risk="quorum", word="shop")
        assert accepted == ["did-defragment", leader.name]
        assert cluster.wait_for_leader() is second


def test_a_corrupt_alarm_is_never_disarmed():
    with (
        small_cluster("bundled", 1) as cluster,
        Client(cluster.endpoints) as etcd,
        ServedConsole(cluster.endpoints, write=True) as console,
    ):
        fill(etcd)
        name, member_id = cluster[0].name, etcd.members.list()[0].id
        assert act(console, "disarm") == ["disarm-too-early"]
        act(console, "compact")
        act(console, "defragment", member=name, risk="only-voter")
        assert plan_of(console)["disarm_blocker"] == []
        request = pb.AlarmRequest(action="ACTIVATE", memberID=member_id, alarm="CORRUPT")
        etcd.call(rpcs.MAINTENANCE_ALARM, request)
        assert act(console, "disarm") == ["blocked-corrupt", [name]]
        assert {alarm.type for alarm in etcd.maintenance.alarms()} == set(AlarmType)


def test_a_long_defragmentation_outlives_its_request_and_is_not_retried(monkeypatch):
    timeouts, may_end = [], threading.Event()

    async def time_out(self, endpoint, **options):
        timeouts.append(options["timeout"])
        await asyncio.to_thread(may_end.wait, 60)
        raise TimedOut("no response in time", code=Code.DEADLINE_EXCEEDED)

    monkeypatch.setattr(AsyncMaintenance, "defragment", time_out)
    monkeypatch.setattr(f"{MODULE}.RESPONSE_SECONDS", 0)
    with (
        small_cluster("bundled", 1) as cluster,
        ServedConsole(cluster.endpoints, write=True) as console,
    ):
        step = {"name": "defragment", "member": cluster[0].name}
        act(console, "skip-compaction")
        fields = {"member": cluster[0].name, "risk": "only-voter"}
        assert act(console, "defragment", **fields) == ["step-continues"]
        assert plan_of(console)["running"] == step
        for action in ("compact", "skip-compaction", "defragment", "disarm"):
            assert act(console, action, **fields) == ["step-busy"]
        may_end.set()
        eventually(lambda: plan_of(console)["failure"], 60)
        plan = plan_of(console)
        assert (plan["failure"]["step"], plan["failure"]["may_be_running"]) == (step, True)
        assert (plan["running"], timeouts) == (None, [3600])
