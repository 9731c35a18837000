"""The decision which cluster a client belongs to, and which connections may serve it. No I/O.

An address can come back as another cluster, after a wiped disk or when it is reused. Requests there
would succeed against the wrong data. Each new connection therefore reports its cluster ID first.

Rule 1: start-up. The endpoints that respond decide by plurality. A tie admits none of them, until a
majority of the configured endpoints agrees.

Rule 2: change. The client follows a new ID if a majority of the configured endpoints reports it and
none reports the old one. An unreachable endpoint reports nothing.

Rule 3: pin. A configured ID never changes.

A lone endpoint is always a majority, so it needs no check unless the ID is pinned. Its responses
reveal the ID.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Iterable, Sequence
from functools import partial
from math import inf
from typing import Final

from ...balancers.api import Identity, ResponseHeader
from ..runtime import events
from ..runtime.log_queue import Report
from .endpoint_view import ConnectivityState
from .subchannel import Subchannel

CHECK_TIMEOUT_SECONDS: Final = 30.0
"""The timeout of a check. A member that is busy accepting a fleet's connections responds late, and
reconnecting would add to its load. Keepalive pings detect a dead member sooner."""

GRACE_SECONDS: Final = 0.5
"""The time that a decision waits for connecting endpoints, if they could change it."""

CHECKING: Final = "waiting for the cluster ID check"
NO_ID: Final = "does not report a cluster ID, but cluster_id is set"

_READY, _FAILING = ConnectivityState.READY, ConnectivityState.FAILING


class ClusterGuard:
    """The client's cluster ID, and the latest revision seen in it. Guarded by the channel's lock.

    Args:
        is_wanted: Whether the balancer asks for the check. A pinned ID is checked regardless.
        pinned: The configured cluster ID, if any.
        log: Collects an event to log after the lock is released.
    """

    def __init__(self, is_wanted: bool, pinned: int | None, log: Callable[[Report], None]) -> None:
        self.is_enabled = is_wanted or pinned is not None
        self._is_pinned = pinned is not None
        self._log = log
        self.cluster_id = self._last_id = pinned or 0
        """The client's cluster, or 0 while it is undecided."""
        self.revision = 0
        """The highest revision that the client has seen in its cluster."""
        self.conflict = ""
        """Why no endpoint can serve until the configuration or the servers change, or empty."""
        self.elects_at = inf
        """When to decide without the endpoints that are still connecting."""
        self._is_tied = False

    def checks(self, endpoints: int) -> bool:
        """Return whether a new connection must report its cluster ID before it serves."""
        return self._is_pinned or (self.is_enabled and endpoints > 1)

    def saw(self, header: ResponseHeader) -> None:
        """Record the revision of a response, unless it is from another cluster."""
        if header.cluster_id == self.cluster_id and (revision := header.revision) > self.revision:
            self.revision = revision

    def identified(self, subchannel: Subchannel, identity: Identity) -> None:
        """Record the identity of a connection."""
        tally, found = subchannel.tally, identity.cluster_id
        subchannel.is_identifying, subchannel.identity = False, identity
        subchannel.was_identified = True
        tally.cluster_id, tally.is_reachable = found, True

    def responded(self, subchannel: Subchannel, cluster_id: int) -> None:
        """Record the cluster ID of a response."""
        if subchannel.state is _READY:
            self.identified(subchannel, Identity(cluster_id))
            if not self.cluster_id:  # it has served a call already, so it cannot be outvoted
                self._follow(cluster_id)

    def accepts_from_retired(self, subchannel: Subchannel, cluster_id: int) -> bool:
        """Return whether a connection that was replaced has responded from its verified cluster."""
        return subchannel.identity is None or subchannel.identity.cluster_id in (0, cluster_id)

    def endpoints_replaced(self, subchannels: Iterable[Subchannel]) -> None:
        """Start over if the application has removed every endpoint of the current cluster."""
        remaining = {self._last_report(each) for each in subchannels}
        if not self._is_pinned and not (self.cluster_id and self.cluster_id in remaining):
            self.cluster_id, self._is_tied = 0, False

    def verdicts(
        self, subchannels: Sequence[Subchannel], now: float, *, has_waited: bool = False
    ) -> list[tuple[Subchannel, str]]:
        """Count the reports, and return the connections whose state must change.

        Each comes with the reason to exclude it, or an empty string to admit it. Learners are
        admitted last, so that no waiting call finds only a learner.
        """
        if not self.is_enabled:
            return []
        reports = {each: found for each in subchannels if (found := self._report(each))}
        if not self._is_pinned:
            self._elect(subchannels, reports, now, has_waited)
        if self._is_tied:
            self.conflict = (
                "the endpoints belong to different clusters; remove some or set cluster_id"
            )
        elif (
            reports
            and len(reports) == len(subchannels)
            and self.cluster_id not in (0, *reports.values())
        ):
            self.conflict = f"no endpoint belongs to cluster {self.cluster_id:x}"
        else:
            self.conflict = ""
        identified = [(each, each.identity) for each in subchannels if each.identity is not None]
        changes = []
        for subchannel, identity in sorted(identified, key=lambda pair: pair[1].is_learner):
            problem = self._problem(identity.cluster_id)
            if problem is not None and _is_new_verdict(subchannel, problem):
                changes.append((subchannel, problem))
                if (
                    problem
                    and problem != subchannel.reason
                    and identity.cluster_id
                    and self.cluster_id
                ):
                    ids = identity.cluster_id, self.cluster_id
                    self._log(partial(events.wrong_cluster, subchannel.url, *ids))
        return changes

    def _problem(self, found: int) -> str | None:
        """Return why an ID is excluded, an empty string if it is not, or None if undecided."""
        if not found:
            return NO_ID if self._is_pinned else ""
        if self.cluster_id:
            expected = f"belongs to cluster {found:x}, but the client uses {self.cluster_id:x}"
            return "" if found == self.cluster_id else expected
        return f"belongs to cluster {found:x}" if self._is_tied else None

    def _last_report(self, subchannel: Subchannel) -> int:
        """Return an endpoint's last ID. One that serves without a check has the client's."""
        is_unchecked = subchannel.state is _READY and subchannel.identity is None
        return self.cluster_id if is_unchecked else subchannel.tally.cluster_id

    def _report(self, subchannel: Subchannel) -> int:
        is_current = subchannel.tally.is_reachable or subchannel.state is _READY
        return self._last_report(subchannel) if is_current else 0

    def _elect(
        self,
        subchannels: Sequence[Subchannel],
        reports: dict[Subchannel, int],
        now: float,
        has_waited: bool,
    ) -> None:
        """Apply rules 1 and 2."""
        counts = Counter(reports.values()).most_common()
        is_majority = bool(counts) and 2 * counts[0][1] > len(subchannels)
        needs_majority = bool(self.cluster_id) or self._is_tied
        if (
            not counts
            or self.cluster_id in reports.values()
            or (needs_majority and not is_majority)
        ):
            self.elects_at = inf
            return
        is_incomplete = any(each not in reports and _is_connecting(each) for each in subchannels)
        if is_incomplete and not has_waited and (self.cluster_id or not is_majority):
            self.elects_at = min(self.elects_at, now + GRACE_SECONDS)
            return
        self.elects_at = inf
        if len(counts) > 1 and counts[0][1] == counts[1][1]:
            self._is_tied = True
        else:
            self._follow(counts[0][0])

    def _follow(self, cluster_id: int) -> None:
        if self._last_id not in (0, cluster_id):
            self._log(partial(events.cluster_changed, self._last_id, cluster_id))
            self.revision = 0
        self.cluster_id = self._last_id = cluster_id
        self._is_tied = False


def _is_connecting(subchannel: Subchannel) -> bool:
    """Return whether an endpoint is likely to report an ID soon."""
    is_starting = subchannel.state in (ConnectivityState.CLOSED, ConnectivityState.CONNECTING)
    return subchannel.is_identifying or is_starting


def _is_new_verdict(subchannel: Subchannel, problem: str) -> bool:
    """Return whether a verdict is news for this connection, which inherits its endpoint's state."""
    if problem:
        is_excluded = subchannel.state is _FAILING and subchannel.attempts.due is not None
        return not is_excluded or subchannel.reason != problem
    return subchannel.state is not _READY or subchannel.idle_since == -inf
