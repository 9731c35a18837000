"""A short run of the cluster benchmark."""

from __future__ import annotations

import json
from pathlib import Path

import pytest

from benchmarks import report
from benchmarks.cluster import __main__ as cluster
from benchmarks.cluster.run import GROWTH


@pytest.mark.process
def test_a_tiny_run_measures_every_row(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(report, "RESULTS", tmp_path)
    code = cluster.main(["--quick", "--rounds", "1", "--seconds", "0.05", "--sizes", "1000"])
    (written,) = tmp_path.glob("cluster-*.json")
    samples = json.loads(written.read_text())["samples"]
    assert code == 0, [each["error"] for each in samples if each["error"]]
    grown = [each["row"] for each in samples if each["row"].startswith("1,000 keys")]
    assert len(grown) == 2 * (len(GROWTH) + 1)
