"""The evidence that an overdue login needs a second one.

etcd finishes hashing a password even if the login is canceled, and all clients lose their tokens at
the same time. A login that is merely slow must therefore not be repeated. But its member may also
be hung or partitioned. Quorum checks tell these cases apart, whenever the login's age has doubled.

Rule 1: the login's own member must fail a check. Behind one address, that member cannot be asked.

Rule 2: another check must pass promptly. A member that is busy with passwords is late with
everything, and would only get busier.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from math import inf
from typing import Any, Final, TypeAlias

from ...balancers.budget import Budget, Work
from ...balancers.timing import LATENCY_MULTIPLE
from ..runtime.dispatcher import Dispatcher
from ..runtime.flow import Stub

OWN_SHARE: Final = 1 / 2
OTHER_SHARE: Final = OWN_SHARE / LATENCY_MULTIPLE
"""The time limits of the two checks, as shares of the login's age."""
ONLY_SHARE: Final = 1 / 30
"""The limit of the second check without the first. Where logins queue up, it takes longer."""

CheckQuorum: TypeAlias = Callable[[Any, float, Callable[[bool], None]], None]
"""Starts a quorum check on a connection, with a timeout, and reports whether it has passed."""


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
        self._checks = 0
        self._checked_at = -inf
        self._stuck_at = -inf
        """When the checks began that found a login stuck, until that has led to another one."""

    def is_stuck(self, connection: Stub, sent_at: float) -> bool:
        """Return True once per check that justifies a second login. Start a check if one is due."""
        clock = self._dispatcher.clock
        with self._dispatcher.lock:
            age = (now := clock()) - sent_at
            if self._stuck_at > sent_at:
                self._stuck_at = -inf
                return self._budget.allows_trial(Work.LOGIN, now, is_draw=connection.has_proxy)
            if age < 2 * (self._checked_at - sent_at):
                return False
            self._checks, self._checked_at = self._checks + 1, now
            others = [each for each in self._connections() if each is not connection]
            other = others[self._checks % len(others)] if others else connection
            is_blind = other is connection or connection.has_proxy

        def check_other(is_own_well: bool) -> None:
            if not is_own_well:
                started = clock()
                self._check_quorum(other, age, lambda has_passed: conclude(has_passed, started))

        def conclude(has_passed: bool, started: float) -> None:
            if has_passed and clock() - started <= (ONLY_SHARE if is_blind else OTHER_SHARE) * age:
                self._stuck_at = now
                self._dispatcher.announce()

        if is_blind:
            check_other(False)
        else:
            self._check_quorum(connection, OWN_SHARE * age, check_other)
        return False
