"""The throughput benchmark: statistics, tables, the order of turns, and one small run."""

import json
from pathlib import Path

import pytest

from benchmarks.client.throughput import __main__ as throughput
from benchmarks.client.throughput import overhead, page, tables, telemetry, thread_switch
from benchmarks.client.throughput.contenders import DEFAULT_POLICY, GO, TASKS, THREADS, WIRE
from benchmarks.client.throughput.run import CLIENTS, SERVERS, Plan
from benchmarks.client.throughput.servers import BUNDLED, ECHO, ETCD
from benchmarks.client.throughput.turn import Cell, Turn, Turns
from benchmarks.client.throughput.wire import Trailers, frame
from benchmarks.client.throughput.worker import KEYS, VALUE, keys_from
from benchmarks.support import pages, report
from etcd_pinwheel.client.balancing import BUILT_IN
from etcd_pinwheel.client.config import Config
from etcd_pinwheel.server_stub.local import LocalMember

PLAN = Plan(rounds=2, seconds=0.1, warm_up_seconds=0.0, callers=(1, 128))


def turn(cell: Cell, number: int, *, cpu_us: float, calls: int = 1000, failed: int = 0) -> Turn:
    return Turn(
        cell=cell,
        round=number,
        calls=calls,
        failed=failed,
        seconds=1.0,
        cpu_seconds=calls * cpu_us / 1e6,
        server_cpu_seconds=calls * 20e-6,
    )


A = Cell(CLIENTS, ETCD, "a", "put", 1)
B = Cell(CLIENTS, ETCD, "b", "put", 1)


def test_a_turn_reports_its_cost_per_call() -> None:
    one = turn(A, 0, cpu_us=50.0)
    assert one.cpu_us == pytest.approx(50.0)
    assert one.server_cpu_us == pytest.approx(20.0)
    assert one.calls_per_second == 1000


def test_ratios_are_taken_within_a_round() -> None:
    """The machine slows down threefold in the second round: medians would say 200 : 100."""
    costs = [(A, 0, 100), (B, 0, 110), (A, 1, 300), (B, 1, 330), (A, 2, 100)]
    turns = Turns(turn(cell, number, cpu_us=cpu_us) for cell, number, cpu_us in costs)
    assert turns.ratio(B, A, tables.cpu) == pytest.approx(1.1)
    assert turns.median(A, tables.cpu) == pytest.approx(100)


def test_turns_with_failed_calls_or_none_do_not_count() -> None:
    turns = Turns([turn(A, 0, cpu_us=100, failed=1), turn(B, 0, cpu_us=100)])
    assert turns.median(A, tables.cpu) is None
    assert turns.ratio(B, A, tables.cpu) is None
    assert not turn(A, 0, cpu_us=1.0, calls=0).valid


def test_every_round_has_the_same_turns_in_a_different_order() -> None:
    first, second = list(PLAN.cells(0)), list(PLAN.cells(1))
    assert len(set(first)) == len(first) == PLAN.turns / PLAN.rounds
    assert set(first) == set(second)
    assert first[0].contender == THREADS.bare.name
    assert second[0].contender == THREADS.pinwheel.name


def test_the_readme_compares_the_default_policy_with_the_most_tasks(tmp_path: Path) -> None:
    assert Config().balancer == DEFAULT_POLICY
    turns = []
    for operation, callers in PLAN.rows:
        costs = {each.name: 200 for each in PLAN.contenders}
        costs |= {THREADS.default.name: 40, TASKS.default.name: 30, GO.name: 50}
        if (operation, callers) == ("get", 128):
            costs[TASKS.default.name] = 90
        turns += [
            turn(Cell(CLIENTS, ETCD, name, operation, callers), 0, cpu_us=cost)
            for name, cost in costs.items()
        ]
    own, clientv3, peers, _ = page.comparison(Turns(turns), PLAN)
    assert (own, clientv3, peers["aetcd==1.0.0"]) == pytest.approx((1.8, 1, 4))
    chart = page.draw(tmp_path / "chart.svg", Turns(turns), PLAN).read_text()
    assert "etcd3==0.12.0" in chart.replace("\N{WORD JOINER}", "")


def test_the_pages_have_markers_for_all_generated_text() -> None:
    for name, blocks in (("client", page.client), ("server", page.server)):
        before = (pages.PAGES / f"{name}.md").read_text()
        for topic, text in blocks(Turns([]), PLAN, {}).items():
            assert text in pages.replace_measured(before, text, topic)


@pytest.mark.parametrize("flags", ["--no-peers", "--servers etcd", "--policies round_robin"])
def test_a_partial_run_cannot_write_the_pages(
    flags: str, capsys: pytest.CaptureFixture[str]
) -> None:
    with pytest.raises(SystemExit):
        throughput.arguments(["--write-docs", *flags.split()])
    assert "--write-docs requires" in capsys.readouterr().err


def test_a_run_without_clients_only_compares_the_servers() -> None:
    plan = throughput.plan_of(throughput.arguments(["--no-clients", "--write-docs"]))
    assert {cell.server for cell in plan.cells(0)} == {ETCD, BUNDLED, ECHO}
    assert {cell.contender for cell in plan.cells(0)} == {WIRE.name, TASKS.bare.name}


def test_the_bundled_server_is_compared_with_etcd() -> None:
    rates = {(ETCD, "put"): 1000, (BUNDLED, "put"): 400, (ECHO, "echo"): 300}
    turns = [
        turn(Cell(SERVERS, server, WIRE.name, operation, 128), 0, cpu_us=5, calls=rate)
        for (server, operation), rate in rates.items()
    ]
    assert [row[:4] for row in tables.servers_table(Turns(turns), PLAN, WIRE).rows] == [
        ["etcd", "put", "1,000", ""],
        ["Bundled", "put", "400", "40%"],
        ["etcd", "get", "-", ""],
        ["Bundled", "get", "-", "-"],
        ["grpc.aio server", "empty RPC", "300", ""],
    ]


def test_tables_show_a_dash_for_what_was_not_measured() -> None:
    bare = Cell(CLIENTS, ETCD, TASKS.bare.name, "put", 1)
    ratios, cpu, rates = tables.client_tables(Turns([turn(bare, 0, cpu_us=54)]), ETCD, PLAN)
    assert ["asyncio: grpc.aio stub", "54", "-", "-", "-"] in cpu.rows
    assert {cell for row in ratios.rows for cell in row[1:]} == {"-"}
    for table in (ratios, cpu, rates, tables.servers_table(Turns([]), PLAN, WIRE)):
        assert all(len(row) == len(table.header) for row in table.rows)


def test_thread_switches_are_measured_with_several_threads() -> None:
    ((name, cost),) = thread_switch.table((1, 4), rounds=1).rows
    assert name == "4 threads"
    assert float(cost) > 0


def test_callers_start_at_different_keys() -> None:
    starts = [next(keys_from(caller, 128)) for caller in range(128)]
    assert len(set(starts)) == 128
    assert set(starts) <= set(KEYS)


def test_the_light_load_forgets_header_blocks_when_the_dynamic_table_changes() -> None:
    trailers = Trailers()
    # Literal with incremental indexing: "grpc-status: 0", then the same by index.
    added = b"\x40\x0bgrpc-status\x010"
    assert trailers.read(added) == {b"grpc-status": b"0"}
    assert trailers.known == {}
    assert trailers.read(b"\xbe") == {b"grpc-status": b"0"}
    assert trailers.known == {b"\xbe": {b"grpc-status": b"0"}}
    assert trailers.read(b"\x40\x0bgrpc-status\x0214") == {b"grpc-status": b"14"}
    assert trailers.read(b"\xbe") == {b"grpc-status": b"14"}


def test_frames_have_a_length_of_24_bits() -> None:
    assert frame(0, 1, 3, b"x" * 0x010203)[:9] == b"\x01\x02\x03\x00\x01\x00\x00\x00\x03"


@pytest.mark.process
@pytest.mark.slow
def test_a_tiny_run_measures_every_cell(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """Only with our client and the bare stubs, because a test installs nothing."""
    monkeypatch.setattr(report, "RESULTS", tmp_path)
    code = throughput.main(["--quick", "--seconds", "0.05", "--callers", "2", "--no-peers"])
    (written,) = tmp_path.glob("throughput-*.json")
    numbers = json.loads(written.read_text())
    assert numbers["left out"] == {}
    assert set(numbers["picks_us"]) == set(BUILT_IN)
    assert code == 0
    assert all(turn["calls"] > 0 and not turn["failed"] for turn in numbers["turns"])


async def test_client_overhead_is_measured_on_successful_calls() -> None:
    assert overhead.sync_client().put("k", "v").revision == 123_456
    found = overhead.sync_client().get("k")
    assert found is not None
    assert found.value == VALUE
    _, bare_get = overhead.bare_calls(overhead.InstantConnection())
    assert bare_get().kvs[0].value == VALUE
    awaited = await overhead.aio_client().get("k")
    assert awaited == found
    picks = overhead.picks_us(rounds=1)
    assert set(picks) == set(BUILT_IN)
    assert min(picks.values()) > 0
    table = overhead.overhead_table([("put", 1.0, 5.25)])
    assert table.rows == [("put", "1.0", "5.2", "4.2")]


@pytest.mark.process
async def test_clients_with_metrics_and_traces_take_turns() -> None:
    with LocalMember("--unsafe-no-fsync") as member:
        turns = await telemetry.with_asyncio(member.endpoint, rounds=2, calls=3)
    assert [turn.keys() for turn in turns] == [telemetry.VARIANTS.keys()] * 2
    found = telemetry.table({"asyncio": [dict.fromkeys(telemetry.VARIANTS, 20.0)]})
    assert found.rows[0] == ["No telemetry", "20 µs"]
    assert {row[1] for row in found.rows[1:]} == {"1.00"}
