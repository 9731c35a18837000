"""The benchmark of bulk operations."""

from types import SimpleNamespace

import pytest

from benchmarks.client.throughput import bulk
from benchmarks.client.throughput.contenders import GO
from benchmarks.support import pages
from etcd_pinwheel.server_stub.local import LocalMember


@pytest.mark.process
def test_every_contender_is_measured_in_every_round():
    tally = {"calls": 10, "failed": 0, "seconds": 1.0, "cpu_seconds": 1.0}
    go = SimpleNamespace(turn=lambda *_: tally)
    with LocalMember("--unsafe-no-fsync") as member:
        (measured,) = bulk.measure(member.endpoint, go, rounds=1, count=100, seconds=0.0)
    keys = {name: [each.keys for each in samples.values()] for name, samples in measured.items()}
    assert keys["Client"] == keys["AsyncClient"] == [100] * 3
    assert keys["Client loop"] == keys["AsyncClient loop"] == [2] * 3


def test_ratios_and_targets():
    def samples(keys, cpu_us):
        return dict.fromkeys(bulk.OPERATIONS, bulk.Sample(keys, 1.0, keys * cpu_us / 1e6))

    measured = {
        "Client": samples(2000, 5),
        "Client loop": samples(100, 200),
        "AsyncClient": samples(1000, 30),
        "AsyncClient loop": samples(100, 200),
        GO.name: samples(500, 50),
    }
    row = bulk.table([measured], 2000).rows[0]
    assert row == ["put_many", "2,000", "20", "5.0", "0.10", "1,000", "10", "30.0", "0.60"]
    missed = [line.partition(".")[0] for line in bulk.missed_targets([measured])]
    assert missed == ["AsyncClient"] * 6


def test_the_page_has_a_place_for_the_results():
    page = (pages.PAGES / "client.md").read_text()
    assert "the results" in pages.replace_measured(page, "the results", "bulk")
