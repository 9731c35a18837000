"""``pinwheel bench failover --simulate`` with more than one client per policy."""

import json
from pathlib import Path

import pytest

from etcd_pinwheel.cli.program import run as pinwheel
from tests.support.benchmarks.failover_runs import documented_scenario

pytestmark = pytest.mark.usefixtures("default_transport")

CLIENTS = 6


@pytest.fixture
def bench(tmp_path, monkeypatch, capsys):
    monkeypatch.chdir(tmp_path)

    def run(text, *options):
        Path("s.toml").write_text(text)
        options = ("--simulate", "--scenario=s.toml", "--output=out", *options)
        code = pinwheel(["bench", "failover", *options], "pinwheel")
        saved = json.loads(Path("out/results.json").read_text(), parse_constant=pytest.fail)
        return code, "".join(capsys.readouterr()), saved

    return run


def results(saved):
    return {row["measure"]: row["values"][0] for row in saved["focus"]}


@pytest.mark.slow
def test_the_manuals_fleet_is_reported_in_80_columns_two_charts_and_json(bench, tmp_path):
    text = documented_scenario("fleet.toml", tmp_path).read_text().replace("200", str(CLIENTS))
    _, output, saved = bench(text, "--balancer=health_aware")
    assert max(map(len, output.splitlines())) <= 80
    for line in (
        "Per second, for the whole fleet",
        "\n  Logins ",
        "health_aware: logins_per_client",
    ):
        assert line in output
    assert results(saved)["connections per client"] >= 3
    assert results(saved)["logins per client"] >= 1
    assert ">Logins per client<" in Path("out/fleet.svg").read_text("utf-8")
    assert ">Failed<" in Path("out/failover.svg").read_text("utf-8")
    assert bench(text, "--balancer=health_aware")[2]["runs"] == saved["runs"]


@pytest.mark.sampled(cases=1)
@pytest.mark.parametrize("via", ["direct", "dns", "load-balancer", "grpc-balancer"])
def test_the_start_of_a_fleet_is_not_counted(bench, via):
    text = f"workload = {{clients = {CLIENTS}, rate = 1, duration = 8}}"
    code, _, saved = bench(text, "--balancer=round_robin", "--auth", f"--via={via}")
    (run,), measured = saved["runs"], results(saved)
    assert (code, len(run["calls"]), run["events"]["seen"]) == (0, 8 * CLIENTS, 4 * CLIENTS)
    assert len(run["fleet"]["connections"]) >= CLIENTS
    assert (measured["connections per client"], measured["logins per client"]) == (0, 0)
    assert 8 <= measured["RPCs per client"] < 12


@pytest.mark.slow
def test_a_fleet_starts_gently_and_pays_for_its_logins(bench):
    fault = 'fault = [{kind = "restart", target = "all"}]'
    text = f"workload = {{clients = 150, lease_ttl = 9, duration = 12}}\n{fault}"
    _, _, saved = bench(text, "--balancer=round_robin", "--auth", "--members=1")
    (run,) = saved["runs"]
    assert max(took_ms for _, due_ms, took_ms, *_ in run["calls"] if due_ms < 1900) < 50
    assert max(each["logins"] for each in run["fleet"]["served"]) > 0
    # The logins take 3.5 s on two cores, and a request may take 2 s
    assert 0 < results(saved)["time to recover"] < 5


@pytest.mark.slow
def test_every_client_has_the_users_settings(bench):
    Path("etcd.toml").write_text("timeout = 0.5")
    fault = 'fault = [{kind = "pause", target = "all"}]'
    text = f"workload = {{clients = {CLIENTS}, lease_ttl = 5, duration = 8}}\n{fault}"
    _, _, saved = bench(text, "--config=etcd.toml", "--balancer=health_aware")
    (run,) = saved["runs"]
    assert {round(took_ms) for _, _, took_ms, error, _ in run["calls"] if error} == {500}


@pytest.mark.slow
def test_each_threshold_can_be_exceeded(bench):
    keys = (
        "lost_leases",
        "recovery_time",
        "rpcs_per_client",
        "connections_per_client",
        "logins_per_client",
    )
    code, output, saved = bench(
        f"""
        workload = {{clients = {CLIENTS}, lease_ttl = 3, duration = 14}}
        thresholds = {{{", ".join(f"{key} = 0" for key in keys)}}}
        fault = [{{kind = "restart", target = "all"}}, {{kind = "pause", target = "all", at = 9}}]
        """,
        "--balancer=health_aware",
        "--auth",
    )
    checks = {each["threshold"]: each for each in saved["thresholds"]}
    assert (code, [key for key in keys if checks[key]["passed"]]) == (3, [])
    assert (checks["lost_leases"]["observed"], checks["recovery_time"]["observed"]) == (
        CLIENTS,
        None,
    )
    assert "recovery_time exceeded: never" in output
