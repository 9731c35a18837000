"""Background execution of the requests in probe.py."""

from __future__ import annotations

from collections.abc import Callable
from functools import partial
from typing import TypeAlias

from ...balancers.api import Health, Identity, LeaderFound, Probe
from ..errors import ClientClosed
from ..runtime.flow import Flow, Metadata, T, with_metadata
from . import grpc_proxy, probe
from .cluster_guard import CHECK_TIMEOUT_SECONDS
from .connection import EarlyCall
from .credentials import Token
from .failure_reason import cause
from .member_list import MemberList
from .query_auth import QueryAuth
from .runtime import Runtime
from .subchannel import StreamRegistration, Subchannel
from .token_check import Changes, TokenChecks

Then: TypeAlias = Callable[[T], None]


class Queries:
    """The client's own requests, on any subchannel.

    Call the methods without the channel's lock. Each returns at once and passes its result to
    ``then``, unless the client is closed.

    Args:
        runtime: Runs the requests.
        clock: The channel's clock.
        keep_open: Keeps a subchannel open until the registration ends. Raises ClientClosed.
        channel: Wakes the flows that wait for a token check.
    """

    def __init__(
        self,
        runtime: Runtime,
        clock: Callable[[], float],
        keep_open: Callable[[Subchannel], StreamRegistration],
        channel: Changes,
    ) -> None:
        self._runtime = runtime
        self._clock = clock
        self._keep_open = keep_open
        self.auth = QueryAuth()
        spawn = partial(self._spawn, failed=lambda _: None)
        self.token_checks = TokenChecks(channel, lambda: self.auth, spawn, clock)
        self.metadata: Metadata = ()
        """The client's ``metadata`` setting, which every query carries."""
        self.on_response: Callable[[float, float], None] = lambda _seconds, _now: None
        """Gets the duration and end time of each probe or check that a member responded to."""

    def identify(
        self,
        subchannel: Subchannel,
        then: Then[Identity | str],
        seconds: float = CHECK_TIMEOUT_SECONDS,
        early_call: EarlyCall | None = None,
    ) -> None:
        """Ask a connection for its identity. The result of a failure is its reason."""
        flow = probe.identify(subchannel, seconds, self.auth, self._clock, early_call)
        self._spawn(flow, then, str)

    def check_health(self, subchannel: Subchannel, action: Probe, then: Then[Health]) -> None:
        """Probe a member."""
        flow = probe.check_health(
            subchannel,
            action.timeout_seconds,
            self.auth,
            linearizable=action.linearizable,
            brief=action.brief,
        )
        self._query(subchannel, flow, then, _unanswered)

    def check_quorum(
        self, subchannel: Subchannel, seconds: float, require_leader: bool, then: Then[Health]
    ) -> None:
        """Check that a member can reach a quorum."""
        flow = probe.check_quorum(subchannel, seconds, self.auth, require_leader)
        self._query(subchannel, flow, then, _unanswered)

    def find_leader(self, subchannel: Subchannel, seconds: float, then: Then[LeaderFound]) -> None:
        """Ask a member which member leads."""
        flow = probe.find_leader(subchannel, seconds, self.auth)
        self._query(subchannel, flow, then, lambda _: LeaderFound())

    def find_version(self, subchannel: Subchannel, then: Then[str | None]) -> None:
        """Ask a member for its etcd version."""
        flow = probe.find_version(subchannel, CHECK_TIMEOUT_SECONDS, self.auth)
        self._query(subchannel, flow, then, lambda _: None)

    def list_members(self, subchannel: Subchannel, then: Then[MemberList | str]) -> None:
        """Ask a member for its member list. The result of a failure is its reason."""
        self._spawn(probe.list_members(subchannel, CHECK_TIMEOUT_SECONDS), then, str)

    def detect_grpc_proxy(self, subchannel: Subchannel, token: Token) -> None:
        """Find out, once for each endpoint, whether it is etcd's grpc-proxy."""
        if subchannel.tally.is_grpc_proxy is None and not subchannel.tally.is_learner:
            subchannel.tally.is_grpc_proxy = False
            self._spawn(grpc_proxy.detect(subchannel, token), lambda _: None, lambda _: None)

    def _query(
        self, subchannel: Subchannel, flow: Flow[T], then: Then[T], failed: Callable[[str], T]
    ) -> None:
        """Like :meth:`_spawn`, and keep the connection open meanwhile."""
        try:
            registration = self._keep_open(subchannel)
        except ClientClosed:
            return

        def finish(result: T) -> None:
            registration.leave()
            then(result)

        try:
            self._spawn(self.token_checks.guard(subchannel, flow), finish, failed)
        except BaseException:
            registration.leave()
            raise

    def _spawn(self, flow: Flow[T], then: Then[T], failed: Callable[[str], T]) -> None:
        """Run a flow in the background. ``failed`` builds the result if it cannot start."""
        started = self._clock()

        def finish(result: T) -> None:
            now = self._clock()
            if isinstance(result, Identity):
                self.on_response(result.seconds, now)
            elif isinstance(result, Health) and result.answered:
                self.on_response(now - started, now)
            then(result)

        try:
            self._runtime.spawn(with_metadata(flow, self.metadata), finish)
        except Exception as error:  # out of threads or memory
            then(failed(cause(error)))


def _unanswered(reason: str) -> Health:
    return Health(serving=False, reason=reason, answered=False)
