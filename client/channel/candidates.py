"""Candidate connections, which let a balancer leave a member behind a load balancer.

A candidate is an extra connection to an endpoint. It replaces the endpoint's subchannel if it leads
to the client's cluster and passes a quorum check, unless the balancer closes it first.
"""

from __future__ import annotations

from functools import partial
from typing import Any

from ...balancers.api import (
    CandidateConnected,
    CloseCandidates,
    Disconnected,
    Drain,
    Identity,
    OpenCandidate,
)
from ...balancers.health_aware.options import GRACE_SECONDS
from ..runtime import events
from ..runtime.flow import Flow, Sleep
from .actions import Pending
from .checks.health import check_quorum
from .checks.identity import identify, list_members_as_user
from .checks.requests import Requests
from .driver import BalancerDriver
from .endpoint_view import ConnectivityState
from .reconnect_backoff import EAGER_SECONDS
from .subchannel import Subchannel


class CandidateDriver(BalancerDriver):
    """A driver that also executes :class:`.OpenCandidate` and :class:`.CloseCandidates`."""

    def __init__(self, *args: Any, **kwargs: Any) -> None:
        super().__init__(*args, **kwargs)
        self._candidates: dict[Subchannel, int] = {}
        """The member that each candidate has reached, or 0. All of them are in ``_retired``."""

    def _execute(self, action: Pending) -> None:
        match action:
            case OpenCandidate(url, seconds):
                self._open_candidate(url, seconds)
            case CloseCandidates(url):
                self._close_candidates(url)
            case _:
                super()._execute(action)

    def subchannel_changed(
        self,
        subchannel: Subchannel,
        state: ConnectivityState,
        reason: str,
        *,
        is_draining: bool = False,
    ) -> None:
        """Handle a connection's new state. A candidate that fails drops out."""
        if state is not ConnectivityState.READY:
            with self.dispatcher.lock:
                self._candidates.pop(subchannel, None)
        super().subchannel_changed(subchannel, state, reason, is_draining=is_draining)

    def _open_candidate(self, url: str, seconds: float) -> None:
        with self.dispatcher.lock:
            current = self._subchannels.get(url)
            # Between two attempts to connect, the next attempt is the candidate
            if current is None or current.handle is None or current.attempts.due is not None:
                return
            candidate = Subchannel(current.endpoint, url=url)
            candidate.retired = True
            self._retired.add(candidate)
            self._candidates[candidate] = 0
        try:
            self._open(candidate)
            self.checks.start(
                self._vet, candidate, partial(self._vetted, candidate), lambda _: None, seconds
            )
        except BaseException as error:
            self._vetted(candidate, None)
            if not isinstance(error, RuntimeError | MemoryError):  # no thread could be started
                raise

    def _vet(self, requests: Requests) -> Flow[Identity | None]:
        """Return a candidate's identity once it has passed a quorum check, or else None."""
        deadline, candidate = self._clock() + requests.seconds, requests.subchannel
        identity = yield from identify(requests)
        if isinstance(identity, str) or identity.is_learner:
            return None
        is_ours = self.guard.cluster_id in (0, identity.cluster_id)
        if not (is_ours or (yield from self._may_be_restored(requests))):
            return None
        if not self._enlist(candidate, identity):
            return None
        while candidate in self._candidates and (left := deadline - self._clock()) > 0:
            health = yield from check_quorum(requests._replace(seconds=left), require_leader=False)
            if not health.answered or health.learner or health.corrupt:
                break
            yield Sleep(GRACE_SECONDS if health.has_leader else EAGER_SECONDS)
            if health.has_leader:
                return identity
        return None

    def _may_be_restored(self, requests: Requests) -> Flow[bool]:
        """Return whether a candidate with another cluster ID may stand in for a reconnection.

        A lone endpoint's reconnection accepts any ID. Candidates are many, so they would soon find
        a wiped member that runs as its own cluster, and must rule that out.
        """
        with self.dispatcher.lock:
            current = self._subchannels.get(requests.subchannel.url)
            is_connected = current is not None and current.state is ConnectivityState.READY
            if is_connected or self.guard.checks(self.size):
                return False
        members = yield from list_members_as_user(requests)
        return not isinstance(members, str) and len(members.client_urls) > 1

    def _enlist(self, candidate: Subchannel, identity: Identity) -> bool:
        """Return whether a candidate is worth a check. Each member needs only one."""
        with self.dispatcher.lock:
            if candidate not in self._candidates:
                return False
            is_first = not (identity.member_id and identity.member_id in self._candidates.values())
            if is_first:
                self._candidates[candidate] = identity.member_id
                candidate.was_identified = True
        self._handle(CandidateConnected(candidate.url, identity))
        return is_first

    def _vetted(self, candidate: Subchannel, identity: Identity | None) -> None:
        with self.dispatcher.lock:
            is_open = self._candidates.pop(candidate, None) is not None
            old, unused = self._subchannels.get(candidate.url), candidate
            if is_open and identity and old and old.wanted and old.endpoint == candidate.endpoint:
                self._switch(old, candidate, identity)
                unused = old
        self._close_if_idle(unused)
        if unused is not candidate:
            self._close_candidates(candidate.url)
            self._publish()

    def _switch(self, old: Subchannel, new: Subchannel, identity: Identity) -> None:
        """Make a candidate the endpoint's subchannel. The lock is held."""
        new.attempts, new.tally, new.wanted, new.retired = old.attempts, old.tally, True, False
        new.state = ConnectivityState.CONNECTING
        new.tally.health = None
        old.retired = old.gone = True
        self._retired.discard(new)
        self._retired.add(old)
        self._subchannels[new.url] = new
        if old.state is ConnectivityState.READY:
            self._changes.add(partial(events.connection_replaced, new.url, identity.member_id))
            self._pending.append(Drain(new.url))
            self._report(Disconnected(new.url, "another connection reaches a quorum"))
        self.guard.identified(new, identity)
        if self.guard.is_enabled:
            self._admit()
        else:
            self._enter(new, ConnectivityState.READY, "")

    def _close_candidates(self, url: str) -> None:
        with self.dispatcher.lock:
            unwanted = [each for each in self._candidates if each.url == url]
            for candidate in unwanted:
                del self._candidates[candidate]
                candidate.gone = True  # in case another thread is still opening it
        for candidate in unwanted:
            self._close_if_idle(candidate)
