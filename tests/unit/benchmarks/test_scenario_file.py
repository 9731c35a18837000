"""Scenario files of the failover benchmark."""

import json
from contextlib import suppress
from dataclasses import replace

import pytest
from hypothesis import given
from hypothesis import strategies as st

from etcd_pinwheel import ConfigError
from etcd_pinwheel.benchmarks.failover import faults, schema
from etcd_pinwheel.benchmarks.failover.random_faults import DEFAULT_BASE, random_schedule
from etcd_pinwheel.benchmarks.failover.scenario import Cluster, Via
from etcd_pinwheel.benchmarks.failover.scenario_file import format_scenario, read_scenario
from etcd_pinwheel.server_stub.faults import ROLES, Fault, Kind
from tests.support.benchmarks.failover_runs import documented_scenario
from tests.support.paths import ROOT

KILL = '[[fault]]\nkind = "kill"\n'
KEYS = [
    *((f"[{table}]\n", key) for table, rules in schema.TABLES.items() for key in rules),
    *((KILL, key) for key in schema.fault_rules(Kind.DELAY)),
]


@pytest.fixture(scope="module")
def read(tmp_path_factory):
    path = tmp_path_factory.mktemp("scenarios") / "s.toml"

    def read(text, encoding="utf-8"):
        path.write_bytes(text.encode(encoding))
        schema.check_consistency(scenario := read_scenario(path))
        return scenario

    return read


def test_built_in_and_generated_scenarios_survive_a_round_trip(read):
    bases = [DEFAULT_BASE, schema.with_options(DEFAULT_BASE, {"members": 1, "duration": 1})]
    generated = [random_schedule(base, 0, number) for base in bases for number in range(50)]
    for scenario in (*faults.FAULTS, *generated):
        assert read(format_scenario(scenario)) == replace(scenario, name="s.toml")


@pytest.mark.parametrize(
    ("keys", "rate", "lease_ttl"), [("", 0.5, 30), ("rate = 50\nlease_ttl = 5", 50, 5)]
)
def test_a_fleet_has_its_own_defaults_which_survive_a_round_trip(read, keys, rate, lease_ttl):
    scenario = read(f"[workload]\nclients = 20\n{keys}")
    assert (scenario.workload.rate, scenario.workload.lease_ttl) == (rate, lease_ttl)
    assert read(format_scenario(scenario)) == scenario


def test_the_manuals_example_is_a_valid_scenario(tmp_path):
    path = documented_scenario("upgrade.toml", tmp_path)
    assert read_scenario(path).cluster == Cluster(5, tls=True, via=Via.LOAD_BALANCER)


def test_the_manual_names_every_key_kind_and_built_in_fault():
    folder = ROOT / "docs" / "getting-started"
    page = (folder / "scenarios.md").read_text("utf-8")
    assert [name for name in (*Kind, *ROLES, *(key for _, key in KEYS)) if name not in page] == []
    page = (folder / "failover-benchmark.md").read_text("utf-8")
    assert [name for name in faults.BY_NAME if f"`{name}`" not in page] == []


@pytest.mark.parametrize("encoding", ["utf-8-sig", "utf-16"])
def test_a_file_from_windows_is_read(read, encoding):
    text = f'{KILL}at = "1m30s"\n'.replace("\n", "\r\n")
    assert read(text, encoding).faults == (Fault(Kind.KILL, at=90),)


@pytest.mark.parametrize(
    ("text", "message"),
    [
        ("[clustr]", "unknown key 'clustr'; the valid keys are title, cluster, workload,"),
        ("[cluster]\nsize = 5", "cluster: unknown key 'size'; the valid keys are members, tls,"),
        ("cluster = 5", "cluster: must be a table"),
        ("[cluster]\nmembers = true", "cluster.members: must be an integer from 1 to 9"),
        ('[cluster]\nvia = "lb"', "cluster.via: must be one of direct, dns, load-balancer"),
        ("[workload]\nrate = inf", "workload.rate: must be a number from 0.01 to 5,000"),
        ('[fault]\nkind = "kill"', "start each with [[fault]]"),
        ("[[fault]]", "fault[1].kind: is required, and must be one of kill, stop,"),
        (KILL + '[[fault]]\nkind = "burn"', "fault[2].kind: must be one of kill, stop, pause,"),
        ('[[fault]]\nkind = "hang"', "run with --fault hang --print-scenario"),
        (KILL + 'target = "m4"', "all, m1, m2, m3 in a cluster of 3; got 'm4'"),
        (KILL + "latency = 1", "the valid keys are kind, target, at, duration"),
        ('[[fault]]\nkind = "slow-disk"', "fault[1].latency: is required"),
        (KILL + "duration = 9\n[workload]\nduration = 10", "the fault ends at 11 s"),
        (KILL + "at = 3000\nduration = 3000", "the limit is 3,600 s"),
        pytest.param(KILL * 101, "at most 100 faults", id="101 faults"),
        ("workload.watch_only = true\nthresholds.failed_percent = 0", "cannot be combined"),
        ('title = "\\u001b[2J"', "title: must be one line"),
        ("workload.clients = 2001", "clients: must be an integer from 1 to 1,000, or to 2,000 if"),
        ("workload.rate = 0.01", "rate: sends no request in 8 s"),
        ("workload = {clients = 200, rate = 50}", "got 50 requests per second from each of 200"),
        ("workload = {clients = 2, watch_only = true}", "cannot be combined with workload.clients"),
        ("thresholds.logins_per_client = 0", "logins_per_client: judges a fleet"),
        ("members: 5", "is not TOML"),
    ],
)
def test_a_mistake_names_the_key_and_the_valid_choices(read, text, message):
    with pytest.raises(ConfigError, match=r"s\.toml") as caught:
        read(text)
    assert message in str(caught.value)


SCALARS = st.booleans() | st.integers() | st.floats() | st.text("0123456789.-msh naif", max_size=6)


@given(st.sampled_from(KEYS), SCALARS | st.lists(SCALARS, max_size=3))
def test_any_value_is_rejected_or_survives_a_round_trip(read, place, value):
    header, key = place
    scenario = None
    with suppress(ConfigError):
        scenario = read(f"{header}{key} = {json.dumps(value)}")
    assert scenario is None or read(format_scenario(scenario)) == scenario
