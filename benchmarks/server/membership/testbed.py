"""A cluster under a steady write load, for adding members and injecting partitions."""

import asyncio
import threading
import time
from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, field
from itertools import pairwise
from pathlib import Path
from typing import Final

from etcd_pinwheel import AsyncClient, Client, EtcdError, Member
from etcd_pinwheel.benchmarks.loadgen.open_loop import OpenLoop
from etcd_pinwheel.benchmarks.loadgen.stats import Call
from etcd_pinwheel.server_stub.local import (
    AnyMember,
    LocalCluster,
    LocalMemberError,
    MemberStatus,
    ReservedPorts,
)

WRITE_EVERY_SECONDS: Final = 0.02
WRITE_TIMEOUT_SECONDS: Final = 1.0
POLL_SECONDS: Final = 0.05
MAX_RUN_SECONDS: Final = 600.0
"""An upper bound on the duration of a run."""
CHANGE_TIMEOUT_SECONDS: Final = 4.0
"""A membership change that takes longer counts as impossible."""


@dataclass(slots=True)
class Record:
    """The observations of one run. All times are in seconds since it began."""

    began: float = field(default_factory=time.monotonic)
    writes: list[Call] = field(default_factory=list)
    looks: list[tuple[float, bool]] = field(default_factory=list)
    """The time of each status poll, and whether a majority had a leader."""
    marks: list[tuple[float, str]] = field(default_factory=list)
    """The time and label of each step."""
    elections: int = 0
    newcomer_bytes: int = 0
    refused: str = ""
    """The error message, if the cluster rejected the new member."""
    reverted: str = ""
    """The result of removing the new member: "yes", or "no" with the reason."""

    @property
    def now(self) -> float:
        return time.monotonic() - self.began

    def add_poll(self, statuses: Iterable[MemberStatus], voters: int) -> None:
        """Record whether a majority of the voters follows one leader."""
        following = Counter(
            (status.leader_id, status.term)
            for status in statuses
            if status.leader_id and not status.is_learner
        )
        largest = max(following.values(), default=0)
        self.looks.append((self.now, largest > voters // 2))

    def mark(self, what: str) -> None:
        self.marks.append((self.now, what))

    @property
    def seconds_without_leader(self) -> float:
        """The total time without a leader, at the resolution of the status polls."""
        return sum(after - before for (before, led), (after, _) in pairwise(self.looks) if not led)

    @property
    def seconds_without_write(self) -> float:
        """The longest time without a successful write, including at the end of the run."""
        ended = sorted(write.ended for write in self.writes if not write.error)
        last = max((write.due for write in self.writes), default=0.0)
        return max((after - before for before, after in pairwise([0.0, *ended, last])), default=0.0)

    @property
    def failed_writes(self) -> int:
        return sum(bool(write.error) for write in self.writes)

    @property
    def slowest_ms(self) -> float:
        """The latency of the slowest successful write."""
        return max((w.ended - w.due for w in self.writes if not w.error), default=0.0) * 1e3


class Testbed:
    """The cluster of one scenario, and the member that is added to it."""

    def __init__(
        self, cluster: LocalCluster, record: Record, *, as_learner: bool, newcomer: Path | None
    ) -> None:
        """Wrap a cluster. ``newcomer`` is the new member's binary, or None for the bundled one."""
        self._binary = newcomer
        self.cluster = cluster
        self.record = record
        self.as_learner = as_learner
        self.voters = len(cluster)
        """The number of voters, including any that have not started."""
        self.newcomer: Member | None = None
        self.newcomer_process: AnyMember | None = None
        self._unused = ReservedPorts(1)

    @property
    def leader(self) -> AnyMember:
        return self.cluster.wait_for_leader()

    @property
    def followers(self) -> list[AnyMember]:
        leader = self.leader
        return [each for each in self.cluster if each not in (leader, self.newcomer_process)]

    def add_without_starting(self, peer_url: str | None = None) -> bool:
        """Add a member without starting it, and return whether the cluster accepted it.

        The default peer URL has a port on which no member will ever listen.
        """
        url = peer_url or f"http://127.0.0.1:{self._unused.numbers[0]}"
        with Client([self.leader.endpoint], timeout=CHANGE_TIMEOUT_SECONDS) as client:
            try:
                add = client.members.add_learner if self.as_learner else client.members.add
                self.newcomer = add(url)
            except EtcdError as error:
                self.record.refused = _reason(error)
                return False
        self._added()
        return True

    def _added(self) -> None:
        self.record.mark("added")
        self.voters += not self.as_learner

    def add_and_start(self, *, start: bool = True) -> bool:
        """Add a member and start it; return whether the cluster accepted it."""
        add = self.cluster.add_learner if self.as_learner else self.cluster.add_member
        try:
            self.newcomer_process = add(
                start=False, timeout_seconds=CHANGE_TIMEOUT_SECONDS, binary=self._binary
            )
        except LocalMemberError as error:
            self.record.refused = _reason(error)
            return False
        self._added()
        if start:
            self.start_newcomer()
        return True

    def start_newcomer(self) -> None:
        """Start the new member without waiting until it is ready."""
        assert self.newcomer_process is not None
        self.newcomer_process.launch()
        self.record.mark("started")

    def try_to_remove(self) -> None:
        """Try to remove the new member, through each of the other members until one succeeds."""
        self.record.mark("remove")
        reasons = []
        for endpoint in self._voters():
            with Client([endpoint], timeout=CHANGE_TIMEOUT_SECONDS) as client:
                try:
                    client.members.remove(self._newcomer_id(client))
                except EtcdError as error:
                    reasons.append(_reason(error))
                else:
                    self.record.reverted = "yes"
                    return
        self.record.reverted = f"no: {reasons[0]}" if reasons else "no"

    def _voters(self) -> list[str]:
        return [
            each.endpoint
            for each in self.cluster
            if each is not self.newcomer_process and each.is_alive
        ]

    def _newcomer_id(self, client: Client) -> int:
        if self.newcomer is not None:
            return self.newcomer.id
        assert self.newcomer_process is not None
        url = self.newcomer_process.peer_url
        members = client.members.list(serializable=True)
        return next(each.id for each in members if url in each.peer_urls)


def _reason(error: Exception) -> str:
    text = getattr(error, "text", "") or str(error)
    return text.removeprefix("etcdserver: ").splitlines()[0]


@contextmanager
def testbed(
    size: int, flags: Sequence[str], *, as_learner: bool, binary: Path | None, newcomer: Path | None
) -> Iterator[Testbed]:
    """Run a cluster under load. The record is complete once the block exits."""
    with LocalCluster(
        *flags, size=size, partitions=True, processes=binary is None, binary=binary
    ) as cluster:
        cluster.wait_for_leader()
        record = Record()
        first_term = _term(cluster)
        done = threading.Event()
        bed = Testbed(cluster, record, as_learner=as_learner, newcomer=newcomer)
        threads = [
            threading.Thread(target=_write, args=(cluster.endpoints, record, done)),
            threading.Thread(target=_poll, args=(bed, done)),
        ]
        for thread in threads:
            thread.start()
        try:
            yield bed
        finally:
            done.set()
            for thread in threads:
                thread.join()
        record.elections = max(0, _term(cluster) - first_term)
        if bed.newcomer_process is not None:
            record.newcomer_bytes = sum(
                cluster.bytes_sent(each, bed.newcomer_process)
                for each in cluster
                if each is not bed.newcomer_process
            )


def _term(cluster: LocalCluster) -> int:
    return max((status.term for status in cluster.statuses().values()), default=0)


def _poll(bed: Testbed, done: threading.Event) -> None:
    while not done.wait(POLL_SECONDS):
        statuses = bed.cluster.statuses(timeout_seconds=0.3)
        bed.record.add_poll(statuses.values(), bed.voters)


def _write(endpoints: list[str], record: Record, done: threading.Event) -> None:
    asyncio.run(_write_steadily(endpoints, record, done))


async def _write_steadily(endpoints: list[str], record: Record, done: threading.Event) -> None:
    async with AsyncClient(endpoints, timeout=WRITE_TIMEOUT_SECONDS) as etcd:

        async def put(number: int) -> str:
            await etcd.put(f"benchmark/membership/{number % 100}", b"v" * 64)
            return ""

        writes = OpenLoop(
            put, every_seconds=WRITE_EVERY_SECONDS, first_seconds=record.now, failures=EtcdError
        )
        record.writes = writes.calls
        stopped = asyncio.Event()
        running = asyncio.create_task(writes.run(record.began, MAX_RUN_SECONDS, stopped))
        await asyncio.to_thread(done.wait)
        stopped.set()
        await running
