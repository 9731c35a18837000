"""The state machine that renews leases on shared streams and detects lease loss.

It performs no I/O. See stream.py.

Rule 1: deadlines. A lease is due after a third of its TTL. The client tracks a local deadline: the
send time of the last *acknowledged* renewal plus the TTL in its response. The server counts from
when the renewal arrived, so the local deadline is never later than the server's, however long the
response takes. A lease is lost only when its deadline passes. ``now`` includes system sleep but
timers do not, so deadlines are checked every second.

Rule 2: order. Due leases wait in a backlog, and the earliest deadline is sent first. They use the
main stream, and extra streams while that cannot keep up (see renewal_streams.py).

Rule 3: silence. A stream is overdue if it owes a response and is silent for a sixth of the shortest
TTL, or twice as long after a late response. That detects a hung member while there is still time to
retry. An overdue extra stream is canceled. The main stream may only be slow, so it stays open while
*rival* streams race it, on other endpoints if possible. The first to respond is the main stream
from then on. A lease that has waited on any stream for a sixth of its TTL is due again, and so is a
rival. Further rivals need the budget's consent, except when a lease is about to be lost.

Rule 4: probes. An extra stream may be on a hung member, or held back by a limit on concurrent
streams. Until it responds, it gets only one request, for a lease that stays in the backlog.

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
from .renewal import Backlog, LossReason, Renewal
from .renewal_streams import GRACE_SECONDS, RenewalStream, Request, StreamDemand
from .stream import (
    SUSPECT_RESTORE,
    Actions,
    CancelStream,
    Notify,
    OnExtraStream,
    OpenStream,
    SendMessage,
    StreamMachine,
)

_NEVER: Final = float("inf")
RIVALS_PER_TIMEOUT: Final = 4
"""That makes twelve before a lease's deadline, since a proxy may send each to the same member."""
MAX_OPEN_RIVALS: Final = 8
CHECK_SECONDS: Final = 1.0
"""The interval between deadline checks, which bounds how late a loss is noticed after sleep."""

_Actions: TypeAlias = Actions[LeaseKeepAliveRequest]
_Stream: TypeAlias = RenewalStream[Renewal]


class KeepAliveMachine(StreamMachine[LeaseKeepAliveRequest, LeaseKeepAliveResponse]):
    """The keep-alive state of all leases of a client."""

    def __init__(self, random: Random, *, linger_seconds: float = 30.0) -> None:
        super().__init__(random, linger_seconds=linger_seconds)
        self._renewals: dict[int, list[Renewal]] = {}
        """Invariant: no empty lists."""
        self._denied: dict[int, PermissionDenied] = {}
        """Leases whose last renewal was denied. Invariant: each is also in ``_renewals``."""
        self._schedule: list[tuple[float, int, Renewal]] = []
        """A heap of the times at which renewals may be due or lost."""
        self._order = count()
        self._backlog = Backlog()
        self._streams: dict[int, _Stream] = {0: RenewalStream(0)}
        """The main stream and then the extra ones, by number."""
        self._numbers = count(1)
        self._demand = StreamDemand()
        self._timeouts: Counter[float] = Counter()
        """The response timeouts of all renewals."""
        self._timeout_seconds = _NEVER
        """The shortest of them, which applies to every stream."""
        self._rivals: list[_Stream] = []
        """The streams that race the main one, oldest first. Those that have ended stay listed."""
        self._raced_at = -_NEVER
        self._is_slow = False
        self._silence_check_at = _NEVER
        """No stream times out before this. Responses do not move it, which saves timer updates."""
        self._checked_at = 0.0

    # Requests from leases

    def add(self, renewal: Renewal, now: float) -> _Actions:
        """Start keeping a lease alive, or renew it once."""
        if self.closed_by is not None:
            renewal.loss, renewal.cause = LossReason.CLOSED, self.closed_by
            return ()
        renewal.added_at = self._checked_at = now
        self._renewals.setdefault(renewal.lease_id, []).append(renewal)
        self._count_timeout(renewal.response_timeout_seconds, 1)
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
            if stream in self._rivals:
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
        lost, self._streams[0] = self._streams[0], RenewalStream(0)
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
        if self._silence_check_at <= now:
            self._check_silence(now)
        if len(self._streams) > 1 and not self._rivals and self._demand.review_at <= now:
            self._shrink(self._demand.review(now))

    def _on_idle(self) -> None:
        self._streams[0] = RenewalStream(0)

    def _on_close(self, error: Exception) -> None:
        for renewal in self._all_renewals():
            renewal.cause = error
            self._end(renewal, LossReason.CLOSED)

    def _next_time(self) -> float | None:
        if not self._renewals:
            return None
        first = self._schedule[0][0] if self._schedule else _NEVER
        return min(first, self._silence_check_at, self._checked_at + CHECK_SECONDS)

    def _settle(self, now: float) -> _Actions:
        self._dispatch(now)
        self._silence_check_at = max(self._silence_check_at, now)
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
        self._count_timeout(renewal.response_timeout_seconds, -1)
        renewal.is_over, renewal.loss = True, renewal.loss or reason
        is_unrenewed = reason in (LossReason.EXPIRED, LossReason.UNANSWERED)
        if is_unrenewed and renewal.cause is None and self.diagnose():
            renewal.cause = self._unanswered("the lease was not renewed", LEASE_LEASE_KEEP_ALIVE)
        self._do(Notify(renewal))
        if not self._renewals:
            self._schedule.clear()
            self._rivals.clear()
            for stream in self._extra_streams():
                self._cancel(stream)

    def _count_timeout(self, seconds: float, change: int) -> None:
        """Add or remove a renewal's response timeout."""
        self._timeouts[seconds] += change
        if not self._timeouts[seconds]:
            del self._timeouts[seconds]
        if seconds <= self._timeout_seconds:
            before, self._timeout_seconds = self._timeout_seconds, min(self._timeouts or [_NEVER])
            if self._timeout_seconds != before:
                self._schedule_silence_check()

    # Requests

    def _dispatch(self, now: float) -> None:
        """Send from the backlog. Filling the streams in order leaves the surplus ones idle."""
        backlog, streams = self._backlog, self._streams.values()
        if backlog:
            for stream in [each for each in streams if each.is_responsive] or [self._streams[0]]:
                while backlog and stream.has_room(now, self._timeout_seconds):
                    for renewal in self._renew(stream, backlog.first().lease_id, now):
                        self._postpone(renewal, now)
        if not backlog:
            self._demand.discard_sample()
            return
        for stream in streams:
            if stream.is_open and not (stream.is_responsive or stream.in_flight):
                self._probe(stream, now)

    def _probe(self, stream: _Stream, now: float) -> None:
        """Send a request that no lease relies on. The balancer also awaits a first response."""
        urgent = [self._backlog.first().lease_id] if self._backlog else []
        for lease_id in chain(urgent, self._renewals):
            if lease_id not in self._denied:
                self._renew(stream, lease_id, now, is_probe=True)
                return

    def _renew(
        self, stream: _Stream, lease_id: int, now: float, *, is_probe: bool = False
    ) -> tuple[Renewal, ...]:
        """Send a request, and return the renewals that it serves."""
        renewals = tuple(self._renewals[lease_id])
        for renewal in renewals:
            renewal.attempts += 1
            if not is_probe:
                renewal.sent_at = now
        stream.sent(Request(lease_id, now, renewals))
        self._silence_check_at = min(self._silence_check_at, self._check_at(stream))
        message = LeaseKeepAliveRequest(ID=lease_id)
        if stream.number:
            self._do(OnExtraStream(stream.number, SendMessage(message)))
        else:
            self._send(message)
        return renewals

    # Responses

    def _on_response(self, stream: _Stream, message: LeaseKeepAliveResponse, now: float) -> None:
        if message.TTL > 0:  # the users of a lost lease start over anyway
            self._check_revision(stream, message.header.revision)
        busy_seconds = now - stream.silent_since
        request = stream.responded(message.ID, now)
        ask_by = _NEVER
        if request is not None:
            self._demand.record_response(busy_seconds)
            # grpc-proxy responds only when it has renewed the lease on its own schedule
            ask_by = now + self.view.throttle.responded(now - request.sent_at, is_paced=True)
            if not stream.number and (self._rivals or self._is_slow):
                self._is_slow = now - request.sent_at > self._timeout_seconds
                self._end_race()
        if stream.is_retiring and not stream.in_flight:
            self._cancel(stream)
        self._denied.pop(message.ID, None)
        for renewal in list(self._renewals.get(message.ID, ())):
            if request is not None and request.sent_at < renewal.added_at:
                continue  # the response may be about an earlier lease with this ID
            if message.TTL <= 0:
                self._end(renewal, LossReason.EXPIRED)
            elif request is not None:
                self._prolong(renewal, message.TTL, request.sent_at, ask_by, now)
        if self._backlog:
            self._grow(now)

    def _check_revision(self, stream: _Stream, revision: int) -> None:
        """Look for signs of a restore. Revisions are comparable only within a stream."""
        if stream.revision is None or revision < stream.revision:
            self._do(SUSPECT_RESTORE)
        stream.revision = revision

    def _prolong(
        self, renewal: Renewal, ttl_seconds: int, sent_at: float, ask_by: float, now: float
    ) -> None:
        if sent_at >= renewal.renewed_at:  # otherwise a faster stream has overtaken this one
            timeout_seconds = renewal.response_timeout_seconds
            renewal.record_response(ttl_seconds, sent_at)
            renewal.next_send = min(renewal.next_send, ask_by)
            if renewal.response_timeout_seconds != timeout_seconds:
                self._count_timeout(renewal.response_timeout_seconds, 1)
                self._count_timeout(timeout_seconds, -1)
            if renewal.once:
                self._end(renewal, None)
                return
            self._backlog.discard(renewal)
            self._plan(renewal, now)

    # Failures

    def _check_at(self, stream: _Stream) -> float:
        is_raced = self._rivals and not stream.number
        factor = 1 / RIVALS_PER_TIMEOUT if is_raced else 2 if self._is_slow else 1
        return _NEVER if stream in self._rivals else stream.check_at(factor * self._timeout_seconds)

    def _schedule_silence_check(self) -> None:
        self._silence_check_at = min(map(self._check_at, self._streams.values()))

    def _check_silence(self, now: float) -> None:
        for stream in list(self._streams.values()):
            if self._check_at(stream) > now or stream.number not in self._streams:
                continue
            if stream.suspected_at == _NEVER:
                stream.suspected_at = now
            elif stream.number:  # no blame for the endpoint, which may only limit its streams
                self._cancel(stream)
                self._on_failure(stream, None, now)
            else:
                self._race(stream, now)
        self._schedule_silence_check()

    def _race(self, main: _Stream, now: float) -> None:
        """Open another rival of the overdue main stream."""
        text = "no response to the keep-alive request"
        self.last_error = self._unanswered(text, LEASE_LEASE_KEEP_ALIVE)
        main.suspected_at = now + self._timeout_seconds / RIVALS_PER_TIMEOUT - GRACE_SECONDS
        for other in self._extra_streams():  # they may have the same fault, unnoticed so far
            other.is_responsive = False
        left = min((each.deadline for each in self._all_renewals()), default=_NEVER) - now
        waited = now - max(self._raced_at, main.silent_since)
        is_extra = self._rivals and waited < self._timeout_seconds <= left
        if is_extra and not self.view.allows_stream(waited):
            return
        self._raced_at = now
        if len(self._rivals) >= MAX_OPEN_RIVALS:
            self._cancel(self._rivals.pop(0))
        if self._renewals:
            self._rivals.append(self._open_extra(is_rival=True))

    def _replace_main(self, rival: _Stream, now: float) -> None:
        self._promote(rival.number, now)
        silent, self._streams[0] = self._streams[0], self._streams.pop(rival.number)
        self._rivals.remove(rival)
        rival.number = 0
        self._end_race()
        self._on_failure(silent, self.last_error, now)
        self._make_all_due(now)

    def _end_race(self) -> None:
        while self._rivals:
            self._cancel(self._rivals.pop())
        self._schedule_silence_check()

    def _on_failure(self, stream: _Stream, error: Exception | None, now: float) -> None:
        """Return the requests of a lost stream to the backlog."""
        self._demand.discard_sample()
        if isinstance(error, PermissionDenied) and stream.in_flight:
            self._deny(stream.in_flight[0].lease_id, error, now)
        elif stream.revision is not None:  # the others may have the same fault, unnoticed so far
            for other in self._extra_streams():
                other.is_responsive = False
        elif stream.number:
            self._demand.back_off(now)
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

    def _extra_streams(self) -> list[_Stream]:
        return list(self._streams.values())[1:]

    def _grow(self, now: float) -> None:
        """Open more streams if the current ones are too slow for the backlog."""
        seconds_per_response = self._demand.sample(now)
        if seconds_per_response is None:
            return
        if len(self._streams) == 1:
            self._demand.start_period(now)
        needed = self._backlog.required_rate(now) * seconds_per_response
        responsive = sum(stream.is_responsive for stream in self._streams.values())
        missing = self._demand.target(needed, responsive) - len(self._streams)
        for _ in range(min(missing, len(self._backlog))):
            self._open_extra()

    def _open_extra(self, *, is_rival: bool = False) -> _Stream:
        number = next(self._numbers)
        self._streams[number] = RenewalStream(number)
        self._do(OnExtraStream(number, OpenStream(is_rival)))
        return self._streams[number]

    def _shrink(self, needed: int) -> None:
        """Close the streams beyond ``needed``, each after its last response."""
        extras = sorted(self._extra_streams(), key=lambda stream: not stream.is_responsive)
        for stream in extras[needed - 1 :]:
            stream.is_retiring = True
            if not stream.in_flight:
                self._cancel(stream)

    def _cancel(self, stream: _Stream) -> None:
        if self._streams.pop(stream.number, None):
            self._do(OnExtraStream(stream.number, CancelStream()))
