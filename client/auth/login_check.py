"""The evidence that an overdue login needs a second one.

etcd finishes hashing a password even if the login is canceled, and all clients lose their tokens at
the same time. A login that is merely slow must therefore not be repeated. But its member may also
be hung or partitioned. Quorum checks tell these cases apart, one at a time.

Rule 1: the login's own member must fail a check. If a proxy may choose the member, any of several
checks must fail.

Rule 2: another check must pass promptly. A member that is busy with passwords is late with
everything, and would only get busier.

Rule 3: if the checks of rule 1 pass at once, no password is waiting. Then an election has dropped
the login, or the proxy has stopped using its member.
"""

from collections.abc import Callable, Sequence
from math import inf
from typing import Any, Final, TypeAlias

from ...balancers.budget import Budget, Work
from ...balancers.timing import SLOWDOWN_MULTIPLE
from ..error_handler.attempt_timeouts import PROXY_TRIES
from ..runtime.dispatcher import Dispatcher
from ..runtime.flow import Stub

OWN_SHARE: Final = 3 / 4
OTHER_SHARE: Final = 1 / 4
"""The time limits of rules 1 and 2 beyond a round trip, as shares of the login's age. Busy members
differ by less."""
MIN_OTHER_SHARE: Final = 1 / 30
"""The share that counts as prompt at any distance. Where logins queue up, a check takes longer."""
PAUSE_SHARE: Final = 1 / 4
"""The share of the age that passes before the next checks. These may have been unlucky."""
IDLE_SECONDS: Final = 0.05
MIN_IDLE_AGE_SECONDS: Final = 2.0
"""The limits of rule 3, besides the round trips. A younger login may still be hashing."""

CheckQuorum: TypeAlias = Callable[[Any, float, Callable[[bool], None]], None]
"""Sends one quorum check on a connection, with a timeout, and reports whether it has passed."""


class LoginChecks:
    """The checks of one client's logins. Call the methods without a lock."""

    def __init__(
        self,
        dispatcher: Dispatcher,
        budget: Budget,
        connections: Callable[[], Sequence[Stub]],
        check_quorum: CheckQuorum,
    ) -> None:
        """``connections`` returns those that are ready for calls."""
        self._dispatcher = dispatcher
        self._budget = budget
        self._connections = connections
        self._check_quorum = check_quorum
        self._rounds = 0
        self._checked_at = self._check_at = -inf
        """When the last checks began, and when the next ones for the same login may."""
        self._stuck_at = -inf
        """When the checks began that found a login stuck, until that has led to another one."""

    def is_stuck(self, connection: Stub, sent_at: float) -> bool:
        """Return True once per finding that justifies a second login. Start checks when due."""
        with self._dispatcher.lock:
            if self._stuck_at > sent_at:
                self._stuck_at, now = -inf, self._dispatcher.clock()
                is_draw = connection.has_proxy or not self._others(connection)
                return self._budget.allows_trial(Work.LOGIN, now, is_draw=is_draw)
        self.examine(connection, sent_at)
        return False

    def examine(self, connection: Stub, sent_at: float) -> None:
        """Start the checks of a login, unless it has a finding or has just been checked."""
        with self._dispatcher.lock:
            now = self._dispatcher.clock()
            if self._stuck_at > sent_at or (self._checked_at > sent_at and now < self._check_at):
                return
            self._rounds, self._checked_at, self._check_at = self._rounds + 1, now, inf
            others = self._others(connection)
            may_have_proxy = connection.has_proxy or not others
        other = others[self._rounds % len(others)] if others else connection
        self._check(connection, other, now - sent_at, may_have_proxy=may_have_proxy)

    def _others(self, connection: Stub) -> list[Stub]:
        return [each for each in self._connections() if each is not connection]

    def _round_trip(self) -> float:
        """Return the fastest response time, unless it is so long that it may include a queue."""
        cluster = self._budget.cluster
        is_prompt = cluster.round_trip_seconds <= cluster.prompt_seconds
        return cluster.round_trip_seconds if is_prompt else 0.0

    def _check(self, own: Stub, other: Stub, age: float, *, may_have_proxy: bool) -> None:
        """Apply the rules to a login of this age."""
        began, clock = self._checked_at, self._dispatcher.clock
        tries = PROXY_TRIES if may_have_proxy else 1
        cluster = self._budget.cluster

        def check_other(has_failed: bool) -> None:
            round_trip = self._round_trip()  # a new client may only just have measured it
            if has_failed:
                seconds = min(round_trip + OTHER_SHARE * age, cluster.prompt_seconds)
                seconds = max(seconds, MIN_OTHER_SHARE * age)
                self._find(True, other, seconds, min(tries, 2), conclude)
            else:
                idle_seconds = IDLE_SECONDS + tries * SLOWDOWN_MULTIPLE * round_trip
                conclude(age >= MIN_IDLE_AGE_SECONDS and clock() - began <= idle_seconds)

        def conclude(is_stuck: bool) -> None:
            if self._checked_at == began:
                self._check_at = clock() + PAUSE_SHARE * age
            if is_stuck:
                self._stuck_at = began
                self._dispatcher.announce()

        self._find(False, own, self._round_trip() + OWN_SHARE * age, tries, check_other)

    def _find(
        self,
        result: bool,
        connection: Stub,
        seconds: float,
        tries: int,
        then: Callable[[bool], None],
    ) -> None:
        """Report whether one of these consecutive checks has that result."""

        def checked(has_passed: bool) -> None:
            if has_passed is result or tries == 1:
                then(has_passed is result)
            else:
                self._find(result, connection, seconds, tries - 1, then)

        self._check_quorum(connection, seconds, checked)
