"""The routing properties pass the real client, and fail a client with a planted weakness."""

from dataclasses import replace

import pytest

from etcd_pinwheel import AsyncClient
from tests.support.search import world
from tests.support.search.plan import App, Plan, PlannedFault
from tests.support.search.properties import PROPERTIES, check
from tests.support.search.runner import run

APP = App("c1", interval_seconds=0.3, mix="writes", zone=1, recipes=("watch", "lease"))
CALM = Plan(0, access="zones", apps=(APP,))
PARTITION = replace(CALM, faults=(PlannedFault("partition", 2, 20, (1,), "two_way"),))
EVERY_ZONE = tuple(replace(APP, name=f"c{n}", interval_seconds=2, zone=n) for n in range(3))
HANG = replace(CALM, apps=EVERY_ZONE, faults=(PlannedFault("pause", 2, 20, (1,)),))
# A lease's keep-alive requests would reveal the hung member in time
WATCH_HANG = replace(HANG, apps=tuple(replace(app, recipes=("watch",)) for app in EVERY_ZONE))
SLOW = replace(CALM, faults=(PlannedFault("delay", 2, 10, (0, 1, 2), "clients", 0.4),))


def with_short_timeout(settings):
    settings["timeout"] = 0.5


def without_health_checks(settings):
    settings["balancer"] = "round_robin"


def without_failover(settings):
    settings["endpoints"] = [e for e in settings["endpoints"] if e.zone == settings["zone"]]


def with_options(**options):
    return lambda settings: settings.update(balancer_options=options)


def broken_rules(plan):
    return {violation.rule for violation in check(run(plan), PROPERTIES)}


@pytest.mark.parametrize(
    ("plan", "weaken", "rules"),
    [
        (PARTITION, without_health_checks, {"liveness.call", "recovery.leader"}),
        (
            WATCH_HANG,
            with_options(stream_check_interval=0),
            {"liveness.watch", "recovery.detection"},
        ),
        (HANG, without_failover, {"liveness.lease"}),
        (SLOW, with_short_timeout, {"regret.calls"}),
    ],
    ids=["no health checks", "no stream checks", "no failover", "impatient"],
)
def test_only_the_weakened_client_violates_the_rules(plan, weaken, rules, monkeypatch):
    def weakened_client(*args, **settings):
        if settings["balancer"] == "health_aware":
            weaken(settings)
        return AsyncClient(*args, **settings)

    assert broken_rules(plan) == set()
    monkeypatch.setattr(world, "AsyncClient", weakened_client)
    assert broken_rules(plan) >= rules
