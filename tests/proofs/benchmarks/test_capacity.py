"""A short run of the capacity benchmark."""

import shutil

import pytest

from benchmarks.operations.capacity import __main__ as capacity


@pytest.mark.process
@pytest.mark.skipif(shutil.which("strace") is None, reason="needs strace")
def test_a_small_run(capsys, monkeypatch, tmp_path) -> None:
    monkeypatch.setattr("benchmarks.support.report.RESULTS", tmp_path)
    assert capacity.main(["--rounds", "1", "--seconds", "0.05"]) == 0
    told = capsys.readouterr().out
    assert all(str(load) in told for load in capacity.LOADS)
