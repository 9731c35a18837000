"""The member list and the status of each member."""

from __future__ import annotations

import asyncio
from collections.abc import Sequence
from time import monotonic
from typing import Final

from ...client.channel.endpoint_view import ConnectivityState
from ...client.doctor.observations import HANGS, address_of
from ...client.errors import (
    CallError,
    EtcdError,
    NotSent,
    PermissionDenied,
    TimedOut,
    Unauthenticated,
)
from ...client.operations.members import Member
from ..notes import Notes
from ..notes_file import Role
from ..reader import Reader
from ..standing import MemberState, Reason, StatusReport, member_states
from .source import Source

INTERVAL_SECONDS: Final = 2.0
TIMEOUT_SECONDS: Final = 1.0
PARTIAL_RESULT_SECONDS: Final = 0.3
"""The delay after which the responses so far are shown, without waiting for slower members."""


class Members(Source):
    """A poller of all endpoints. A hung member does not delay the results of the others."""

    is_of_keys = False

    def __init__(self, etcd: Reader, notes: Notes) -> None:
        super().__init__(etcd, notes)
        self.members: Sequence[Member] = ()
        """Empty until a member has responded."""
        self.reports: dict[str, StatusReport] = {}
        """The latest report of each endpoint, by URL."""

    @property
    def states(self) -> Sequence[MemberState]:
        return member_states(self.members, self.reports.values())

    async def follow(self) -> None:
        await self._list_members(TIMEOUT_SECONDS)  # the first call also discovers the endpoints
        while True:
            started = monotonic()
            await self.refresh(TIMEOUT_SECONDS)
            await asyncio.sleep(max(started + INTERVAL_SECONDS - monotonic(), 0))

    async def refresh(self, timeout_seconds: float) -> None:
        """Poll every endpoint now. Actions call this so that they never act on cached state."""
        self.reports = {
            url: self.reports.get(url, StatusReport(url)) for url in self.etcd.endpoints
        }
        polls = [self._poll(report, timeout_seconds) for report in self.reports.values()]
        partial = asyncio.get_running_loop().call_later(PARTIAL_RESULT_SECONDS, self.changed)
        try:
            await asyncio.gather(self._list_members(timeout_seconds), *polls)
        finally:
            partial.cancel()
        self._record_roles()
        self.changed()

    async def _list_members(self, timeout_seconds: float) -> None:
        try:
            self.members = await self.etcd.members(serializable=True, timeout=timeout_seconds)
        except Unauthenticated:
            raise
        except CallError:
            pass  # the status requests report the cause for each endpoint

    async def _poll(self, previous: StatusReport, timeout_seconds: float) -> None:
        url, started = previous.endpoint, monotonic()
        try:
            status = await self.etcd.status(url, timeout=timeout_seconds)
        except EtcdError as error:
            self.reports[url] = self._failure_report(previous, error)
        else:
            self.reports[url] = StatusReport(url, status, "", latency_seconds=monotonic() - started)

    def _failure_report(self, previous: StatusReport, error: EtcdError) -> StatusReport:
        url = previous.endpoint
        if isinstance(error, PermissionDenied):
            return StatusReport(url, reason="denied")
        if self._lacks_token(url, error):
            # Password hashing is slow, so a single failed login is not conclusive
            is_repeated = previous.is_up and previous.status is None
            return StatusReport(url, reason="no-token" if is_repeated else "slow")
        # Neither is a single timeout
        is_first = not previous.reason and not isinstance(error, NotSent)
        reason: Reason = "slow" if is_first else "unreachable"
        return StatusReport(url, previous.status, reason, _describe(error, url))

    def _lacks_token(self, url: str, error: EtcdError) -> bool:
        """Return whether a member is connected but the login failed, as it does without quorum."""
        view = self.etcd.endpoints.get(url)
        is_connected = view is not None and view.state is ConnectivityState.READY
        return is_connected and isinstance(error, NotSent) and "no token" in error.text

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


def _describe(error: EtcdError, url: str) -> str:
    if isinstance(error, TimedOut):
        return HANGS
    if not isinstance(error, CallError):
        return str(error)
    return error.reasons.get(url, error.text).removeprefix(f"{address_of(url)}: ")
