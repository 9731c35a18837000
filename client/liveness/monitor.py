"""The one owner of the decision whether a member still works.

Rule 1: suspicion. A connection is *suspect* once a small request is late or fails there, or a
stream or a large request reports silence. It gets no new requests while another one is trusted.

Rule 2: evidence. Silence counts against a connection only once another one has responded to a later
request. The suspect is then *overtaken*. Unless it responds soon afterward, it is ejected and its
streams move. An election or an overload delays all members, and ejects none.

Rule 3: search. If something waits for a suspect that is not overtaken, the monitor checks one other
connection after another. A check is a linearizable read, and the budget has to allow it.

Rule 4: holding. A suspect that is not overtaken may mean that the leader is gone. A follower would
forward a write to that leader, and leave its outcome unknown. So writes wait, but only while a
check is in flight that can release them. On a slow cluster, silence alone holds none.

Rule 5: recovery. A request in flight is the check. An overtaken connection that owes no response
gets a real one, and it returns as soon as it responds.

Rule 6: routine. An unused connection gets a check every other round, which keeps it open. If it has
streams, it gets one every round, which finds a lagging member. A rare probe finds a corrupt one.
"""

from collections.abc import Sequence
from math import inf
from random import Random
from typing import Final, Protocol

from ...balancers.api import CheckMembers, Consistency, DoneInfo, Failure, Health, PickInfo
from .budget import Budget
from .connection import Connection, Liveness
from .limits import (
    LATE_SECONDS,
    LATENCY_MULTIPLE,
    OVERDUE_SECONDS,
    PATIENCE_SECONDS,
    PROMPT_SECONDS,
    STALL_SECONDS,
    TRIAL_SECONDS,
)
from .signal import Signal

JITTER: Final = 0.2
"""The fraction by which a routine interval is extended at random, which spreads a fleet's work."""
ROUNDS_PER_PROBE: Final = 6
_QUORUM: Final = Consistency.QUORUM


class Driver[C: Connection](Protocol):
    """The channel's part. Its methods are called with the lock held, and defer their I/O."""

    def usable(self) -> Sequence[C]:
        """Return the connections that the balancer can pick."""
        ...

    def watched(self) -> Sequence[C]:
        """Return those, and the spare connection."""
        ...

    def check(self, connection: C, *, is_probe: bool) -> None:
        """Start a check, and report it to :meth:`Monitor.checked`. A probe also reads Status."""
        ...

    def eject(self, connection: C) -> None:
        """Move the connection's streams and retry its calls."""
        ...


class Monitor[C: Connection]:
    """The liveness of one channel's connections. The channel's lock guards it."""

    def __init__(
        self,
        driver: Driver[C],
        settings: CheckMembers,
        signal: Signal,
        budget: Budget,
        random: Random,
    ) -> None:
        self._driver = driver
        self._settings = settings
        self._signal = signal
        self._budget = budget
        self._random = random
        self._passed_at = self._reached_at = -inf
        """When the latest request was sent that reached a quorum, and that got any response."""
        self._lost_at = -inf
        """When a connection last failed or was lost, whose member may have been the leader."""
        self.searching_since = self._search_at = inf
        self._has_free_check = False
        """Whether a lost connection, an unavailable member or a slow check has paid for one."""
        self.lease_deadline = inf
        """When a lease that waits for the search will be lost."""
        self.review_at = -inf
        """When :meth:`review` must run again before the following results are used."""
        self.avoided: tuple[str, ...] = ()
        """The endpoints that a request should use only as a last resort, worst last."""
        self.avoided_locally: tuple[str, ...] = ()
        """The same for serializable reads, which a learner can serve."""
        self.corrupt: tuple[str, ...] = ()
        self.is_in_doubt = False
        """Whether the leader may be gone."""
        self._is_alert = False
        """Whether any response may change a decision."""

    # Connections

    def connected(self, connection: C, round_trip: float, now: float, *, is_learner: bool) -> None:
        """Start watching a connection."""
        state = connection.liveness
        state.latency.add(round_trip, now)
        if round_trip > PROMPT_SECONDS:  # a new client may get no other sign of an overload
            self._signal.record(now - round_trip, now)
        state.round_at = now + self._routine_interval()
        if is_learner:
            self._record_finding(state, Health(serving=True, learner=True), now)
            state.check_at = now + PATIENCE_SECONDS
        self.review_at = -inf

    def lost(self, now: float) -> None:
        """Record the loss of a connection. A check costs far less than replacing it."""
        self._lost_at, self.review_at, self._has_free_check = now, -inf, True

    # Requests

    def sent(self, state: Liveness, request: PickInfo, now: float) -> None:
        """Record a small request. A large one may be slow on any member."""
        state.requests += 1
        if request.consistency is _QUORUM:
            state.needs_quorum = True
        if state.since == inf:
            state.since, state.suspect_at = now, now + state.limit

    def ended(self, state: Liveness, outcome: DoneInfo, now: float) -> bool:
        """Record the outcome of any request. Return whether :meth:`poll` has to run."""
        request, failure, seconds, _, lost_to_hedge = outcome
        state.requests -= request.is_small
        if (lost_to_hedge or failure is Failure.TIMED_OUT) and state.unfit and state.unfit.learner:
            state.unfit = None  # a silent learner is avoided like any other ejected member
        if failure is None:
            if not request.is_small:
                return False
            was_suspect = now >= state.suspect_at
            self._responded(state, now - seconds, now, has_quorum=request.consistency is _QUORUM)
            if not (was_suspect or self._is_alert):
                return False
        elif failure in (Failure.NOT_SENT, Failure.BROKEN, Failure.UNAVAILABLE):
            self.failed(state, failure, now)
        elif lost_to_hedge:
            self.suspect(state, now - seconds, now)
        elif failure is Failure.REFUSED and not state.is_ejected:
            state.trust()
        elif failure is Failure.TIMED_OUT and now >= state.suspect_at:
            self.search(now)
        elif not state.requests and not state.is_checking and now < state.suspect_at:
            state.trust()  # the call ended too early to prove anything
        self.review_at = -inf
        return True

    def failed(self, state: Liveness, failure: Failure, now: float) -> None:
        """Record that a connection could not serve a call or a stream."""
        self.suspect(state, now, now, f"a request failed: {failure.name.lower()}")
        self.search(now)
        self._lost_at = now
        if failure is Failure.UNAVAILABLE:  # not a proxy's error, which may be a rate limit
            self._has_free_check = True

    def suspect(self, state: Liveness, since: float, now: float, reason: str = "") -> None:
        """Suspect a connection until it reaches a quorum. Requests after ``since`` overtake it."""
        state.since, state.suspect_at = min(state.since, since), min(state.suspect_at, now)
        state.needs_quorum, state.reason = True, reason or state.reason
        self.review_at = -inf

    def search(self, now: float, lease_deadline: float = inf) -> None:
        """Look for a connection that reaches a quorum, because something waits for one."""
        if self.searching_since == inf:
            self.searching_since = self._search_at = now
        self.lease_deadline = min(self.lease_deadline, lease_deadline)

    def end_search(self) -> None:
        """Stop the search until something asks for it again."""
        self.searching_since = self._search_at = self.lease_deadline = inf

    def checked(self, state: Liveness, health: Health, sent_at: float, now: float) -> None:
        """Record the result of a check."""
        self.review_at = -inf
        self._record_finding(state, health, now)
        if state.checking_since > sent_at:  # it is void
            return
        state.checking_since, sent_at = inf, max(sent_at, state.asked_at)
        if health.answered and health.has_leader and state.unfit is None:
            if not state.is_ejected:
                self._signal.record(sent_at, now)
            self._budget.earn(now)
            self._responded(state, sent_at, now, has_quorum=True)
        else:
            self.suspect(state, now, now, "" if state.unfit else health.reason or "no leader")
            state.check_error = state.reason
        if self.searching_since < inf and not self._signal.was_prompt_since(sent_at - LATE_SECONDS):
            self._search_at = now  # this check has proved too little
        if now >= state.suspect_at:
            longest = PATIENCE_SECONDS if self._budget.is_busy else self._settings.interval_seconds
            state.check_at = now + min(max(now - state.since, PROMPT_SECONDS), longest)
            # A leaderless member kept it waiting. In a gap, every write would poll that member.
            # Even an ejected one may be the first to regain a quorum.
            if now - sent_at >= PATIENCE_SECONDS and self.searching_since < inf:
                state.check_at, self._search_at, self._has_free_check = now, now, True

    def _record_finding(self, state: Liveness, health: Health, now: float) -> None:
        if not health.answered:
            return
        is_unfit = health.learner or health.corrupt or not health.serving
        state.unfit = health if is_unfit else None
        if is_unfit:
            problem = "corrupt" if health.corrupt else "a learner"
            self.suspect(state, now, now, problem if health.serving else health.reason)
            state.eject_at = now

    def _responded(self, state: Liveness, sent_at: float, now: float, *, has_quorum: bool) -> None:
        state.latency.add(now - sent_at, now)
        if has_quorum:
            state.passed_at = max(state.passed_at, sent_at)
        if state.is_ejected and now - sent_at > PROMPT_SECONDS and self._passed_at > sent_at:
            return  # it is still slower than the others
        self._reached_at = max(self._reached_at, sent_at)
        if has_quorum:
            self._passed_at = max(self._passed_at, sent_at)
            if sent_at > state.checking_since:  # a proxy may have sent the check to a hung member
                state.checking_since = inf
        if (has_quorum or not state.needs_quorum) and state.unfit is None:
            state.trust()

    # Decisions

    def _is_overtaken(self, state: Liveness) -> bool:
        return (self._passed_at if state.needs_quorum else self._reached_at) >= state.since

    def _lacks_evidence(self, state: Liveness, now: float) -> bool:
        """Return whether a suspect has not been overtaken by a prompt response yet."""
        if now < state.suspect_at or state.is_ejected:
            return False
        return not (self._is_overtaken(state) and self._signal.was_prompt_since(state.since))

    def review(self, now: float) -> None:
        """Decide which endpoints to avoid, and whether the leader is in doubt."""
        self.review_at = now + LATE_SECONDS
        usable, suspects = self._driver.usable(), []
        longest = TRIAL_SECONDS if self._signal.is_slow else PATIENCE_SECONDS
        for each in usable:
            state = each.liveness
            if now >= state.suspect_at:
                suspects.append(each)
                continue
            self.review_at = min(self.review_at, state.suspect_at)
            own_limit = min(LATENCY_MULTIPLE * state.latency.seconds, longest)
            state.limit = self._signal.limit(max(own_limit, LATE_SECONDS))
        pending = [each.liveness for each in suspects if not each.liveness.is_ejected]
        has_trusted = len(suspects) < len(usable)
        self.is_in_doubt = (
            self._lost_at > self._passed_at
            or any(each.needs_quorum and not self._is_overtaken(each) for each in pending)
            or not has_trusted
        )
        self._is_alert = bool(pending) or self.is_in_doubt or self.searching_since < inf
        if not has_trusted:  # silence everywhere tells no member from another
            suspects = [each for each in suspects if each.liveness.is_ejected]
        suspects.sort(key=lambda each: (each.liveness.unfit is not None, each.liveness.is_ejected))
        self.corrupt = tuple(
            e.url for e in suspects if e.liveness.unfit and e.liveness.unfit.corrupt
        )
        self.avoided = tuple(each.url for each in suspects)
        self.avoided_locally = tuple(
            each.url for each in suspects if not _serves_as_learner(each.liveness, now)
        )

    def holds_writes(self, now: float) -> bool:
        """Apply rule 4 to a write while the leader is in doubt."""
        has_reason = self._lost_at > self._passed_at or not self._signal.is_slow
        if not (self._settings.holds_writes and has_reason):
            return False
        self.search(now)
        self._advance_search(now)
        states = [each.liveness for each in self._driver.watched()]
        # A suspect with a pending ejection is about to be replaced by the spare connection
        return any(
            not (state.is_ejected or state.unfit) and (state.is_checking or state.eject_at < inf)
            for state in states
        )

    def poll(self, now: float) -> float:
        """Start the checks and ejections that are due. Return when the next one is."""
        due_at, watched = inf, self._driver.watched()
        for each in watched:
            if now >= each.liveness.suspect_at:
                due_at = min(due_at, self._advance_suspect(each, now))
            else:
                due_at = min(due_at, self._advance_routine(each, now))
        has_waiting = any(self._lacks_evidence(each.liveness, now) for each in watched)
        self.review(now)
        if not (self.is_in_doubt or has_waiting):
            self.end_search()
        self._advance_search(now)
        return min(due_at, self._search_at)

    def _advance_suspect(self, connection: C, now: float) -> float:
        state = connection.liveness
        if self._is_overtaken(state):
            # On a slow cluster, members differ by as much as they take
            grace = min(max(PROMPT_SECONDS, state.limit), OVERDUE_SECONDS)
            if not self._signal.was_prompt_since(state.since):
                grace = self._signal.limit(grace)
            if now < self.lease_deadline:  # the lease needs the rest of its time to move
                grace = min(grace, (self.lease_deadline - now) / 4)
            state.eject_at = min(state.eject_at, now + grace)
        elif state.eject_at == inf:
            if state.check_error and self.searching_since == inf:  # nothing waits for it
                self._advance_routine(connection, now)
                return inf if state.is_checking else state.round_at
            if state.is_checking:  # a routine check has found it
                self.search(now)
            return inf
        if now > state.eject_at + PROMPT_SECONDS and not state.is_reprieved:
            # The client itself was not running, and has yet to read what arrived meanwhile
            state.eject_at, state.is_reprieved = now + LATE_SECONDS, True
        if now >= state.eject_at and not state.is_ejected:
            state.ejected_at = now
            self._driver.eject(connection)
        due_at = inf if state.is_ejected else state.eject_at
        if state.is_checking or state.requests:
            return due_at
        if now < state.check_at:
            return min(due_at, state.check_at)
        self._check(connection, now)
        return due_at

    def _advance_routine(self, connection: C, now: float) -> float:
        state, settings = connection.liveness, self._settings
        if now >= state.round_at and not state.is_checking:
            state.round_at, state.rounds = now + self._routine_interval(), state.rounds + 1
            is_host = connection.has_movable_streams and settings.heartbeat_seconds
            is_unused = now >= state.passed_at + settings.interval_seconds
            is_probe = state.rounds % ROUNDS_PER_PROBE == 0
            if is_probe or (is_unused and (is_host or state.rounds % 2 == 0)):
                self._check(connection, now, is_probe=is_probe)
        return state.suspect_at if state.is_checking else state.round_at

    def check_spare(self, connection: C, now: float) -> None:
        """Check a connection that was opened for the search in progress, if there is one."""
        if self.searching_since < inf:
            self._check(connection, now)

    def _advance_search(self, now: float) -> None:
        """Check one more connection, if that is due."""
        if now < self._search_at:
            return
        self._search_at = now + PROMPT_SECONDS
        watched = self._driver.watched()
        idle = [
            each
            for each in watched
            if not (each.liveness.is_checking or each.liveness.unfit)
            and not (each.liveness.suspect_at <= now < each.liveness.check_at)
        ]
        # The check of an ejected connection holds no write
        is_held = any(e.liveness.is_checking and not e.liveness.is_ejected for e in watched)
        is_free = self._has_free_check and not is_held
        self._has_free_check = False
        if idle and (is_free or now < self.lease_deadline < inf or self._budget.allows(now)):
            self._random.shuffle(idle)
            self._check(max(idle, key=lambda each: each.liveness.since), now)
            self._search_at = now + self._signal.limit(STALL_SECONDS)

    def _check(self, connection: C, now: float, *, is_probe: bool = False) -> None:
        state = connection.liveness
        state.checking_since, state.needs_quorum = now, True
        if state.since == inf:
            state.since, state.suspect_at = now, now + max(state.limit, PROMPT_SECONDS)
        # A read alone cannot show that a member is serving again, or is no longer corrupt
        is_unfit = state.unfit is not None and not state.unfit.learner
        self._driver.check(connection, is_probe=is_probe or is_unfit)

    def _routine_interval(self) -> float:
        return self._settings.interval_seconds * self._random.uniform(1.0, 1.0 + JITTER)


def _serves_as_learner(state: Liveness, now: float) -> bool:
    """Return whether a suspect is a learner that keeps no serializable read waiting."""
    return state.unfit is not None and state.unfit.learner and not state.requests
