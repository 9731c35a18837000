"""The benchmark of the service registry, on a small scale."""

from dataclasses import replace
from pathlib import Path

import pytest

from benchmarks.client.registry.__main__ import Outcome, Samples, draw, main, table

OUTCOME = Outcome([(-3.0, 40), (-2.9, 0), (0.0, 0), (1.5, 40)], 0, 1.5, 1234)
MEASURED = {
    "bundled": {"with its data": OUTCOME, "with an empty store": replace(OUTCOME, seconds=None)},
    "by hand": {"with its data": OUTCOME, "with an empty store": OUTCOME},
}


def test_samples_of_all_processes_are_added() -> None:
    samples = Samples()
    samples.add(0, "100.0 3 0\n")
    samples.add(1, "100.1 4 1\n")
    samples.add(1, "100.3 5 0\n")
    assert samples.total(samples.current, 100.2) == 7
    assert samples.total(samples.current, 100.4) == 8
    assert samples.total(samples.empty, 100.1) == 1


def test_results_are_tabulated_and_plotted(tmp_path: Path) -> None:
    rows = table(MEASURED).rows
    assert rows[0] == ("Restart with its data", "bundled", "1.5 s", "0", "1,234")
    assert rows[2][2] == "over 90 s"
    drawn = draw(tmp_path / "drawn.svg", MEASURED).read_text()
    assert ">Restart with an empty store<" in drawn
    assert all(f">{kind}<" in drawn for kind in MEASURED)


@pytest.mark.parametrize("instances", ["0", "50"])
def test_an_instance_count_that_cannot_converge_is_rejected(
    instances: str, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setattr("benchmarks.client.registry.__main__.interpreter", None)
    with pytest.raises(SystemExit):
        main(["--instances", instances])
    assert f"multiple of 20; got {instances}" in capsys.readouterr().err
