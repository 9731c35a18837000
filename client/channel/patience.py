"""The longer waits of ``health_aware`` for a member that may only be busy.

A busy member still pays for a handshake that the client has given up. So with the default
``connect_timeout``, an endpoint counts as failing after that time, but an accepted connection keeps
waiting for its handshake. With the default keepalive settings, the budget has to allow the
replacement of a connection whose ping is overdue.
"""

from collections.abc import Callable
from typing import Final, NamedTuple

from ...balancers.budget import Budget, Work

PATIENT_SECONDS: Final = 20.0
"""The longest wait for a handshake or a ping, as in gRPC."""


class Patience(NamedTuple):
    """The waits that the application has left to the client."""

    for_handshakes: bool = False
    for_pings: bool = False
    for_logins: bool = False
    """With any policy, but only with pings. Without them, only a timeout reveals a hung member."""


NO_PATIENCE: Final = Patience()


def may_reconnect(budget: Budget, clock: Callable[[], float], waited_seconds: float) -> bool:
    """Decide whether to give up a connection whose ping has been in flight for this long."""
    now = clock()
    is_too_long = waited_seconds >= PATIENT_SECONDS
    return is_too_long or budget.allows(Work.RECONNECT, now - waited_seconds, now)
