"""The client's alert rules, evaluated by promtool on the metrics of simulated incidents."""

import asyncio
import json
import re
import shutil
import subprocess
from collections import defaultdict
from contextlib import suppress

import pytest
from prometheus_client import CollectorRegistry

from etcd_pinwheel import AsyncClient, CallError
from etcd_pinwheel.testing import simulate
from tests.support.faults.simulated import followers
from tests.support.paths import ROOT
from tests.support.secured.simulated import ALICE, enable_auth

RULES = ROOT / "examples" / "monitoring" / "client-alerts.yml"
SCRAPES, SCRAPE_SECONDS, FAULT_AT = 28, 30, 2


async def healthy(cluster, etcd):
    pass


async def leader_restart(cluster, etcd):
    await cluster.leader().restart()


async def learner(cluster, etcd):
    await cluster.add_learner()
    etcd.set_endpoints(cluster.endpoints)


async def dead_follower(cluster, etcd):
    followers(cluster)[0].kill()


async def dead_follower_behind_a_name(cluster, etcd):
    etcd.set_endpoints(cluster.dns_name())
    await etcd.get("k")
    await dead_follower(cluster, etcd)


async def own_revoke(cluster, etcd):
    await etcd.leases.revoke(*await etcd.leases.list())


async def missing_password(cluster, etcd):
    await own_revoke(cluster, etcd)
    await enable_auth(cluster)


async def wrong_password(cluster, etcd):
    await missing_password(cluster, etcd)


async def missing_permission(cluster, etcd):
    await missing_password(cluster, etcd)


async def deleted_lock(cluster, etcd):
    await etcd.delete("door/", prefix=True)


async def lost_quorum(cluster, etcd):
    for member in (cluster.leader(), followers(cluster)[0]):
        member.kill()
    await asyncio.sleep(0.1)


async def outage(cluster, etcd):
    for member in cluster:
        member.kill()


LOGINS = {wrong_password: ALICE | {"password": "old"}, missing_permission: ALICE}
UNAVAILABLE = ["CallsFailing", "CallsSlow", "EndpointDown", "LeaseLost", "LockLost", "NoEndpoint"]
ALERTS = {
    healthy: [],
    leader_restart: [],
    learner: [],
    dead_follower: ["EndpointDown"],
    dead_follower_behind_a_name: ["EndpointDown"],
    own_revoke: [],
    missing_password: ["CallsFailing"],
    wrong_password: ["CallsFailing"],
    missing_permission: ["CallsFailing"],
    deleted_lock: ["LockLost"],
    lost_quorum: [*UNAVAILABLE, "WritesHeld"],
    outage: UNAVAILABLE,
}


def record(fault):
    """Return each series of an application that writes and holds a lock, in promtool's format."""
    registry, series = CollectorRegistry(), defaultdict(lambda: ["_"] * SCRAPES)

    async def write(etcd):
        with suppress(CallError):
            await etcd.put("k", "v")

    async def scenario(cluster):
        async with AsyncClient(
            cluster.endpoints, metrics=registry, **LOGINS.get(fault, {})
        ) as etcd:
            await etcd.lock("door").open()
            for scrape in range(SCRAPES):
                if scrape == FAULT_AT:
                    await fault(cluster, etcd)
                await asyncio.gather(write(etcd), asyncio.sleep(SCRAPE_SECONDS))
                for sample in (each for family in registry.collect() for each in family.samples):
                    labels = "".join(f',{name}="{value}"' for name, value in sample.labels.items())
                    series[f'{sample.name}{{job="shop"{labels}}}'][scrape] = f"{sample.value:f}"

    simulate(scenario, seed=1)
    return [{"series": name, "values": " ".join(values)} for name, values in series.items()]


@pytest.mark.skipif(not shutil.which("promtool"), reason="promtool is not installed")
@pytest.mark.parametrize("fault", ALERTS)
def test_a_fault_fires_exactly_its_alerts(fault, tmp_path):
    fired = {
        "expr": 'max by (alertname) (max_over_time(ALERTS{alertstate="firing"}[1h]))',
        "eval_time": f"{(SCRAPES - 1) * SCRAPE_SECONDS}s",
        "exp_samples": [
            {"labels": f'{{alertname="EtcdClient{name}"}}', "value": 1} for name in ALERTS[fault]
        ],
    }
    test = {
        "interval": f"{SCRAPE_SECONDS}s",
        "input_series": record(fault),
        "promql_expr_test": [fired],
    }
    path = tmp_path / "test.yml"
    path.write_text(json.dumps({"rule_files": [str(RULES)], "tests": [test]}))
    subprocess.run(["promtool", "test", "rules", path], check=True, timeout=60)


def test_every_alert_is_tested_and_documented():
    rules = re.findall(r"- alert: EtcdClient(\w+)", RULES.read_text())
    page = (ROOT / "docs" / "client" / "monitoring.md").read_text()
    assert set(rules) == set().union(*ALERTS.values())
    assert re.findall(r"^\| `EtcdClient(\w+)`", page, re.MULTILINE) == rules
