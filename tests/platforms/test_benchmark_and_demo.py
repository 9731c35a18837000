"""The whole default benchmark, its claims and the demo, with redirected output."""

import json
import sys

import pytest

from tests.support.paths import ROOT
from tests.support.terminal_programs import PINWHEEL, run

pytestmark = [pytest.mark.timeout(600), pytest.mark.timing]


def benchmark(directory, *options):
    """Run the benchmark. Its exit code is 0 only if every run was measured and passed its audit."""
    run(PINWHEEL, "bench", "failover", "--output", directory, *options)
    return json.loads((directory / "results.json").read_bytes())


def test_the_default_benchmark(tmp_path):
    runs = benchmark(tmp_path)["runs"]
    assert len(runs) == 3 * 4
    for each in runs:
        assert each["audit"]["acknowledged"] > 0
        assert min(took_ms for _, _, took_ms, *_ in each["calls"]) > 0


def test_claims_count_connections(tmp_path):
    policies = ("--balancer=pinned_multi", "--balancer=pinned_single")
    results = benchmark(tmp_path, "--claims", "--fault=kill-follower", *policies)
    connections = {each["policy"]: sum(each["sockets"][0][1].values()) for each in results["runs"]}
    assert connections == {"pinned_multi": 3, "pinned_single": 1}
    assert "✓" in (tmp_path / "claims.md").read_text("utf-8")


def test_the_demo_runs():
    output = run(sys.executable, ROOT / "examples" / "demo")
    assert "0 lost, 0 duplicated" in output
    assert "0 missed, in order, no duplicates" in output
