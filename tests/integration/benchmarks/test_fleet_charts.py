"""The chart of a fleet in the terminal."""

from dataclasses import replace
from io import BytesIO, TextIOWrapper

import pytest
from rich.console import Console

from etcd_pinwheel.benchmarks.failover.clients import ROUND_ROBIN
from etcd_pinwheel.benchmarks.failover.fleet_charts import terminal_chart
from etcd_pinwheel.benchmarks.failover.recording import FleetRecord
from etcd_pinwheel.benchmarks.failover.results import Injection, Served
from tests.support.benchmarks.failover_runs import outcome, put


@pytest.mark.parametrize("encoding", ["utf-8", "ascii"])
@pytest.mark.parametrize("seconds", [3.0, 33.0, 3600.0])
def test_the_terminal_chart_fits_80_columns_in_any_encoding(encoding, seconds):
    calls = [put(n, n / 50) for n in range(1000)]
    measured = replace(
        outcome(calls, seconds=seconds, fleet=FleetRecord(10)),
        injections=[Injection("pause", ["m1"], 2.0, 4.0)],
        served=[Served(2.9, 123_456, 7)],
    )
    console = Console(file=TextIOWrapper(BytesIO(), encoding), width=80)
    lines = terminal_chart({ROUND_ROBIN: [measured]}, console).plain.encode(encoding).splitlines()
    assert [line.split()[0] for line in lines[2:5]] == [b"RPCs", b"Logins", b"Fault"]
    assert max(len(line.decode()) for line in lines) <= 80
