"""The plan of a run, and the runner that takes its measurements."""

import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import ExitStack
from dataclasses import dataclass, field
from itertools import product

from benchmarks.client.throughput import servers
from benchmarks.client.throughput.contenders import (
    BARE_AIO,
    GO,
    TASKS,
    THREADS,
    WIRE,
    Contender,
    Runtime,
    Worker,
    WorkerFailed,
    working,
)
from benchmarks.client.throughput.servers import ECHO, Server
from benchmarks.client.throughput.turn import Cell, Turn, rotated
from benchmarks.client.throughput.worker import KEYS
from benchmarks.support.third_party_clients import PeerUnavailable
from etcd_pinwheel.server_stub.local import LocalMemberError

CLIENTS, SERVERS = "clients", "servers"
"""The two comparisons: clients on the same server, and servers under the same load."""
MAX_CALLERS = 128
"""The number of callers for the comparison of servers."""


@dataclass(frozen=True, slots=True)
class Plan:
    """The workloads, and how long and how often each runs. A round measures every cell once."""

    rounds: int
    seconds: float
    """The duration of one measurement."""
    warm_up_seconds: float
    callers: Sequence[int] = (1, 32, MAX_CALLERS)
    operations: Sequence[str] = ("put", "get")
    servers: Sequence[str] = (servers.ETCD, servers.BUNDLED)
    runtimes: Sequence[Runtime] = (THREADS, TASKS)
    has_go: bool = True

    @property
    def rows(self) -> Sequence[tuple[str, int]]:
        """Operation and number of callers, in the order of a table."""
        return list(product(self.operations, self.callers))

    @property
    def contenders(self) -> Sequence[Contender]:
        in_python = [contender for runtime in self.runtimes for contender in runtime.contenders]
        return [*in_python, GO] if self.has_go else in_python

    def cells(self, number: int) -> Iterator[Cell]:
        """Yield a round's turns in order; each round starts with another client."""
        for (operation, callers), server in product(self.rows, self.servers):
            for contender in rotated(self.contenders, number):
                yield Cell(CLIENTS, server, contender.name, operation, callers)
        for operation in (*self.operations, "echo"):
            yield from self.server_cells(operation)

    def server_cells(self, operation: str) -> Iterator[Cell]:
        """Yield the turns that compare servers under the same load, back to back."""
        for load in (WIRE, BARE_AIO):
            for server in (ECHO,) if operation == "echo" else self.servers:
                yield Cell(SERVERS, server, load.name, operation, MAX_CALLERS)

    @property
    def turns(self) -> int:
        return self.rounds * sum(1 for _ in self.cells(0))


@dataclass(slots=True)
class Bench:
    """The servers and workers of a run."""

    servers: dict[str, Server] = field(default_factory=dict)
    workers: dict[tuple[str, str], Worker] = field(default_factory=dict)
    skipped: dict[str, str] = field(default_factory=dict)
    """The skipped clients and servers, with the reasons."""

    def start(self, plan: Plan, stack: ExitStack) -> None:
        """Start all servers and workers on ``stack``. Any that fail to start are skipped."""
        for name in (*plan.servers, ECHO):
            try:
                server = stack.enter_context(servers.START[name]())
            except (OSError, ValueError, LocalMemberError) as error:
                self.skipped[name] = str(error).strip() or repr(error)
                continue
            self.servers[name] = server
            clients = (BARE_AIO,) if server.name == ECHO else plan.contenders
            for contender in (*clients, WIRE):
                self._start_worker(contender, server, stack)
            if server.name != ECHO:
                # Put every key once, so that gets find them.
                self.workers[server.name, WIRE.name].turn("put", len(KEYS), 0.0)

    def _start_worker(self, contender: Contender, server: Server, stack: ExitStack) -> None:
        try:
            worker = stack.enter_context(working(contender, server.target))
        except (PeerUnavailable, WorkerFailed) as error:
            self.skipped[f"{contender.name} on {server.name}"] = str(error)
        else:
            self.workers[server.name, contender.name] = worker

    def run(self, plan: Plan, done: Callable[[], None]) -> Iterator[Turn]:
        """Run every turn of the plan, calling ``done`` after each, even if it was skipped."""
        for number in range(plan.rounds):
            for cell in plan.cells(number):
                if turn := self._turn(cell, number, plan):
                    yield turn
                done()

    def _turn(self, cell: Cell, number: int, plan: Plan) -> Turn | None:
        worker = self.workers.get((cell.server, cell.contender))
        if worker is None:
            return None
        server = self.servers[cell.server]
        try:
            worker.turn(cell.operation, cell.callers, plan.warm_up_seconds)
            server_began, machine_began = server.cpu_seconds(), servers.machine_cpu_seconds()
            began = time.monotonic()
            tally = worker.turn(cell.operation, cell.callers, plan.seconds)
            seconds = time.monotonic() - began
            machine_cpu = servers.machine_cpu_seconds() - machine_began
            server_cpu = server.cpu_seconds() - server_began
        except WorkerFailed as error:
            self.skipped[f"{cell.contender} on {cell.server}"] = str(error)
            del self.workers[cell.server, cell.contender]
            return None
        return Turn(
            cell=cell,
            round=number,
            calls=tally["calls"],
            failed=tally["failed"],
            seconds=tally["seconds"],
            cpu_seconds=tally["cpu_seconds"],
            server_cpu_seconds=server_cpu,
            others_cores=max(0.0, machine_cpu - server_cpu - tally["cpu_seconds"]) / seconds,
            error=tally["error"],
        )

    @property
    def releases(self) -> Mapping[str, Mapping[str, str]]:
        """The library versions that each client uses."""
        return {name: worker.releases for (_, name), worker in self.workers.items()}
