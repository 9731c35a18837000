"""``pinwheel bench failover --simulate``: seeds, thresholds, random faults and custom policies."""

import json
import os
import shlex
import subprocess
import sys
from pathlib import Path

import pytest

from etcd_pinwheel.benchmarks.failover.clients import ClientSpec
from etcd_pinwheel.benchmarks.failover.comparison import label_lines
from etcd_pinwheel.cli.program import run as pinwheel
from tests.support.benchmarks.failover_runs import documented_scenario

pytestmark = pytest.mark.usefixtures("default_transport")

NEVER_RECOVERS = ("--balancer=pinned_multi", "--historical")
"""Without pings, this client stays on a member that hangs."""

POLICIES = """
from dataclasses import replace
from etcd_pinwheel.balancers import Disconnected, RoundRobin
from etcd_pinwheel.client.balancing import BUILT_IN

def bug():
    return [][0]

class InPick(RoundRobin):
    def pick(self, *arguments):
        bug()

class InUpdate(RoundRobin):
    def update(self, event, now):
        return bug() if isinstance(event, Disconnected) else super().update(event, now)

works = BUILT_IN["round_robin"]
in_pick = replace(works, balancer=lambda random, _: InPick(random))
in_update = replace(works, balancer=lambda random, _: InUpdate(random))
in_constructor = replace(works, balancer=lambda *_: bug())
"""


@pytest.fixture
def bench(tmp_path, monkeypatch, capsys):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(sys, "path", [*sys.path])
    Path("bench_policies.py").write_text(POLICIES)

    def run(*options):
        code = pinwheel(["bench", "failover", "--simulate", "--output=out", *options], "pinwheel")
        return code, "".join(capsys.readouterr())

    yield run
    sys.modules.pop("bench_policies", None)


def saved():
    return json.loads(Path("out/results.json").read_text())


@pytest.mark.slow
def test_results_are_labeled_and_depend_only_on_the_seed(bench, tmp_path):
    path = documented_scenario("upgrade.toml", tmp_path)
    options = (f"--scenario={path}", "--auth", "--rate=10", "--balancer=health_aware")
    code, output = bench(*options, "--seed=7")
    first, chart = saved(), Path("out/failover.svg").read_text("utf-8")
    assert (code, first["simulated"], first["seed"]) == (0, True, 7)
    assert "Simulated, seed 7" in output
    assert "TLS cannot be simulated" in output
    assert ("(simulated, seed 7)" in chart, "with TLS" in chart) == (True, False)
    assert ">rolling-restart<" in chart

    bench(*options, "--seed=8")
    assert saved()["runs"][0]["calls"] != first["runs"][0]["calls"]
    command = [sys.executable, "-m", "etcd_pinwheel.cli", "bench", "failover", "--simulate"]
    variables = {**os.environ, "PYTHONHASHSEED": "1"}
    subprocess.run([*command, *options, "--seed=7", "--output=out"], check=True, env=variables)
    assert saved()["runs"][0]["calls"] == first["runs"][0]["calls"]


@pytest.mark.sampled(cases=1)
@pytest.mark.parametrize(("policy", "exit_code"), [("health_aware", 0), ("round_robin", 3)])
def test_thresholds_judge_the_configured_policy(bench, tmp_path, policy, exit_code):
    Path("etcd.toml").write_text(f'balancer = "{policy}"')
    path = documented_scenario("ci.toml", tmp_path)
    both = ("--balancer=health_aware", "--balancer=round_robin")
    assert bench(f"--scenario={path}", "--config=etcd.toml", "--rate=20", *both)[0] == exit_code
    assert {check["policy"] for check in saved()["thresholds"]} == {policy}


@pytest.mark.sampled(cases=1)
@pytest.mark.parametrize(
    ("key", "observed"),
    [("failed_percent", "100%"), ("longest_outage", "6 s"), ("lost_leases", "1")],
)
def test_each_threshold_sets_the_exit_code(bench, key, observed):
    Path("s.toml").write_text(f'thresholds.{key} = 0\n[[fault]]\nkind = "pause"')
    code, output = bench("--scenario=s.toml", "--rate=4", *NEVER_RECOVERS)
    assert (code, f"pinned_multi: {key} exceeded: {observed} (limit 0" in output) == (3, True)


@pytest.mark.sampled(cases=1)
@pytest.mark.parametrize(("policy", "exit_code"), [("health_aware", 0), ("pinned_multi", 3)])
def test_the_event_delay_threshold_judges_a_watch_on_the_faulty_member(bench, policy, exit_code):
    fault = 'fault = [{kind = "pause"}]'
    Path("s.toml").write_text(f"thresholds.longest_event_delay = 4\n{fault}")
    assert bench("--scenario=s.toml", "--rate=4", f"--balancer={policy}")[0] == exit_code


@pytest.mark.slow
def test_the_table_shows_the_write_outage_that_is_judged_although_reads_succeed(bench):
    fault = 'fault = [{kind = "slow-disk", target = "all", latency = 10}]'
    Path("s.toml").write_text(f"thresholds.longest_outage = 1\n{fault}")
    code, output = bench("--scenario=s.toml", "--rate=10", "--balancer=health_aware")
    assert (code, "longest_outage exceeded: 6 s" in output) == (3, True)
    assert saved()["comparison"][0]["longest_outage_ms"] == [6000]


@pytest.mark.sampled(cases=1)
@pytest.mark.parametrize("policy", ["pinned_single", "round_robin"])
def test_the_default_run_equals_a_configuration_that_only_names_the_balancer(bench, policy):
    options = ("--fault=hang", "--rate=4", f"--balancer={policy}")
    _, output = bench(*options)
    default = saved()
    assert (default["settings"], "default client settings" in output) == ("default", True)
    assert "default client settings" in Path("out/failover.svg").read_text("utf-8")

    Path("etcd.toml").write_text(f'balancer = "{policy}"')
    bench(*options, "--config=etcd.toml")
    assert (saved()["settings"], saved()["runs"]) == ("config", default["runs"])

    bench(*options, "--historical")
    assert saved()["settings"] == "historical"
    assert saved()["runs"] != default["runs"]


@pytest.mark.slow
def test_other_policies_do_not_change_the_results_of_a_policy(bench):
    stop, pause = 'kind = "stop", at = 2, duration = 6', 'kind = "pause", at = 2.3, duration = 2.5'
    Path("s.toml").write_text(f"fault = [{{{stop}}}, {{{pause}}}]")
    bench("--scenario=s.toml", "--rate=10", "--balancer=health_aware")
    alone = saved()["runs"]
    bench("--scenario=s.toml", "--rate=10")
    assert [run for run in saved()["runs"] if run["policy"] == "health_aware"] == alone


@pytest.mark.slow
def test_the_chart_marks_events_and_keeps_names_whole(bench):
    title = "Le\N{NO-BREAK SPACE}leader\N{IDEOGRAPHIC SPACE}hangs"
    fault = 'fault = [{kind = "pause", target = "leader"}, {kind = "pause", at = 6}]'
    Path("s.toml").write_text(f'title = "{title}"\n{fault}', "utf-8")
    assert bench("--scenario=s.toml", "--rate=4", "--balancer=bench_policies:works")[0] == 0
    chart = Path("out/failover.svg").read_text("utf-8")
    for text in (title, "New leader", "Lease lost", "bench_policies:works"):
        assert f">{text}<" in chart
    assert len(saved()["runs"][0]["leader_changes"]) == 1


def test_the_chart_shows_no_end_of_a_fault_that_outlasts_the_last_request(bench):
    assert bench("--fault=hang", "--rate=2", "--balancer=health_aware")[0] == 0
    assert "Fault ends" not in Path("out/failover.svg").read_text("utf-8")


@pytest.mark.parametrize(
    "lines",
    [["my_company.balancers:", "SameZoneFirst"], ["clientv3 3.7.4, fastest", "keepalive"]],
)
def test_long_names_break_between_words(lines):
    name = "".join(line if line.endswith(":") else f"{line} " for line in lines).strip()
    assert label_lines(ClientSpec(name)) == lines


@pytest.mark.slow
def test_the_worst_random_schedule_is_saved_and_replays_exactly(bench):
    policies = ("--balancer=bench_policies:works", "--balancer=health_aware")
    code, output = bench("--fault=random", "--schedules=4", "--seed=3", "--rate=5", *policies)
    assert (code, max(map(len, output.splitlines())) <= 80) == (0, True)
    rows = saved()["comparison"]
    worst = max(rows[::2], key=lambda row: row["failed_percent"])
    assert (len(rows), worst["failed_percent"] > [0]) == (8, True)
    calls = [run["calls"] for run in saved()["runs"] if run["fault"] == worst["fault"]]

    comment = Path("out/worst.toml").read_text().splitlines()[0]
    assert bench(*shlex.split(comment.removeprefix("# pinwheel bench failover")))[0] == 0
    assert [run["calls"] for run in saved()["runs"]] == calls


@pytest.mark.sampled(cases=1)
@pytest.mark.parametrize(
    ("policy", "exit_code"), [("in_pick", 1), ("in_update", 1), ("in_constructor", 128)]
)
def test_an_exception_in_a_policy_shows_its_traceback(bench, policy, exit_code):
    policies = (f"--balancer=bench_policies:{policy}", "--balancer=health_aware")
    code, output = bench("--fault=kill-follower", "--rate=4", *policies)
    assert (code, output.count('bench_policies.py", line 7, in bug')) == (exit_code, 1)
    if code == 1:
        assert [run["policy"] for run in saved()["runs"]] == ["health_aware"]
        assert "in bug" in saved()["missing"][0]["traceback"]


@pytest.mark.sampled(cases=1)
@pytest.mark.parametrize(
    ("kind", "settings", "exit_code"),
    [
        ("pause", "thresholds.longest_outage = 10", 3),
        ("pause", "thresholds.lost_leases = 0\nworkload.lease_ttl = 20", 3),
        ("pause", "thresholds.longest_outage = 10\nworkload.duration = 8", 128),
        ("pause", "thresholds.failed_percent = 0\nworkload.duration = 2.01", 1),
        ("rolling-restart", "thresholds.failed_percent = 50\nworkload.duration = 3", 1),
    ],
)
def test_a_short_run_does_not_pass_a_threshold(bench, kind, settings, exit_code):
    Path("s.toml").write_text(f'{settings}\n[[fault]]\nkind = "{kind}"')
    assert bench("--scenario=s.toml", "--rate=4", *NEVER_RECOVERS)[0] == exit_code
