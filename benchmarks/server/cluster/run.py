"""The benchmark plan, and the runner that alternates between the two clusters."""

from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import ExitStack
from dataclasses import dataclass

from benchmarks.client.throughput.contenders import WIRE, WorkerFailed, working
from benchmarks.client.throughput.wire import SERIALIZABLE_GET
from benchmarks.client.throughput.worker import KEYS
from benchmarks.server.cluster.fanout import fanout_latency_ms
from benchmarks.server.cluster.samples import Sample
from benchmarks.server.cluster.sides import BUNDLED, ETCD, Side
from benchmarks.support.report import counted

LEADER, FOLLOWER = "the leader", "a follower"
MAX_CALLERS = 128
MEGABYTE = 1 << 20


@dataclass(frozen=True, slots=True)
class Load:
    """A workload: one operation, sent to one member by a number of concurrent callers."""

    operation: str
    callers: int
    at: str

    @property
    def label(self) -> str:
        """The name in tables and charts."""
        role = "leader" if self.at == LEADER else "follower"
        return f"{self.operation}, {counted(self.callers, 'caller')}, {role}"

    @property
    def row(self) -> str:
        """The key of its samples."""
        some = "1 caller" if self.callers == 1 else f"{self.callers} callers"
        return f"{self.operation}, {some}, {self.at}"


@dataclass(frozen=True, slots=True)
class Plan:
    """The workloads, and how long and how often each runs."""

    rounds: int
    seconds: float
    """Duration of one measurement."""
    fanout_puts: int
    watchers: Sequence[int] = (1, 100, 1000)
    callers: Sequence[int] = (1, 32, MAX_CALLERS)
    sizes: Sequence[int] = (1_000, 10_000, 100_000)
    """Store sizes to measure, in keys."""

    @property
    def loads(self) -> list[Load]:
        puts = [Load("put", callers, LEADER) for callers in self.callers]
        gets = [
            Load(operation, callers, at)
            for operation in ("get", SERIALIZABLE_GET)
            for at in (LEADER, FOLLOWER)
            for callers in (1, MAX_CALLERS)
        ]
        return [*puts, Load("put", MAX_CALLERS, FOLLOWER), *gets]

    @property
    def steps(self) -> int:
        """The number of samples per cluster."""
        growth = len(self.sizes) * (len(GROWTH) + 1)
        return self.rounds * (len(self.loads) + len(self.watchers) + growth)


GROWTH = (
    Load("put", MAX_CALLERS, LEADER),
    Load("get", MAX_CALLERS, LEADER),
    Load(SERIALIZABLE_GET, MAX_CALLERS, FOLLOWER),
)
GROWTH_WATCHERS = 100


def fanout_row(watchers: int) -> str:
    return f"{watchers} watcher{'s' if watchers > 1 else ''}"


def growth_row(size: int, row: str) -> str:
    return f"{size:,} keys: {row}"


class Bench:
    """The two clusters, with a load generator for each member."""

    def __init__(self, plan: Plan, sides: Mapping[str, Side], stack: ExitStack) -> None:
        self._plan = plan
        self._sides = sides
        self._stack = stack
        self._workers = {
            (side.name, member.endpoint): stack.enter_context(working(WIRE, member.endpoint))
            for side in sides.values()
            for member in side.members
        }

    def run(self, done: Callable[[], None]) -> Iterator[Sample]:
        """Take every sample; ``done`` is called after each."""
        for side in self._sides.values():
            self._turn(side, Load("put", len(KEYS), LEADER), 0.0)  # so that gets find their keys
        for number in range(self._plan.rounds):
            for load in self._plan.loads:
                yield from self._both(number, load.row, self._load_measurement(load), done)
            for watchers in self._plan.watchers:
                measured = self._fanout_measurement(watchers)
                yield from self._both(number, fanout_row(watchers), measured, done)
        filled = 0
        for size in self._plan.sizes:
            for side in self._sides.values():
                side.fill(filled, size)
            filled = size
            for number in range(self._plan.rounds):
                for load in GROWTH:
                    row = growth_row(size, load.row)
                    yield from self._both(number, row, self._load_measurement(load), done)
                row = growth_row(size, fanout_row(GROWTH_WATCHERS))
                yield from self._both(number, row, self._fanout_measurement(GROWTH_WATCHERS), done)

    def _both(
        self,
        number: int,
        row: str,
        measure: Callable[[Side], Mapping[str, float]],
        done: Callable[[], None],
    ) -> Iterator[Sample]:
        for name in (ETCD, BUNDLED) if number % 2 else (BUNDLED, ETCD):
            try:
                yield Sample(name, row, number, measure(self._sides[name]))
            except (WorkerFailed, OSError, AssertionError, TimeoutError) as error:
                yield Sample(name, row, number, {}, str(error) or repr(error))
            done()

    def _load_measurement(self, load: Load) -> Callable[[Side], Mapping[str, float]]:
        def measure(side: Side) -> Mapping[str, float]:
            side.find_leader()
            self._turn(side, load, self._plan.seconds / 4)
            before = side.cpu_seconds()
            tally = self._turn(side, load, self._plan.seconds)
            used = [after - was for after, was in zip(side.cpu_seconds(), before, strict=True)]
            calls, resident = tally["calls"], side.resident_bytes()
            return {
                "rate": calls / tally["seconds"],
                "p50_ms": tally["p50_ms"],
                "p99_ms": tally["p99_ms"],
                "leader_us": used[0] / calls * 1e6,
                "follower_us": sum(used[1:]) / len(used[1:]) / calls * 1e6,
                "leader_mb": resident[0] / MEGABYTE,
                "follower_mb": sum(resident[1:]) / len(resident[1:]) / MEGABYTE,
            }

        return measure

    def _fanout_measurement(self, watchers: int) -> Callable[[Side], Mapping[str, float]]:
        def measure(side: Side) -> Mapping[str, float]:
            side.find_leader()
            leader, follower = side.leader.endpoint, side.followers[0].endpoint
            took_ms = fanout_latency_ms(leader, follower, watchers, self._plan.fanout_puts)
            return {"all_ms": took_ms}

        return measure

    def _turn(self, side: Side, load: Load, seconds: float) -> dict[str, float]:
        member = side.leader if load.at == LEADER else side.followers[0]
        tally = self._workers[side.name, member.endpoint].turn(
            load.operation, load.callers, seconds
        )
        if tally["failed"]:
            raise WorkerFailed(f"{load.row} on {side.name}: {tally['error']}")
        return tally
