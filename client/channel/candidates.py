"""Candidate connections, which let a balancer leave a member behind a load balancer.

A candidate is an extra connection to an endpoint. It replaces the endpoint's subchannel if it leads
to the client's cluster and passes a quorum check, unless the balancer closes it first.
"""

from functools import partial
from typing import Final, NamedTuple

from ...balancers.api import CandidateConnected, Identity
from ..runtime.dispatcher import Dispatcher
from ..runtime.flow import Flow, Sleep
from .checks import Checks
from .checks.health import check_quorum
from .checks.identity import identify
from .checks.requests import Requests
from .cluster_guard import ClusterGuard
from .pool import Listener, Pool
from .reconnect_backoff import EAGER_SECONDS
from .subchannel import State, Subchannel

GRACE_SECONDS: Final = 0.1
"""The time that the existing connection gets after a candidate. An election releases both."""


class Candidates(NamedTuple):
    """The checks of a pool's candidates. Call the methods without the lock."""

    listener: Listener
    pool: Pool
    dispatcher: Dispatcher
    checks: Checks
    guard: ClusterGuard

    def open(self, url: str, seconds: float) -> None:
        """Execute :class:`.OpenCandidate`. Raises ClientClosed."""
        current = self.pool.current.get(url)
        # Between two attempts to connect, the next attempt is the candidate
        if current and current.handle is not None and current.record.backoff.due is None:
            candidate = Subchannel(current.endpoint, url, current.record, State.CANDIDATE)
            then = partial(self._checked, self.pool.open_extra(candidate))
            self.checks.start(self._check, candidate, then, lambda _: None, seconds)

    def close(self, url: str) -> None:
        """Execute :class:`.CloseCandidates`."""
        with self.dispatcher.lock:
            for each in self._of(url):
                self.pool.retire(each, State.DRAINING)

    def _of(self, url: str) -> list[Subchannel]:
        return [each for each in self.pool.others_of(url) if each.state is State.CANDIDATE]

    def _check(self, requests: Requests) -> Flow[Identity | None]:
        """Return a candidate's identity once it has passed a quorum check, or else None."""
        candidate, clock = requests.subchannel, self.dispatcher.clock
        deadline = clock() + requests.seconds
        identity = yield from identify(requests)
        if isinstance(identity, str) or identity.is_learner or candidate.info.lacks_etcd:
            return None
        if self.guard.cluster_id not in (0, identity.cluster_id):
            return None
        is_first = self._report(candidate, identity)
        while is_first and candidate.state is State.CANDIDATE and (left := deadline - clock()) > 0:
            health = yield from check_quorum(requests._replace(seconds=left), require_leader=False)
            if not health.answered or health.learner or health.corrupt:
                break
            yield Sleep(GRACE_SECONDS if health.has_leader else EAGER_SECONDS)
            if health.has_leader:
                return identity
        return None

    def _report(self, candidate: Subchannel, identity: Identity) -> bool:
        """Return whether a candidate is the first at its member. Each member needs only one."""
        with self.dispatcher.lock:
            if candidate.state is not State.CANDIDATE:
                return False
            reached = [each.info.identity for each in self._of(candidate.url)]
            candidate.learn(identity=identity)
            self.listener.report(CandidateConnected(candidate.url, identity))
        self.dispatcher.publish()
        known_ids = {each.member_id for each in reached if each and each.member_id != 0}
        return identity.member_id not in known_ids

    def _checked(self, candidate: Subchannel, identity: Identity | None) -> None:
        with self.dispatcher.lock:
            if candidate.state is not State.CANDIDATE:
                return
            old = self.pool.current.get(candidate.url)
            if identity and old and old.record is candidate.record and old.state is not State.IDLE:
                self.pool.promote(candidate, identity)
            else:
                self.pool.retire(candidate, State.DRAINING)
        self.dispatcher.publish()
