"""The member list and the status of each member."""

import asyncio
from collections.abc import Collection, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from time import monotonic
from typing import Final

from ...client.aio.client import AsyncClient
from ...client.auth.login import is_login_failure
from ...client.channel.endpoint_view import ConnectivityState
from ...client.channel.plaintext import secret_of
from ...client.config import Config
from ...client.doctor.observations import HANGS, address_of
from ...client.endpoints import Endpoint
from ...client.errors import (
    CallError,
    EtcdError,
    NotSent,
    PermissionDenied,
    TimedOut,
    Unauthenticated,
)
from ...client.operations.members import Member
from ..advertised import advertised_endpoints, conclusive_reports, direct_config
from ..member_state import MemberState, Reason, StatusReport, live_statuses, member_states
from ..notes import Notes
from ..notes_file import Role
from ..reader import Reader
from .source import Source

INTERVAL_SECONDS: Final = 2.0
TIMEOUT_SECONDS: Final = 1.0
CONNECT_POLL_SECONDS: Final = 0.05
PARTIAL_RESULT_SECONDS: Final = 0.3
"""The delay after which the responses so far are shown, without waiting for slower members."""


class Members(Source):
    """A poller of all members. A hung member does not delay the results of the others."""

    is_of_keys = False

    def __init__(self, etcd: Reader, notes: Notes) -> None:
        super().__init__(etcd, notes)
        self.members: Sequence[Member] = ()
        """Empty until a member has responded."""
        self.direct_config: Config | None = None
        """The configuration of a client that also has the discovered endpoints, if any."""
        self._direct: AsyncClient | None = None
        self._discovered: dict[str, Endpoint] = {}
        """The advertised endpoints of the members that the client's endpoints miss, by URL."""
        self._reports: dict[str, StatusReport] = {}
        self._has_stopped = False

    @property
    def reports(self) -> Mapping[str, StatusReport]:
        """The latest report of each endpoint, by URL."""
        return conclusive_reports(self.members, self._reports)

    @property
    def states(self) -> Sequence[MemberState]:
        return member_states(self.members, self.reports.values())

    async def run_forever(self) -> None:
        try:
            await super().run_forever()
        finally:
            self._has_stopped = True  # a maintenance step may still call refresh
            await self._connect(None)

    async def follow(self) -> None:
        await self._list_members(TIMEOUT_SECONDS)  # the first call also discovers the endpoints
        while True:
            started = monotonic()
            await self.refresh(TIMEOUT_SECONDS)
            await asyncio.sleep(max(started + INTERVAL_SECONDS - monotonic(), 0))

    async def refresh(self, timeout_seconds: float) -> None:
        """Poll every endpoint now. Actions call this so that they never act on cached state."""
        self._update_reports()
        polled = set(self._reports)
        partial = asyncio.get_running_loop().call_later(PARTIAL_RESULT_SECONDS, self.changed)
        try:
            await asyncio.gather(
                self._list_members(timeout_seconds), self._poll_all(polled, timeout_seconds)
            )
            await self._discover()
            await self._poll_all(self._reports.keys() - polled, timeout_seconds)
        finally:
            partial.cancel()
        self._record_roles()
        self.changed()

    def _update_reports(self) -> None:
        """Keep one report for each endpoint. That of a new endpoint is pending."""
        given = self.etcd.endpoints
        self._reports = {
            url: replace(self._reports.get(url, StatusReport(url)), is_discovered=url not in given)
            for url in (*given, *self._discovered)
        }

    async def _discover(self) -> None:
        """Add the advertised endpoints of the members that no endpoint leads to."""
        statuses = live_statuses(self._reports.values())
        cluster_id = statuses[0].header.cluster_id if statuses else self.notes.cluster_id
        if not cluster_id or self._has_stopped:
            return
        config = self.etcd.config
        configured = {each.url: each for each in config.endpoints}
        given = [configured.get(url) or Endpoint(url) for url in self.etcd.endpoints]
        has_credentials = bool(secret_of(config) or config.interceptors)  # which may add a token
        usable = advertised_endpoints(self.members, given, has_credentials=has_credentials)
        missing = {each.id for each in self.states if each.reason == "unlisted"}
        self._discovered = {
            endpoint.url: endpoint
            for member_id, endpoint in usable.items()
            if member_id in missing or endpoint.url in self._discovered
        }
        self._update_reports()
        # The given endpoints are included because a learner cannot handle a login
        direct = direct_config(config, [*given, *self._discovered.values()], cluster_id)
        await self._connect(direct if self._discovered else None)

    async def _connect(self, config: Config | None) -> None:
        """Replace the client for the discovered endpoints if its destination has changed."""
        if _destination(config) != _destination(self.direct_config):
            previous, self._direct = self._direct, AsyncClient(config=config) if config else None
            self.direct_config = config
            if previous is not None:
                await previous.close()

    def _reader_of(self, report: StatusReport) -> Reader:
        return Reader(self._direct) if report.is_discovered and self._direct else self.etcd

    async def _list_members(self, timeout_seconds: float) -> None:
        try:
            self.members = await self.etcd.members(serializable=True, timeout=timeout_seconds)
        except Unauthenticated:
            raise
        except CallError:
            pass  # the status requests report the cause for each endpoint

    async def _poll_all(self, urls: Collection[str], timeout_seconds: float) -> None:
        reports = [each for url, each in self._reports.items() if url in urls]
        await asyncio.gather(*(self._poll(each, timeout_seconds) for each in reports))

    async def _poll(self, previous: StatusReport, timeout_seconds: float) -> None:
        report = await self._next_report(previous, timeout_seconds)
        self._reports[report.endpoint] = replace(report, is_discovered=previous.is_discovered)

    async def _next_report(self, previous: StatusReport, timeout_seconds: float) -> StatusReport:
        etcd, url = self._reader_of(previous), previous.endpoint
        try:
            if previous.is_discovered and (problem := await _admit(etcd, url, timeout_seconds)):
                is_slow = problem == HANGS and not previous.reason
                reason: Reason = "slow" if is_slow else "unreachable"
                return StatusReport(url, previous.status, reason, problem)
            started = monotonic()
            status = await etcd.status(url, timeout=timeout_seconds)
        except EtcdError as error:
            return self._failure_report(previous, error)
        return StatusReport(url, status, "", latency_seconds=monotonic() - started)

    def _failure_report(self, previous: StatusReport, error: EtcdError) -> StatusReport:
        url = previous.endpoint
        if isinstance(error, PermissionDenied):
            return StatusReport(url, reason="denied")
        if self._lacks_token(previous, error):
            # Password hashing is slow, so a single failed login is not conclusive
            is_repeated = previous.is_up and previous.status is None
            return StatusReport(url, reason="no-token" if is_repeated else "slow")
        # Neither is a single timeout
        is_first = not previous.reason and not isinstance(error, NotSent)
        reason: Reason = "slow" if is_first else "unreachable"
        return StatusReport(url, previous.status, reason, _describe(error, url))

    def _lacks_token(self, report: StatusReport, error: EtcdError) -> bool:
        """Return whether a member is connected but the login failed, as it does without quorum."""
        view = self._reader_of(report).endpoints.get(report.endpoint)
        is_connected = view is not None and view.state is ConnectivityState.READY
        return is_connected and is_login_failure(error)

    def _record_roles(self) -> None:
        """Record each member's role for the timeline."""
        headers = [each.status.header for each in self.reports.values() if each.status]
        if not headers or not self.members:
            return
        if self.notes.cluster_id is None:  # without quorum, no other source learns the cluster ID
            self.notes.open(headers[0].cluster_id)
        roles: dict[str, Role] = dict.fromkeys(self.notes.roles, "removed")
        for each in self.states:
            roles[each.name] = each.role or "unseen"
        self.notes.note_roles(roles)


async def _admit(etcd: Reader, url: str, timeout_seconds: float) -> str:
    """Wait until a connection has passed the cluster ID check. Return why it has not, if so.

    A request to a specific endpoint bypasses that check, and would take the token along.
    """

    def state() -> ConnectivityState | None:
        return view.state if (view := etcd.endpoints.get(url)) else None

    deadline = monotonic() + timeout_seconds
    if state() in (None, ConnectivityState.CLOSED):
        with suppress(CallError):  # the client connects on its first call
            await etcd.members(serializable=True, timeout=timeout_seconds)
    while state() is not ConnectivityState.READY:
        if state() is ConnectivityState.FAILING:
            return etcd.endpoints[url].reason.removeprefix(f"{address_of(url)}: ") or HANGS
        if monotonic() >= deadline:
            return HANGS
        await asyncio.sleep(CONNECT_POLL_SECONDS)
    return ""


def _destination(config: Config | None) -> object:
    return config and (config.endpoints, config.cluster_id)


def _describe(error: EtcdError, url: str) -> str:
    if isinstance(error, TimedOut):
        return HANGS
    if not isinstance(error, CallError):
        return str(error)
    return error.reasons.get(url, error.text).removeprefix(f"{address_of(url)}: ")
