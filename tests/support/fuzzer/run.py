"""One run of the fuzzer: its options, its main loop and its report."""

import logging
import math
import time
from collections import Counter, deque
from collections.abc import Callable
from dataclasses import dataclass

from benchmarks.support import real_etcd
from etcd_pinwheel.protos import rpcs

from .cluster import ETCDS, Cluster, Failure, Outcome
from .comparison import compare, compare_stores
from .exclusions import Exclusions, may_recreate_a_key
from .generator import Generator
from .messages import Request, request
from .values import Values

log = logging.getLogger(__name__)

ROUND_SIZE = 250
_SLOW_SECONDS = 3
_ROUNDS_PER_LEASE_COMPARISON = 8
"""Comparing lease details moves the leadership, which extends every lease. Some must expire."""
_ROUNDS_PER_OUTAGE = 12
_LONG_OUTAGE_ROUNDS = 16
"""etcd 3.5 always keeps 5,000 entries, so it sends a snapshot only after a longer outage."""


@dataclass(frozen=True)
class Options:
    """Everything that determines the requests of a run."""

    etcd: str
    seed: int
    requests: int
    bundled: int = 1
    without: tuple[str, ...] = ()
    compare_from: int | None = None

    @property
    def command(self) -> str:
        words = [f"--etcd {self.etcd} --seed {self.seed} --requests {self.requests}"]
        if self.bundled != 1:
            words.append(f"--bundled {self.bundled}")
        if self.without:
            words.append(f"--without {' '.join(self.without)}")
        return f"python -m tests.support.fuzzer {' '.join(words)}"


class Run:
    """One seed's requests against a new cluster, with a comparison after each round."""

    def __init__(self, options: Options) -> None:
        self.options = options
        self.sent = 0
        self.succeeded: Counter[str] = Counter()
        self.failed: Counter[str] = Counter()
        self.errors: Counter[str] = Counter()
        self.events: Counter[str] = Counter()
        self._compared_at = 0
        self._was_full = False
        """Whether a request of this round has failed for lack of space."""
        self._exclusions = Exclusions(options.etcd)
        self._history: deque[tuple[int, str, Request, Outcome]] = deque(maxlen=2 * ROUND_SIZE)
        self._in_flight: list[tuple[int, Request, Callable[[], Outcome]]] = []

    def execute(self) -> None:
        """Run to the end. Raises ``Failure`` with a report."""
        options = self.options
        release = real_etcd.release(options.etcd)
        with Cluster(release, options.bundled, jwt=options.seed % 2 == 0) as cluster:
            try:
                self._run_rounds(cluster)
            except Failure as failure:
                raise Failure(self._report(failure)) from None

    def summary(self) -> str:
        """Return the outcomes by request type, the most common errors, and other events."""
        lines = [f"{'request':<28}{'succeeded':>10}{'failed':>8}"]
        names = sorted(self.succeeded | self.failed)
        lines += [f"{name:<28}{self.succeeded[name]:>10}{self.failed[name]:>8}" for name in names]
        lines.append(f"{'total':<28}{self.succeeded.total():>10}{self.failed.total():>8}")
        lines += ["", *(f"{count:>7} {text}" for text, count in self.errors.most_common(20))]
        lines += ["", *(f"{count:>7} {text}" for text, count in sorted(self.events.items()))]
        return "\n".join(lines)

    def _run_rounds(self, cluster: Cluster) -> None:
        values = Values(self.options.seed, self.options.without)
        generator = Generator(values, cluster.view)
        number = restart_at = 0
        while self.sent < self.options.requests:
            number += 1
            if cluster.down is None:
                if number % _ROUNDS_PER_OUTAGE == 2 and values.chance(1, "outages"):
                    is_long = self.options.etcd == "3.5" and values.chance(0.3) and number > 2
                    restart_at = number + (_LONG_OUTAGE_ROUNDS if is_long else 0)
                    member = values.randrange(ETCDS, len(cluster.members))
                    cluster.stop(member, kill=values.chance(0.5))
                elif values.chance(0.3):
                    cluster.make_leader(values.choice(cluster.up))
            for each in generator.round(ROUND_SIZE):
                self._send(cluster, each)
            self._collect(cluster)
            is_last = self.sent >= self.options.requests
            if cluster.down is not None and (number == restart_at or is_last):
                self._restart(cluster)
            self._compare(cluster, is_last or number % _ROUNDS_PER_LEASE_COMPARISON == 0)
            self._clear_alarms(cluster)
            self._exclusions.may_be_downgraded = cluster.is_downgraded()
            log.info("the members agree after %d requests", self.sent)

    def _send(self, cluster: Cluster, sent: Request) -> None:
        runs_alone = self._exclusions.must_run_alone(sent)
        if runs_alone:
            self._collect(cluster)
            sent.is_concurrent = False
        if self._exclusions.is_unsafe_through_any_member(sent):
            self.events["not sent: a second alarm"] += 1
            return
        if sent.member == cluster.down:
            sent.member = 0
        if sent.member < ETCDS and (rule := self._exclusions.rule_for(sent)):
            self.events[f"kept from etcd: {rule}"] += 1
            sent.member = cluster.up[-1]
            if sent.member < ETCDS:
                return
        if runs_alone:
            cluster.require(request(rpcs.AUTH_AUTH_STATUS, sent.member))  # Catches the member up.
        self.sent += 1
        started = time.monotonic()
        self._in_flight.append((self.sent, sent, cluster.start(sent)))
        if (seconds := time.monotonic() - started) > _SLOW_SECONDS:
            log.info(
                "#%d took %.0f s on %s: %s", self.sent, seconds, cluster.label(sent.member), sent
            )
        if not sent.is_concurrent:
            self._collect(cluster)
            self._compare_after(cluster, sent, self._history[-1][-1])

    def _compare_after(self, cluster: Cluster, sent: Request, outcome: Outcome) -> None:
        """Compare the members at once if a later request could hide a difference."""
        is_full = "space exceeded" in outcome.error and not self._was_full
        self._was_full |= is_full
        if is_full or self.sent >= (self.options.compare_from or math.inf):
            self._compare(cluster, with_lease_details=False)
        elif may_recreate_a_key(sent) and not outcome.error:
            compare_stores(cluster)  # etcd's hash has a special case at exactly this revision.

    def _collect(self, cluster: Cluster) -> None:
        for number, sent, wait in self._in_flight:
            outcome = wait()
            self._exclusions.record(sent, outcome, cluster.view.revision)
            (self.failed if outcome.error else self.succeeded)[sent.kind] += 1
            if outcome.error:
                self.errors[outcome.error[:90]] += 1
            self._history.append((number, cluster.label(sent.member), sent, outcome))
        self._in_flight.clear()
        cluster.check_alive()

    def _restart(self, cluster: Cluster) -> None:
        assert cluster.down is not None
        member = cluster.members[cluster.down]
        cluster.restart()
        self.events["restarts"] += 1
        self.events["restarts with a snapshot"] += "installed" in member.output

    def _compare(self, cluster: Cluster, with_lease_details: bool) -> None:
        compare(cluster, with_lease_details=with_lease_details)
        self.events["comparisons"] += 1
        self._compared_at = self.sent

    def _clear_alarms(self, cluster: Cluster) -> None:
        for alarm in cluster.require(request(rpcs.MAINTENANCE_ALARM)).alarms:
            self.events["alarms left at the end of a round"] += 1
            fields = {"action": 2, "memberID": alarm.memberID, "alarm": alarm.alarm}
            cluster.require(request(rpcs.MAINTENANCE_ALARM, **fields))
        self._exclusions.alarms.clear()
        self._was_full = False

    def _report(self, failure: Failure) -> str:
        first = min(self._compared_at + 1, self.sent - 10)
        requests = [
            f"#{number} to {member}: {sent} -> {str(outcome)[:200]}"
            for number, member, sent, outcome in self._history
            if number >= first
        ]
        return "\n".join(
            (
                "The last requests:",
                *requests,
                f"\nSeed {self.options.seed} failed after {self.sent} requests: {failure}",
                f"\nTo reproduce it: {self.options.command}",
                f"To find the request, add: --compare-from {self._compared_at + 1}",
                "Lease expiry and concurrent requests depend on timing, so runs can differ.",
            )
        )
