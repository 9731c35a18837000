"""A short run of the benchmark of etcd's parameters."""

from pathlib import Path

import pytest

from benchmarks.operations.parameters import __main__ as parameters
from benchmarks.support import report


@pytest.mark.process
@pytest.mark.timeout(300)  # half a minute if the machine has nothing else to do
def test_a_small_run(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(report, "RESULTS", tmp_path)
    assert parameters.main(["--kills", "1", "--seconds", "4", "--entries", "500"]) == 0
    assert (tmp_path / "setup.svg").exists()
