"""The cluster benchmark: which samples its tables show, and one small run."""

from contextlib import ExitStack
from pathlib import Path
from unittest.mock import MagicMock

import pytest

from benchmarks.server.cluster import page
from benchmarks.server.cluster.run import GROWTH_WATCHERS, Bench, Plan, fanout_row, growth_row
from benchmarks.server.cluster.samples import Sample, Samples
from benchmarks.server.cluster.sides import BUNDLED, ETCD, Side
from benchmarks.server.cluster.tables import CONCURRENT_PUTS, tables, throughput_ratio
from benchmarks.support import pages

PLAN = Plan(rounds=1, seconds=0.1, fanout_puts=1, sizes=(1_000,))


def sample(side: str, row: str, number: int = 0, **values: float) -> Sample:
    return Sample(side, row, number, values)


def test_tables_with_more_keys_show_speed_cost_memory_and_fan_out() -> None:
    put, watched = (
        growth_row(1_000, row) for row in (CONCURRENT_PUTS.row, fanout_row(GROWTH_WATCHERS))
    )
    bundled = {"rate": 500, "p50_ms": 2, "p99_ms": 9, "leader_us": 50, "follower_us": 20}
    memory = {"leader_mb": 70, "follower_mb": 60}
    made = {
        table.title: table
        for table in tables(
            Samples(
                [
                    sample(BUNDLED, put, **bundled, **memory),
                    sample(ETCD, put, **{**bundled, "rate": 1000}, **memory),
                    sample(BUNDLED, watched, all_ms=8.0),
                ]
            ),
            PLAN,
        )
    }
    speed = made["Throughput and latency by store size"].rows[0]
    label = "1,000 keys: put, 128 callers, leader"
    assert list(speed) == [label, "1,000", "500", "50%", "2.00 / 9.0", "2.00 / 9.0"]
    assert list(made["CPU time per request by store size (µs)"].rows[0])[3:] == ["50", "20"]
    by_size = made["Throughput by store size, 128 callers"].rows[0]
    assert list(by_size) == ["1,000", "50%", "-", "-", "9 / 9", "70 / 70"]
    assert list(made["Watch fan-out latency"].rows[-1]) == [watched, "-", "8.00", "-"]
    for table in made.values():
        assert {len(row) for row in table.rows} == {len(table.header)}


def test_a_ratio_is_taken_within_a_round() -> None:
    rates = [(BUNDLED, 0, 50), (ETCD, 0, 100), (BUNDLED, 1, 900), (ETCD, 2, 1)]
    costs = {"leader_us": 50, "follower_us": 30}
    samples = Samples(
        sample(side, CONCURRENT_PUTS.row, number, rate=rate, **costs)
        for side, number, rate in rates
    )
    assert throughput_ratio(samples, CONCURRENT_PUTS.row) == 0.5
    assert throughput_ratio(samples, "not measured") is None


def test_the_summary_covers_every_workload_and_store_size(tmp_path: Path) -> None:
    rates = {load.row: 80 for load in PLAN.loads}
    rates[growth_row(1_000, CONCURRENT_PUTS.row)] = 55
    rates["serializable get, 1 caller, a follower"] = 101
    samples = Samples(
        sample(side, row, rate=rate if side == BUNDLED else 100)
        for row, rate in rates.items()
        for side in (ETCD, BUNDLED)
    )
    facts = {"etcd": "3.7.4"}
    texts = page.blocks(samples, PLAN, facts)
    summary = texts["server-summary"]
    assert "55\N{EN DASH}80% of the write throughput of etcd 3.7.4" in summary
    assert "80\N{EN DASH}101% of its read throughput" in summary
    for topic, text in texts.items():
        assert text in pages.replace_measured((pages.PAGES / "server.md").read_text(), text, topic)
    assert ">101% of etcd<" in page.draw(tmp_path / "chart.svg", samples, PLAN, facts).read_text()


def test_a_sample_without_a_leader_is_discarded(monkeypatch: pytest.MonkeyPatch) -> None:
    """The mock members never name themselves as the leader, as during an election."""
    worker = MagicMock()
    worker.__enter__.return_value.turn.return_value = {"failed": 0}
    monkeypatch.setattr("benchmarks.server.cluster.run.working", lambda *_: worker)
    monkeypatch.setattr("benchmarks.server.cluster.sides.Client", MagicMock())
    sides = {name: Side(name, MagicMock(), [MagicMock()]) for name in (ETCD, BUNDLED)}
    with ExitStack() as stack:
        first = next(Bench(PLAN, sides, stack).run(lambda: None))
    assert first.error == "the cluster has no leader"
