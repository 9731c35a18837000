"""The benchmark of the metrics: what it reads, draws, and writes for the alert rules."""

from pathlib import Path

import pytest

from benchmarks.operations.health import __main__ as health
from benchmarks.operations.health.incidents import INCIDENTS
from benchmarks.operations.health.metrics import ROWS, draw, increase, p99
from benchmarks.operations.health.replay import input_series, metrics_in, notation
from benchmarks.operations.health.scrape import Recording, Scrape, parsed, quantile, total

SYNC = "etcd_disk_wal_fsync_duration_seconds"
TEXT = f"""# TYPE etcd_server_has_leader gauge
etcd_server_has_leader 1
go_goroutines 77
{SYNC}_bucket{{le="0.001"}} {{fast}}
{SYNC}_bucket{{le="0.002"}} {{all}}
{SYNC}_bucket{{le="+Inf"}} {{all}}
etcd_network_active_peers{{Local="a",Remote="b"}} 1
etcd_network_active_peers{{Local="a",Remote="c"}} 1.0
etcd_mvcc_db_total_size_in_bytes 20480
etcd_server_quota_backend_bytes 2.147483648e+09
"""


def answer(fast: int, all_: int) -> dict[str, float]:
    return parsed(TEXT.replace("{fast}", str(fast)).replace("{all}", str(all_)))


@pytest.mark.parametrize("argv", [["--only", "slow-disk"], ["--for-rules", "--only", "burst"]])
def test_nothing_is_replaced_if_no_fault_can_be_recorded(
    argv: list[str], monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setenv("PATH", "")
    assert health.main([*argv, "--write-docs"]) == 1
    assert "skipped: " in capsys.readouterr().out


def test_a_metrics_response_is_parsed() -> None:
    values = answer(1, 2)
    assert total(values, "etcd_server_has_leader") == 1
    assert total(values, "etcd_network_active_peers") == 2
    assert "go_goroutines" not in values


def test_a_percentile_covers_the_interval_between_scrapes() -> None:
    assert quantile(answer(100, 100), answer(200, 200), SYNC) == 0.001
    assert quantile(answer(100, 100), answer(198, 200), SYNC) == 0.002
    assert quantile(answer(100, 100), answer(100, 100), SYNC) is None


def test_a_counter_reset_is_handled() -> None:
    values = [{"etcd_a": 5.0}, {"etcd_a": 7.0}, None, {"etcd_a": 1.0}]
    scrapes = [Scrape(float(at), each) for at, each in enumerate(values)]
    assert increase("etcd_a")(scrapes) == [(0.0, 0.0), (1.0, 2.0), (2.0, None), (3.0, 3.0)]


@pytest.mark.parametrize(
    ("values", "written"),
    [
        ([1.0, 1.0, 1.0, 2.5], "1+0x2 2.5"),
        ([None, None, 3.0], "_x2 3"),
        ([3.0, None, None, 4.0], "3 stale _x1 4"),
    ],
)
def test_values_in_promtools_notation(values: list[float | None], written: str) -> None:
    assert notation(values) == written


def recording() -> Recording:
    answers = [answer(9 * n, 10 * n) for n in range(8)]
    scrapes = [Scrape(float(at), each) for at, each in enumerate(answers)]
    silent = [each if each.at < 3 else Scrape(each.at, None) for each in scrapes]
    seen = Recording(1.0, scrapes={"m1": scrapes, "m2": silent, "m3": scrapes})
    seen.victim, seen.injected_at, seen.recovered_at = "m2", 3.0, 6.0
    return seen


def test_only_metrics_used_by_the_rules_are_kept() -> None:
    names = metrics_in(f"rate({SYNC}_bucket[5m]) > 1 or etcd_server_has_leader == 0")
    kept = dict(input_series(recording(), names))
    assert kept['up{job="etcd",instance="m2"}'] == "1+0x2 0+0x4"
    assert f'{SYNC}_bucket{{job="etcd",instance="m1",le="+Inf"}}' in kept
    assert not any("active_peers" in series for series in kept)


@pytest.mark.slow
def test_the_chart_is_drawn(tmp_path: Path) -> None:
    records = dict.fromkeys(INCIDENTS, recording())
    drawn = draw(tmp_path / "drawn.svg", "etcd", records, "today").read_text()
    assert all(fault.heading in drawn for fault in INCIDENTS)
    assert all(f">{row.metric}<" in drawn for row in ROWS)
    assert p99(SYNC)(recording().scrapes["m2"])[0] == (4.0, None)
