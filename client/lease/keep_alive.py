"""The state machine that renews leases on shared streams and detects lease loss.

It performs no I/O. See streams/stream.py.

Rule 1: deadlines. A lease is due after a third of its TTL. The client tracks a local deadline: the
send time of the last *acknowledged* renewal plus the TTL in its response. The server counts from
when the renewal arrived, so the local deadline is never later than the server's, however long the
response takes. A lease is lost only when its deadline passes. ``now`` includes system sleep but
timers do not, so deadlines are checked every second.

Rule 2: order. Due leases wait in a backlog, and the earliest deadline is sent first. The *response
timeout* is a sixth of the TTL. A lease that has waited that long on any stream is due again.

Rule 3: rivals. The main stream is overdue if it owes a response and is silent for the shortest
response timeout. That detects a hung member while there is still time to retry. It may only be
slow, so it stays open while *rival* streams race it, on other endpoints if possible. The first to
respond is the main stream from then on. Each rival follows the last after a quarter of the time
until the next deadline. The schedule is fixed, so a lease never waits for the client's budget.

Rule 4: extra streams. etcd handles the renewals of one stream serially, and a follower forwards
each to the leader. A follower that is 20 ms from the leader therefore renews at most 50 leases per
second and stream. A late backlog uses extra streams, and they double if it stays late. Only
responses cause that, so an outage does not multiply them.

An extra stream may be on a hung member, or held back by a limit on concurrent streams. So until it
responds, it gets only one request, for a lease that stays in the backlog. Idle or hung, it is
closed after two response timeouts without a response.

Rule 5: denials. Since 3.4.42, 3.5.28, 3.6.9 and 3.7.0, etcd ends the whole stream if a renewed
lease has a key that the user may not write. etcd responds in order, so the denied request is the
oldest outstanding one. That lease is retried after all the others until its deadline, because the
user may regain the permission.
"""

import heapq
from collections import Counter
from collections.abc import Iterable
from itertools import chain, count
from random import Random
from typing import Final, TypeAlias

from ...protos.etcdserverpb import LeaseKeepAliveRequest, LeaseKeepAliveResponse
from ...protos.rpcs import LEASE_LEASE_KEEP_ALIVE
from ..auth.session import READ_INTERVAL_SECONDS
from ..error_handler.advice import explain_denial
from ..error_handler.classification import is_about_token, was_not_processed
from ..errors import PermissionDenied, Unauthenticated
from ..streams.stream import (
    SUSPECT_RESTORE,
    Actions,
    CancelStream,
    Doubt,
    Notify,
    OpenStream,
    Phase,
    PromoteStream,
    StreamMachine,
)
from .renewal import Backlog, LossReason, Renewal
from .renewal_stream import WINDOW_SECONDS, RenewalStream, Request

_NEVER: Final = float("inf")
RIVAL_SHARE: Final = 0.25
"""A rival's delay, as a share of the time left, or of a response timeout if that is longer. It
makes eight rivals before a deadline, since a proxy may send several to the same member."""
MAX_STREAMS: Final = 64
"""Below the 100 concurrent streams that RFC 9113 recommends as a server's lowest limit."""
CHECK_SECONDS: Final = 1.0
"""The interval between deadline checks, which bounds how late a loss is noticed after sleep."""

_Actions: TypeAlias = Actions[LeaseKeepAliveRequest]


class KeepAliveMachine(StreamMachine[LeaseKeepAliveRequest, LeaseKeepAliveResponse]):
    """The keep-alive state of all leases of a client."""

    linger_seconds = 30.0

    def __init__(self, random: Random) -> None:
        super().__init__(random)
        self._renewals: dict[int, list[Renewal]] = {}
        """Invariant: no empty lists."""
        self._denied: dict[int, PermissionDenied] = {}
        """Leases whose last renewal was denied. Invariant: each is also in ``_renewals``."""
        self._schedule: list[tuple[float, int, Renewal]] = []
        """A heap of the times at which renewals may be due or lost."""
        self._order = count()
        self._backlog = Backlog()
        self._streams = {0: RenewalStream()}
        """The main stream and then the extra ones, by number."""
        self._numbers = count(1)
        self._timeouts: Counter[float] = Counter()
        """The response timeouts of all renewals."""
        self._next_rival_at = self._next_growth_at = -_NEVER
        self._checked_at = 0.0

    # Requests from leases

    def add(self, renewal: Renewal, now: float) -> _Actions:
        """Start keeping a lease alive, or renew it once."""
        if self.closed_by is not None:
            renewal.loss, renewal.cause = LossReason.CLOSED, self.closed_by
            return ()
        renewal.added_at = self._checked_at = now
        self._renewals.setdefault(renewal.lease_id, []).append(renewal)
        self._timeouts[renewal.response_timeout_seconds] += 1
        self._plan(renewal, now)
        return self._settle(now)

    def remove(self, renewal: Renewal, reason: LossReason, now: float) -> _Actions:
        """Stop keeping a lease alive."""
        self._end(renewal, reason)
        return self._settle(now)

    def renewals_of(self, lease_id: int) -> tuple[Renewal, ...]:
        """Return the renewals of a lease. The caller needs no lock."""
        return tuple(self._renewals.get(lease_id, ()))

    def revoked(self, renewals: Iterable[Renewal], now: float) -> _Actions:
        """Mark the renewals of a lease that this client has revoked as lost.

        An immediate timer notifies their subscribers. That keeps the application's callbacks off
        the revoking thread, which may hold a lock that they need.
        """
        for renewal in renewals:
            if not renewal.is_over:
                renewal.loss, renewal.deadline = LossReason.EXPIRED, now
                self._plan(renewal, now)
        return self._settle(now)

    def lose_all(self, now: float) -> _Actions:
        """Mark every lease as lost, because a stray cluster has granted it."""
        return self.revoked(self._all_renewals(), now)

    # Events, reported by the pump

    def on_stream_end(self, error: Exception | None, now: float) -> _Actions:
        """Handle a stream that ended. A denied renewal is no stream failure, so reset backoff."""
        if isinstance(error, PermissionDenied):
            self._backoff.reset()
        return super().on_stream_end(error, now)

    def extra_opened(self, number: int, now: float) -> _Actions:
        if stream := self._streams.get(number):
            stream.is_open = True
            self._probe(stream, now)
        return self._settle(now)

    def extra_received(self, number: int, message: LeaseKeepAliveResponse, now: float) -> _Actions:
        if stream := self._streams.get(number):
            if stream.is_rival:
                self._replace_main(stream, now)
            self._on_response(stream, message, now)
        return self._settle(now)

    def on_extra_stream_end(self, number: int, error: Exception | None, now: float) -> _Actions:
        if stream := self._streams.pop(number, None):
            self._on_failure(stream, error, now)
        return self._settle(now)

    # StreamMachine hooks

    def _wanted(self) -> bool:
        return bool(self._renewals)

    def _on_open(self, now: float) -> None:
        main = self._streams[0]
        main.is_open = True
        if not (self._denied and isinstance(self.last_error, PermissionDenied)):  # a reconnection
            self._make_all_due(now)
        self._dispatch(now)
        if not main.requests:
            self._probe(main, now)

    def _on_message(self, message: LeaseKeepAliveResponse, now: float) -> None:
        self._served(now)
        self._on_response(self._streams[0], message, now)

    def _on_loss(self, error: Exception | None, now: float) -> None:
        lost, self._streams[0] = self._streams[0], RenewalStream()
        if isinstance(error, Unauthenticated) and error._is_rotating:  # logins have their own pace
            self._reopen_at = min(self._reopen_at, now + READ_INTERVAL_SECONDS)
        self._on_failure(lost, error, now)

    def _on_time(self, now: float) -> None:
        self._checked_at = now
        while self._schedule and self._schedule[0][0] <= now:
            time, _, renewal = heapq.heappop(self._schedule)
            if renewal.is_over or time != renewal.scheduled_at:
                continue
            renewal.scheduled_at = _NEVER
            if renewal.loss is not None:  # revoked
                self._end(renewal, renewal.loss)
            elif renewal.deadline <= now:
                denial = self._denied.get(renewal.lease_id)
                is_foreign = isinstance(self.last_error, PermissionDenied)  # for another lease
                renewal.cause = denial or self.last_error
                self._end(renewal, LossReason.after(denial if is_foreign else renewal.cause))
            else:
                self._plan(renewal, now)
        self._close_silent_extras(now)
        if self._race_at() <= now:
            self._race(now)

    def _on_close(self, error: Exception) -> None:
        for renewal in self._all_renewals():
            renewal.cause = error
            self._end(renewal, LossReason.CLOSED)

    def _next_time(self) -> float:
        if not self._renewals:
            return _NEVER
        first = self._schedule[0][0] if self._schedule else _NEVER
        return min(first, self._race_at(), self._checked_at + CHECK_SECONDS)

    def _settle(self, now: float) -> _Actions:
        self._dispatch(now)
        self._next_rival_at = max(self._next_rival_at, now)  # a new lease may shorten the timeout
        return super()._settle(now)

    # Scheduling

    def _all_renewals(self) -> list[Renewal]:
        return list(chain.from_iterable(self._renewals.values()))

    def _plan(self, renewal: Renewal, now: float) -> None:
        """Add the renewal to the backlog if it is due, and schedule its next step."""
        if renewal.next_send <= now:
            renewal.next_send = _NEVER
            self._backlog.add(renewal, now, is_denied=renewal.lease_id in self._denied)
        time = min(renewal.next_send, renewal.deadline)
        if time < renewal.scheduled_at:
            renewal.scheduled_at = time
            heapq.heappush(self._schedule, (time, next(self._order), renewal))

    def _make_due(self, renewal: Renewal, now: float) -> None:
        renewal.next_send = now
        self._plan(renewal, now)

    def _make_all_due(self, now: float) -> None:
        for renewal in self._all_renewals():
            if renewal.lease_id not in self._denied:
                self._make_due(renewal, now)

    def _postpone(self, renewal: Renewal, now: float) -> None:
        """Take the renewal out of the backlog for one response timeout."""
        self._backlog.discard(renewal)
        renewal.next_send = now + renewal.response_timeout_seconds
        self._plan(renewal, now)

    def _end(self, renewal: Renewal, reason: LossReason | None) -> None:
        renewals = self._renewals.get(renewal.lease_id, [])
        if renewal not in renewals:
            return
        renewals.remove(renewal)
        if not renewals:
            del self._renewals[renewal.lease_id]
            self._denied.pop(renewal.lease_id, None)
        self._backlog.discard(renewal)
        self._timeouts -= Counter([renewal.response_timeout_seconds])
        renewal.is_over, renewal.loss = True, renewal.loss or reason
        is_unrenewed = reason in (LossReason.EXPIRED, LossReason.UNANSWERED)
        if is_unrenewed and renewal.cause is None and self.diagnose():
            renewal.cause = self._unanswered("the lease was not renewed", LEASE_LEASE_KEEP_ALIVE)
        self._do(Notify(renewal))
        if not self._renewals:
            self._schedule.clear()
            self._cancel(self._extra_streams())

    @property
    def _timeout_seconds(self) -> float:
        """The shortest response timeout, which applies to every stream."""
        return min(self._timeouts, default=_NEVER)

    # Requests

    def _dispatch(self, now: float) -> None:
        """Send from the backlog. Using the extra streams last leaves the surplus ones idle."""
        backlog, main, timeout_seconds = self._backlog, self._streams[0], self._timeout_seconds
        while backlog and main.has_room(now, timeout_seconds):
            self._renew_first(main, now)
        if not backlog.is_late(now):
            return
        for stream in [each for each in self._extra_streams() if each.has_responded]:
            while stream.has_room(now, timeout_seconds) and backlog.is_late(now):
                self._renew_first(stream, now)

    def _renew_first(self, stream: RenewalStream, now: float) -> None:
        for renewal in self._renew(stream, self._backlog.first().lease_id, now):
            self._postpone(renewal, now)

    def _probe(self, stream: RenewalStream, now: float) -> None:
        """Send a request that no lease relies on. The balancer also awaits a first response."""
        urgent = [self._backlog.first().lease_id] if self._backlog else []
        for lease_id in chain(urgent, self._renewals):
            if lease_id not in self._denied:
                self._renew(stream, lease_id, now, is_probe=True)
                return

    def _renew(
        self, stream: RenewalStream, lease_id: int, now: float, *, is_probe: bool = False
    ) -> tuple[Renewal, ...]:
        """Send a request, and return the renewals that it serves."""
        renewals = tuple(self._renewals[lease_id])
        for renewal in renewals:
            renewal.attempts += 1
            if not is_probe:
                renewal.sent_at = now
        stream.sent(Request(lease_id, now, renewals))
        self._send(LeaseKeepAliveRequest(ID=lease_id), stream.number)
        return renewals

    # Responses

    def _on_response(
        self, stream: RenewalStream, message: LeaseKeepAliveResponse, now: float
    ) -> None:
        if message.TTL > 0:  # the users of a lost lease start over anyway
            self._check_revision(stream, message.header.revision)
        request = stream.responded(message.ID, now)
        if not stream.number:
            self._end_race(now)
        self._denied.pop(message.ID, None)
        for renewal in list(self._renewals.get(message.ID, ())):
            if request is not None and request.sent_at < renewal.added_at:
                continue  # the response may be about an earlier lease with this ID
            if message.TTL <= 0:
                self._end(renewal, LossReason.EXPIRED)
            elif request is not None:
                self._prolong(renewal, message.TTL, request.sent_at, now)
        self._dispatch(now)
        if now >= self._next_growth_at and self._backlog.is_late(now):
            self._grow(now)

    def _check_revision(self, stream: RenewalStream, revision: int) -> None:
        """Look for signs of a restore. Revisions are comparable only within a stream."""
        if revision < stream.revision:
            self._do(SUSPECT_RESTORE)
        stream.revision = revision

    def _prolong(self, renewal: Renewal, ttl_seconds: int, sent_at: float, now: float) -> None:
        if sent_at < renewal.renewed_at:  # a faster stream has overtaken this one
            return
        if renewal.once:
            renewal.renewed_ttl_seconds = ttl_seconds
            self._end(renewal, None)
            return
        timeout_seconds = renewal.response_timeout_seconds
        renewal.record_response(ttl_seconds, sent_at)
        if renewal.response_timeout_seconds != timeout_seconds:
            self._timeouts[renewal.response_timeout_seconds] += 1
            self._timeouts -= Counter([timeout_seconds])
        self._backlog.discard(renewal)
        self._plan(renewal, now)

    # Rivals

    def _race_at(self) -> float:
        """Return the time of the next rival, if the main stream stays silent."""
        main = self._streams[0]
        if not main.in_flight:
            return _NEVER
        return max(main.silent_since + self._timeout_seconds, self._next_rival_at)

    def _race(self, now: float) -> None:
        """Open another rival of the overdue main stream."""
        text = "no response to the keep-alive request"
        self.last_error = self._unanswered(text, LEASE_LEASE_KEEP_ALIVE)
        seconds_left = min(each.deadline for each in self._all_renewals()) - now
        self._do(Doubt(seconds_left))
        self._open_extra(now, is_rival=True)
        timeout = self._timeout_seconds
        self._next_rival_at = now + min(RIVAL_SHARE * max(seconds_left, timeout), timeout)

    def _replace_main(self, rival: RenewalStream, now: float) -> None:
        """Continue on a rival that has responded, and replace the streams that may hang too."""
        self._do(PromoteStream(rival.number))
        self.phase, self._requests, self._served_since = Phase.OPEN, 1, now
        self._streams[0] = self._streams.pop(rival.number)
        rival.number, rival.is_rival = 0, False
        self._end_race(now)
        for stream in self._extra_streams():
            self._cancel([stream])
            self._open_extra(now)
        self._make_all_due(now)

    def _end_race(self, now: float) -> None:
        self._next_rival_at = now
        self._cancel([each for each in self._streams.values() if each.is_rival])

    # Failures

    def _on_failure(self, stream: RenewalStream, error: Exception | None, now: float) -> None:
        """Return the requests of a lost stream to the backlog."""
        if isinstance(error, PermissionDenied) and stream.in_flight:
            self._deny(stream.in_flight[0].lease_id, error, now)
        maybe_applied = not was_not_processed(error, stream.requests)
        for request in stream.in_flight:
            for renewal in request.renewals:
                if not maybe_applied:
                    renewal.attempts -= 1
                is_latest = renewal.sent_at == request.sent_at
                is_awaited = is_latest and renewal.renewed_at < renewal.sent_at
                if is_awaited and not renewal.is_over and renewal.lease_id not in self._denied:
                    self._make_due(renewal, now)
        if isinstance(error, Unauthenticated) and not is_about_token(error):
            self._end_single_renewals(error)

    def _deny(self, lease_id: int, error: PermissionDenied, now: float) -> None:
        """Record that renewing a lease was denied, and fail its single renewals with the error."""
        explain_denial(error, LeaseKeepAliveRequest(ID=lease_id))
        for renewal in list(self._renewals.get(lease_id, ())):
            if renewal.once:
                renewal.cause = error
                self._end(renewal, LossReason.DENIED)
            else:
                self._denied[lease_id] = error
                self._postpone(renewal, now)

    def _end_single_renewals(self, error: Unauthenticated) -> None:
        """Fail all single renewals because the username or password is wrong.

        Periodic renewals continue until their deadline, because the account may be fixed in time.
        """
        for renewal in self._all_renewals():
            if renewal.once:
                renewal.cause = error
                self._end(renewal, LossReason.UNANSWERED)

    # Extra streams

    def _extra_streams(self) -> list[RenewalStream]:
        return list(self._streams.values())[1:]

    def _grow(self, now: float) -> None:
        """Double the streams that respond, and give the new ones time to show their effect."""
        self._next_growth_at = now + WINDOW_SECONDS
        responsive = sum(stream.has_responded for stream in self._streams.values())
        missing = min(2 * responsive, MAX_STREAMS) - len(self._streams)
        for _ in range(min(missing, len(self._backlog))):
            self._open_extra(now)

    def _open_extra(self, now: float, *, is_rival: bool = False) -> None:
        number = next(self._numbers)
        self._streams[number] = RenewalStream(number, now, is_rival)
        self._do(OpenStream(number, is_rival))

    def _close_silent_extras(self, now: float) -> None:
        """Close them without blaming the endpoint, which may only limit its streams."""
        expired_at = now - 2 * self._timeout_seconds
        self._cancel([each for each in self._extra_streams() if each.silent_since <= expired_at])

    def _cancel(self, streams: Iterable[RenewalStream]) -> None:
        for stream in streams:
            del self._streams[stream.number]
            self._do(CancelStream(number=stream.number))
