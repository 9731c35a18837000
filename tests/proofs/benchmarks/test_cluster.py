"""A short run of the cluster benchmark."""

import json
from functools import partial
from pathlib import Path

import pytest

from benchmarks.server.cluster import __main__ as cluster
from benchmarks.server.cluster.run import GROWTH
from benchmarks.support import report
from etcd_pinwheel.server_stub.local import LocalCluster


@pytest.mark.process
def test_a_tiny_run_measures_every_row(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(report, "RESULTS", tmp_path)
    # An election fails the requests in flight, so a stalled member must not cause one
    stable = partial(LocalCluster, "--election-timeout=5000")
    monkeypatch.setattr("benchmarks.server.cluster.sides.LocalCluster", stable)
    code = cluster.main(["--quick", "--rounds", "1", "--seconds", "0.05", "--sizes", "1000"])
    (written,) = tmp_path.glob("cluster-*.json")
    samples = json.loads(written.read_text())["samples"]
    assert code == 0, [each["error"] for each in samples if each["error"]]
    grown = [each["row"] for each in samples if each["row"].startswith("1,000 keys")]
    assert len(grown) == 2 * (len(GROWTH) + 1)
