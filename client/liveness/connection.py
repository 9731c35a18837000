"""The monitor's state of one connection. Unset timestamps are infinite.

            late, failed           another connection responds,
             or doubted             and this one does not
TRUSTED  ----------------> SUSPECT -----------------------------> EJECTED
   ^                          |                                      |
   +------- it responds ------+--------------------------------------+
"""

from math import inf
from typing import Protocol

from ...balancers.api import Health
from .limits import LATE_SECONDS
from .signal import Peak


class Liveness:
    """The state of one connection. Only monitor.py changes its verdicts."""

    is_reprieved = False
    """Whether its pending ejection has been put off, which happens at most once."""

    def __init__(self) -> None:
        self.requests = 0
        """The number of small requests in flight."""
        self.latency = Peak()
        self.limit = LATE_SECONDS
        """The seconds for which it may stay silent."""
        self.passed_at = -inf
        """When the latest request was sent that reached a quorum."""
        self.checking_since = inf
        """When its one check was sent. A response to a later request makes that check void."""
        self.asked_at = -inf
        """When a check sent its latest request. Only that one shows the latency."""
        self.check_at = -inf
        """The earliest time for another check, after one that has failed."""
        self.round_at = inf
        """When the next routine round is due."""
        self.rounds = 0
        self.unfit: Health | None = None
        """The finding that it is a learner, corrupt or not serving. Only a probe can lift that."""
        self.trust()

    def trust(self) -> None:
        """Forget every suspicion."""
        self.since = inf
        """When the first request was sent that has had no response since."""
        self.suspect_at = inf
        self.needs_quorum = False
        """Whether only a response that proves a quorum clears it."""
        self.reason = "no response"
        self.check_error = ""
        """Why its latest check failed, if it did."""
        self.eject_at = inf
        self.is_reprieved = False
        self.ejected_at = inf

    @property
    def is_checking(self) -> bool:
        return self.checking_since < inf

    @property
    def is_ejected(self) -> bool:
        return self.ejected_at < inf


class Connection(Protocol):
    """The part of a subchannel that the monitor reads."""

    url: str
    liveness: Liveness

    @property
    def has_movable_streams(self) -> bool: ...
