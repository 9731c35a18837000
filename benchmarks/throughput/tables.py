"""The turns as tables: clients beside the bare stub, servers beside etcd; and the goals."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from statistics import geometric_mean

from benchmarks.report import Goal
from benchmarks.throughput.contenders import BARE_AIO, GO, TASKS, THREADS, WIRE, Contender, Runtime
from benchmarks.throughput.run import CLIENTS, CROWD, SERVERS, Plan
from benchmarks.throughput.servers import ECHO, ETCD, OURS
from benchmarks.throughput.turn import Cell, Turn, Turns
from etcd_pinwheel.benchmarks.reporting.tables import Table

GRPCIO_LIMIT = 1.15
"""Most processor time of a call by our client over grpcio, as a multiple of the bare stub's."""
LIMITS = {TASKS.name: 0.25, THREADS.name: 0.45}
"""The same over our own HTTP/2, with several callers; and for one caller: ONE_CALLER_LIMIT."""
ONE_CALLER_LIMIT = 0.5
RATE_LIMIT = 2.0
"""Least calls a second over our own HTTP/2, as a multiple of the bare stub's."""
SERVER_LIMIT = 0.35
"""Least share of etcd's calls a second."""


def cpu(turn: Turn) -> float:
    return turn.cpu_us


def rate(turn: Turn) -> float:
    return turn.calls_per_second


def server_cpu(turn: Turn) -> float:
    return turn.server_cpu_us


def load_share(turn: Turn) -> float:
    return turn.cpu_seconds / turn.seconds


def number(value: float | None, form: str) -> str:
    return "-" if value is None else format(value, form)


def clients_table(turns: Turns, server: str, runtime: Runtime, plan: Plan) -> Table:
    """Compare the clients with threads, or with asyncio, on one server."""
    others = runtime.contenders[1:]
    header = ["", f"{runtime.floor.title}: CPU us", "calls/s"]
    for contender in others:
        header += [f"{contender.title}: CPU, x stub", "calls/s, x stub"]
    return Table(
        f"Clients, {runtime.name}, against {server}",
        header,
        rows_beside(turns, server, runtime.floor, others, plan),
        "CPU: processor time of the client's process for a call. x stub: a multiple of the bare "
        "stub's value.",
    )


def go_table(turns: Turns, server: str, plan: Plan) -> Table:
    """Compare our client, with threads and with asyncio, with Go's on one server."""
    header, ours = ["", f"{GO.title}: CPU us", "calls/s"], []
    for runtime in plan.runtimes:
        for contender in runtime.on_own_transport:
            header += [f"{runtime.name}, {contender.policy}: CPU, x Go", "calls/s, x Go"]
            ours.append(contender)
    return Table(
        f"Beside Go's client, against {server}",
        header,
        rows_beside(turns, server, GO, ours, plan),
        "x Go: etcd-pinwheel's value as a multiple of clientv3's.",
    )


def rows_beside(
    turns: Turns, server: str, reference: Contender, others: Sequence[Contender], plan: Plan
) -> list[list[str]]:
    """Return what a call of one client costs, and those of others as multiples of that."""
    rows = []
    for operation, callers in plan.rows:
        base = Cell(CLIENTS, server, reference.name, operation, callers)
        row = [f"{operation}, {callers} caller{'s' if callers > 1 else ''}"]
        row += [number(turns.median(base, cpu), ".0f"), number(turns.median(base, rate), ",.0f")]
        for contender in others:
            cell = Cell(CLIENTS, server, contender.name, operation, callers)
            row += [number(turns.ratio(cell, base, each), ".2f") for each in (cpu, rate)]
        rows.append(row)
    return rows


def servers_table(turns: Turns, plan: Plan) -> Table:
    """Compare the servers under one load, the light one and that of grpc.aio."""
    rows = [
        servers_row(turns, load, operation, server)
        for load in (WIRE, BARE_AIO)
        for operation, server in (*((each, ETCD) for each in plan.operations), ("put", ECHO))
    ]
    return Table(
        f"Servers, {CROWD} callers",
        ("", "calls/s", "CPU us", "load", "ours: calls/s", "CPU us", "load", "ratio"),
        rows,
        "CPU us: of the server, a call. Load: how many cores the load generator kept busy. "
        "Ratio: our calls a second to theirs.",
    )


def servers_row(turns: Turns, load: Contender, operation: str, server: str) -> list[str]:
    theirs = Cell(SERVERS, server, load.name, "echo" if server == ECHO else operation, CROWD)
    mine = Cell(SERVERS, OURS, load.name, operation, CROWD)
    row = [f"{operation} : {server}, {load.title}"]
    for cell in (theirs, mine):
        row.append(number(turns.median(cell, rate), ",.0f"))
        row.append(number(turns.median(cell, server_cpu), ".0f"))
        row.append(number(turns.median(cell, load_share), ".2f"))
    return [*row, number(turns.ratio(mine, theirs, rate), ".2f")]


def goals(turns: Turns, plan: Plan) -> list[Goal]:
    """Return the goals of this project, with the measured values."""
    clients = (goal for runtime in plan.runtimes for goal in client_goals(turns, runtime, plan))
    return [*clients, *go_goals(turns, plan), *server_goals(turns, plan)]


def client_goals(turns: Turns, runtime: Runtime, plan: Plan) -> Iterator[Goal]:
    """Yield the goals for our client's cost, beside the bare stub and beside other clients.

    Each is the geometric mean of some rows: beside a client of nearly the same cost a single row
    means little, since noise alone makes one of many worse.
    """
    for ours in (runtime.ours, *runtime.variants):
        text = f"{ours.title} : {runtime.floor.title}"
        if ours.is_on_grpcio:
            mean = mean_ratio(turns, ours, runtime.floor, plan.rows)
            yield Goal(f"CPU a call, {text}", mean, at_most=GRPCIO_LIMIT)
            continue
        for callers in plan.callers:
            rows = [row for row in plan.rows if row[1] == callers]
            limit = ONE_CALLER_LIMIT if callers == 1 else LIMITS[runtime.name]
            mean = mean_ratio(turns, ours, runtime.floor, rows)
            yield Goal(f"CPU a call, {text}, callers: {callers}", mean, at_most=limit)
        mean = mean_ratio(turns, ours, runtime.floor, plan.rows, rate)
        yield Goal(f"calls a second, {text}", mean, at_least=RATE_LIMIT)
    for other in runtime.others:
        mean = mean_ratio(turns, runtime.ours, other, plan.rows)
        yield Goal(f"CPU a call, {runtime.ours.title} : {other.title}", mean, at_most=1.0)


def go_goals(turns: Turns, plan: Plan) -> Iterator[Goal]:
    """Yield the goal beside Go's client, which is for every row: so the worst one counts."""
    for runtime in plan.runtimes if plan.has_go else ():
        for callers in plan.callers:
            ratios = [
                mean_ratio(turns, ours, GO, [(operation, callers)])
                for ours in runtime.on_own_transport
                for operation in plan.operations
            ]
            worst = None if None in ratios else max(filter(None, ratios))
            text = f"CPU a call, {runtime.name} : {GO.title}, worst with callers: {callers}"
            yield Goal(text, worst, at_most=1.0)


def mean_ratio(
    turns: Turns,
    ours: Contender,
    other: Contender,
    rows: Sequence[tuple[str, int]],
    measure: Callable[[Turn], float] = cpu,
) -> float | None:
    """Return the mean ratio of these rows with etcd as server; None if one is missing."""
    ratios = [
        turns.ratio(
            Cell(CLIENTS, ETCD, ours.name, operation, callers),
            Cell(CLIENTS, ETCD, other.name, operation, callers),
            measure,
        )
        for operation, callers in rows
    ]
    known = [ratio for ratio in ratios if ratio is not None]
    return geometric_mean(known) if known and len(known) == len(ratios) else None


def server_goals(turns: Turns, plan: Plan) -> Iterator[Goal]:
    """Yield the goals for our server's speed, under the light load."""
    for operation in plan.operations:
        mine = Cell(SERVERS, OURS, WIRE.name, operation, CROWD)
        theirs = Cell(SERVERS, ETCD, WIRE.name, operation, CROWD)
        ratio = turns.ratio(mine, theirs, rate)
        yield Goal(f"{operation}s a second : etcd's, {CROWD} callers", ratio, at_least=SERVER_LIMIT)
    mine = Cell(SERVERS, OURS, WIRE.name, "put", CROWD)
    echo = Cell(SERVERS, ECHO, WIRE.name, "echo", CROWD)
    ratio = turns.ratio(mine, echo, rate)
    yield Goal(f"puts a second : empty calls of {ECHO}, {CROWD} callers", ratio, at_least=1.0)
