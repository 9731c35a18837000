"""``pinwheel bench scoreboard``, and ``run_cells``."""

import json
import sys
from dataclasses import replace
from pathlib import Path
from unittest import mock

import pytest

from etcd_pinwheel import AsyncClient, EtcdError
from etcd_pinwheel.benchmarks.scoreboard.cells import GROUPS, select
from etcd_pinwheel.benchmarks.scoreboard.run import BASELINE, run_cells
from etcd_pinwheel.cli.program import run as pinwheel

pytestmark = pytest.mark.usefixtures("default_transport")

CHEAP = "--only=killed leader, quiet"
BROKEN_POLICY = """
from dataclasses import replace
from etcd_pinwheel.balancers import RoundRobin
from etcd_pinwheel.client.balancing import BUILT_IN

class Broken(RoundRobin):
    def pick(self, *arguments):
        return [][0]

policy = replace(BUILT_IN["round_robin"], balancer=lambda random, _: Broken(random))
"""


@pytest.fixture
def bench(tmp_path, monkeypatch, capsys):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(sys, "path", [*sys.path])

    def run(*options):
        code = pinwheel(["bench", "scoreboard", *options], "pinwheel")
        return code, "".join(capsys.readouterr())

    yield run
    sys.modules.pop("broken_policy", None)


def short(name, **changes):
    return [replace(select([name])[0], seconds=2, **changes)]


def failing_gets():
    return mock.patch.object(AsyncClient, "get", side_effect=EtcdError("planted"))


def test_a_run_is_saved_and_compared_with_other_settings(bench):
    code, output = bench(CHEAP, "--json=default.json")
    assert code == 0
    assert "Lost cells: 0 of 1" in output
    (cell,) = json.loads(Path("default.json").read_text())["cells"]
    assert cell["tested"]["measures"]["calls"] == cell["baseline"]["measures"]["calls"] > 0
    assert cell["baseline"]["errors"]

    Path("etcd.toml").write_text('balancer = "round_robin"\nendpoints = "127.0.0.1:1"')
    options = "--config=etcd.toml", "--no-baseline", "--json=mine.json"
    code, output = bench(CHEAP, *options, "--compare=default.json")
    (change,) = (line for line in output.splitlines() if "failed_percent" in line)
    assert (code, change.split()[-1]) == (0, "worse")
    assert change in bench("--compare=default.json", "--compare=mine.json")[1]
    assert "differ: 0 of the 1" in bench("--compare=mine.json", "--compare=mine.json")[1]


def test_settings_that_fail_more_calls_than_the_baseline_lose(bench):
    Path("etcd.toml").write_text("max_receive_bytes = 1")
    code, output = bench(CHEAP, "--config=etcd.toml")
    assert code == 1
    assert "killed leader, quiet (timeout 5s): calls, leases" in output


def test_a_policy_that_raises_is_reported_with_its_traceback(bench):
    Path("broken_policy.py").write_text(BROKEN_POLICY)
    code, output = bench(CHEAP, "--balancer=broken_policy:policy")
    assert code == 1
    assert "Crashed cells: 1 of 1" in output
    assert "broken_policy.py" in output


@pytest.mark.parametrize(
    ("option", "message"),
    [
        ("--only=nothing", "no group or cell matches 'nothing'"),
        ("--seeds=0", "must be between 1 and"),
        ("--jobs=0", "must be between 1 and"),
        ("--balancer=nothing", "nothing"),
        ("--compare=etcd.toml", "not a file that --json wrote"),
        ("--config=etcd.toml", "grpcio cannot be simulated"),
        ("--json=missing/results.json", "results.json"),
    ],
)
def test_a_bad_option_is_rejected_before_the_run(bench, option, message):
    Path("etcd.toml").write_text('transport = "grpcio"')
    code, output = bench(option)
    assert code != 0
    assert message in output
    assert "Tested" not in output


def test_a_patch_applies_to_each_seed_and_the_counts_add_up():
    cells = short("healthy", timeouts=(5,))
    (both,) = run_cells(cells, seeds=[1, 2], baseline=False, patch=failing_gets)
    (first,) = run_cells(cells, seeds=[1], baseline=False)
    assert both.tested.measures["failed_gets_percent"] == 100
    assert first.tested.measures["failed_percent"] == 0
    assert both.tested.measures["calls"] > first.tested.measures["calls"]


def test_the_blocking_client_makes_the_same_calls():
    cells = short("healthy", timeouts=(5,))
    (threads,), (tasks,) = (run_cells(cells, baseline=False, blocking=b) for b in (True, False))
    for measure in ("calls", "failed_percent", "lost_leases", "lost_events"):
        assert threads.tested.measures[measure] == tasks.tested.measures[measure]


@pytest.mark.slow
def test_workers_give_the_same_results():
    cells = short("hung follower, quiet")
    (here,), (there,) = (run_cells(cells, seeds=[1, 2], jobs=n) for n in (1, 2))
    assert (here.tested, here.baseline) == (there.tested, there.baseline)


def test_a_naive_client_loses_leases_and_events_behind_a_nat():
    (score,) = run_cells(select(["NAT drop, idle watch, 1 address"]), BASELINE, baseline=False)
    assert score.tested.measures["lost_leases"] == 3
    assert score.tested.measures["lost_events"] > 0


@pytest.mark.slow
@pytest.mark.timeout(600)
@pytest.mark.parametrize("group", GROUPS)
def test_every_cell_can_be_measured(group):
    assert [each.crash for each in run_cells(select([group]), baseline=False) if each.crash] == []
