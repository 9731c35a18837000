"""Result tables of the throughput benchmark: one row per client, one column per workload."""

from collections.abc import Iterator

from benchmarks.client.throughput.contenders import GO, Contender
from benchmarks.client.throughput.run import CLIENTS, MAX_CALLERS, SERVERS, Plan
from benchmarks.client.throughput.servers import BUNDLED, ECHO, ETCD
from benchmarks.client.throughput.turn import Cell, Quantity, Turn, Turns
from benchmarks.support.report import counted, number
from etcd_pinwheel.benchmarks.reporting.tables import Table

ECHO_NOTE = " The grpc.aio server does no work and shows the limit of a server built on grpcio."


def cpu(turn: Turn) -> float:
    return turn.cpu_us


def rate(turn: Turn) -> float:
    return turn.calls_per_second


def server_cpu(turn: Turn) -> float:
    return turn.server_cpu_us


def load_share(turn: Turn) -> float:
    return turn.cpu_seconds / turn.seconds


def cells(server: str, client: Contender, plan: Plan) -> list[Cell]:
    """Return a client's cell for each workload, in column order."""
    return [Cell(CLIENTS, server, client.name, *workload) for workload in plan.rows]


def cpu_ratios(
    turns: Turns, server: str, client: Contender, other: Contender, plan: Plan
) -> list[float | None]:
    """Return the CPU time of ``client`` as a multiple of that of ``other``, for each workload."""
    pairs = zip(cells(server, client, plan), cells(server, other, plan), strict=True)
    return [turns.ratio(cell, baseline, cpu) for cell, baseline in pairs]


def client_tables(turns: Turns, server: str, plan: Plan) -> list[Table]:
    """Tabulate relative CPU time, absolute CPU time and throughput against one server."""
    workloads = [f"{operation}, {counted(callers, 'caller')}" for operation, callers in plan.rows]
    against = "etcd" if server == ETCD else "the bundled server"

    def medians(quantity: Quantity) -> list[list[str]]:
        return [
            [
                label,
                *(
                    number(turns.median(cell, quantity), ",.0f")
                    for cell in cells(server, client, plan)
                ),
            ]
            for label, client in _clients(plan)
        ]

    ratios = [
        [
            f"{runtime.default.title.partition(',')[0]} vs. {other.title}",
            *(
                number(ratio, ".2f")
                for ratio in cpu_ratios(turns, server, runtime.default, other, plan)
            ),
        ]
        for runtime in plan.runtimes
        for other in (*runtime.others, runtime.bare, runtime.pinwheel, GO)
        if other != runtime.default and (other != GO or plan.has_go)
    ]
    return [
        Table(
            f"Relative CPU time per request, against {against}",
            ("Comparison", *workloads),
            ratios,
            f"Below 1.00, this client uses less. Medians of {counted(plan.rounds, 'round')}.",
        ),
        Table(
            f"CPU time per request (µs), against {against}", ("Client", *workloads), medians(cpu)
        ),
        Table(f"Requests per second, against {against}", ("Client", *workloads), medians(rate)),
    ]


def _clients(plan: Plan) -> Iterator[tuple[str, Contender]]:
    for runtime in plan.runtimes:
        for client in (runtime.pinwheel, *runtime.variants, *runtime.others, runtime.bare):
            yield f"{runtime.name}: {client.title}", client
    if plan.has_go:
        yield f"goroutines: {GO.title}", GO


def servers_table(turns: Turns, plan: Plan, load: Contender) -> Table:
    """Tabulate single-member throughput under one load generator."""
    rows = []
    for server, operation in (
        *((server, operation) for operation in plan.operations for server in (ETCD, BUNDLED)),
        (ECHO, "echo"),
    ):
        cell = Cell(SERVERS, server, load.name, operation, MAX_CALLERS)
        ratio = turns.ratio(cell, Cell(SERVERS, ETCD, load.name, operation, MAX_CALLERS), rate)
        rows.append(
            [
                {BUNDLED: "Bundled", ECHO: "grpc.aio server"}.get(server, server),
                "empty RPC" if server == ECHO else operation,
                number(turns.median(cell, rate), ",.0f"),
                number(ratio, ".0%") if server == BUNDLED else "",
                number(turns.median(cell, server_cpu), ".0f"),
                number(turns.median(cell, load_share), ".2f"),
            ]
        )
    header = (
        "Server",
        "Request",
        "Throughput (req/s)",
        "vs. etcd",
        "Server CPU (µs/request)",
        "Load generator (cores)",
    )
    note = f"Medians of {counted(plan.rounds, 'round')}.{ECHO_NOTE}"
    return Table(f"Single member, {MAX_CALLERS} callers, {load.title}", header, rows, note)
