"""A worker's adaptation to the other workers of its queue (sans-I/O).

Idle workers do not register, because a worker that takes with a short timeout would then write all
the time. Each client learns from the races that it wins and loses instead. For the first race, it
counts the other clients' arrivals: a client writes and deletes one key when it first waits.

With a backlog, a bid lists about twice as many jobs as other workers took during the last one.

A new job wakes every idle worker. Each draws a random rank among the estimated number of idle
workers, waits for a time that is logarithmic in that rank, and stands down if it sees a claim. So
the number of workers that have started grows fourfold with each step, and only a few start before
the first claim is visible, even if the estimate is much too high. No worker waits for a particular
other one. See Nonnenmacher and Biersack, "Scalable Feedback for Large Groups" (1999).
"""

import math
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from random import Random
from typing import Final

from .job_bid import MAX_WIDTH
from .job_overdue import Overdue

MAX_QUEUES: Final = 1024
"""The number of queues for which a client remembers what it has learned."""
MAX_CROWD: Final = 1024.0
"""The highest estimate of the number of idle clients, which limits a wait to five steps."""
STEP_LATENCIES: Final = 1.5
"""The length of a step, which allows for claims that are slower than the last."""
MAX_LATENCY_SECONDS: Final = 0.25
"""Keeps a claim that waited out an outage from delaying later ones."""
MAX_BACKOFF_ROUNDS: Final = 16
"""The longest backoff after lost races, in multiples of the latency."""


@dataclass(slots=True)
class Turn:
    """An idle worker's place in the race for some jobs."""

    keys: set[bytes]
    """The jobs that were ready when the race began."""
    started: float
    crowd: float
    rank: float
    """The expected number of workers that come first."""
    wins: int
    """The client's wins so far. Losing to a worker of the same client says nothing of others."""


class Contention:
    """A client's estimates for one queue. They affect only speed, so threads need no lock."""

    def __init__(self, random: Random) -> None:
        self._random = random
        self.width = 1
        """The number of jobs to list in the next bid."""
        self.max_width = MAX_WIDTH
        """The number of jobs in the widest bid that the server accepts."""
        self._searches: dict[tuple[int, int], object] = {}
        """The searches in progress, by their lease and their slot on that lease."""
        self._bidders: list[int] = []
        """The bidder of each slot. It is random, because other clients may use the same lease."""
        self._crowd = 0.0
        """The number of clients with idle workers, each assumed to have as many as this one."""
        self._arrival_revision = 0
        self.has_arrived = False
        """Whether this client has written the queue's arrival key."""
        self.overdue = Overdue()
        """The due jobs that were waiting for their turn. They would void a bid that checks."""
        self._wins = 0
        self._latency_seconds = MAX_LATENCY_SECONDS
        """The time until other workers see a claim."""
        self._race_seconds = 0.0
        """The longest of the recent races, which corrects a latency from a slower time."""

    def note_latency(self, seconds: float) -> None:
        """Record the time that it took to read the queue and write."""
        self._latency_seconds, self._race_seconds = min(seconds, MAX_LATENCY_SECONDS), 0.0

    # With a backlog

    @contextmanager
    def bidder(self, lease_id: int) -> Iterator[int]:
        """Lend a :attr:`.Bid.bidder`. A lease gets only as many as it has concurrent searches."""
        search, slot = object(), 0
        while self._searches.setdefault((lease_id, slot), search) is not search:
            slot += 1
        try:
            while len(self._bidders) <= slot:
                self._bidders.append(self._random.getrandbits(32))
            yield self._bidders[slot]
        finally:
            del self._searches[lease_id, slot]

    def note_bid(self, width: int, passed: int) -> None:
        """Record a bid for ``width`` jobs, of which other workers got the first ``passed``."""
        wanted = 4 * width if passed == width else 2 * passed + 1
        self.width = min(max(wanted, self.width * 7 // 8), self.max_width)

    def backoff_seconds(self, losses: int) -> float:
        """Return the delay after a run of lost races that a wider request cannot prevent."""
        rounds = min(2 ** min(losses, MAX_BACKOFF_ROUNDS), MAX_BACKOFF_ROUNDS)
        return self._random.uniform(0, rounds * self._latency_seconds)

    # While idle

    def note_arrivals(self, count: int, revision: int) -> None:
        """Count other clients that arrived by a revision. Each idle worker may report the same.

        The estimate is the square of the count, because a client misses most earlier arrivals.
        """
        if revision > self._arrival_revision:
            self._arrival_revision = revision
            self._crowd = min((math.sqrt(self._crowd) + count) ** 2, MAX_CROWD)

    def draw(self, keys: set[bytes], now: float) -> Turn:
        """Enter the race for jobs that have become ready."""
        crowd, searches = max(self._crowd, 1.0), len(self._searches)
        return Turn(keys, now, crowd, self._random.random() * crowd * searches, self._wins)

    def starts_at(self, turn: Turn, jobs: int) -> float:
        """Return the time of a worker's turn while this many jobs are ready."""
        steps = math.log(max(turn.rank / jobs, 1.0), 4)
        latency = min(self._latency_seconds, self._race_seconds or math.inf)
        return turn.started + steps * STEP_LATENCIES * latency

    def note_turn(self, turn: Turn, *, is_won: bool) -> None:
        """Record the result of a turn. In a win, none of the ``turn.rank`` others came first."""
        if is_won:
            self._wins += 1
            self._crowd = max(turn.crowd / max(turn.rank, 1.0) / 4, 1.0)
        elif self._wins == turn.wins:
            self._crowd = min(2 * turn.crowd, MAX_CROWD)

    def note_standing_down(self, seconds: float) -> None:
        """Record that other workers claimed the jobs of a race within this time."""
        self._race_seconds = max(seconds, self._race_seconds * 7 / 8)


class Contentions:
    """A client's estimates for all of its queues."""

    def __init__(self, random: Random) -> None:
        self._random = random
        self._by_prefix: dict[bytes, Contention] = {}

    def of(self, prefix: bytes) -> Contention:
        """Return the estimates for the queue with this full prefix."""
        if prefix not in self._by_prefix and len(self._by_prefix) >= MAX_QUEUES:
            self._by_prefix.clear()  # they are cheap to learn again
        return self._by_prefix.setdefault(prefix, Contention(self._random))
