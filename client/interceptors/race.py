"""The overlapping attempts of one idempotent call.

A *hedge* joins a small read within milliseconds, and its failure is ignored. A *retry* follows an
attempt that has failed or is overdue, as the error handler and the retry policy allow.

Rule 1: no attempt is abandoned before the call has its result. The first response is that result.
Rule 2: a write that loses may still be applied, so it counts as an attempt with an unknown outcome.
"""

from contextvars import copy_context
from copy import copy
from dataclasses import replace
from math import inf
from typing import Any, Final, NamedTuple

from google.protobuf.message import Message

from ...balancers.api import PickInfo, RequestKind
from ...balancers.budget import Work
from ...protos.errors import Code
from ...protos.etcdserverpb import LeaseGrantResponse, LeaseRevokeRequest
from ...protos.rpcs import AUTH_AUTHENTICATE, LEASE_LEASE_GRANT, LEASE_LEASE_REVOKE
from ..channel.subchannel import State, Subchannel
from ..error_handler.attempt_timeouts import EARLY_SECONDS, STALL_SECONDS, AttemptTimeouts, RaceInfo
from ..error_handler.classification import Cause
from ..error_handler.request_kinds import BULKY_BYTES, is_unsafe_to_cancel, is_write
from ..error_handler.retry_policy import MIN_ATTEMPT_SECONDS
from ..errors import CallError
from ..metadata import Metadata, override
from ..runtime import events
from ..runtime.contexts import with_variables
from ..runtime.flow import REQUIRE_LEADER, AttemptCancelled, AttemptFailed, AwaitChange, Flow, Sleep
from ..runtime.in_flight import InFlight
from .api import Proceed
from .call import Call
from .pick import NoOtherEndpoint
from .racer import Racer
from .retry import RetryInterceptor
from .tracker import AttemptTracker, raise_for_write

RECHECK_SECONDS: Final = 0.25
"""The interval at which a postponed retry is reconsidered."""


class RaceParts(NamedTuple):
    """The parts that all races of a client share."""

    tracker: AttemptTracker
    retry: RetryInterceptor
    timeouts: AttemptTimeouts

    def require_leader(self, attempt: Call) -> None:
        """Keep a read from waiting at a member without a leader, while no retry may race it."""
        is_read = attempt.pick_info and attempt.pick_info.kind is RequestKind.LINEARIZABLE_READ
        if is_read and self.tracker.table.requires_leader:
            attempt.headers = override(REQUIRE_LEADER, attempt.headers)


class Race:
    """The rest of a call whose first attempt has failed or is late."""

    def __init__(
        self, parts: RaceParts, first: Racer, proceed: Proceed, headers: Metadata, request: PickInfo
    ) -> None:
        """``headers`` and ``request`` are the call's, before the later links changed them."""
        self._tracker, self._retry, self._timeouts = self._parts = parts
        self._channel = self._tracker.channel
        self._hedges = self._channel.hedges
        self._proceed = proceed
        self._call = call = first.call
        self._state = self._tracker.state_of(call)
        self._template = copy(call)
        self._template.headers, self._template.pick_info = headers, request
        timeout = call.deadline - call.started
        self._logins = None
        """The checks that must precede a retry, if the call is a login."""
        if call.rpc is AUTH_AUTHENTICATE:  # it outlasts the call that waits for it
            timeout, self._logins = min(timeout, call.options.timeout), self._channel.checks.logins
        self._info = RaceInfo.of(call.rpc, call.request, timeout, is_bulky=request.is_bulky)
        if call.is_batch:
            self._info = self._info._replace(is_expensive=False)
        self._retry_state = self._retry.new_state(call)
        self._racers = [first]
        """The attempts that have not ended, oldest first."""
        self._hedge = replace(request, is_extra=True) if request.is_small else None
        """The description of the call's hedge, until it is sent."""
        self._failed: AttemptFailed | None = None
        self._not_before = -inf
        """The end of the backoff, or ``math.inf`` if there will be no further attempt."""
        self._is_approved = False
        """Whether the retry policy has agreed to the next attempt."""
        self._give_up_at = inf
        self._raced_at = inf
        """When a retry first joined another attempt."""
        self._has_permit = False

    def run(self) -> Flow[Any]:
        """Return the first response, or raise the call's error."""
        try:
            winner = yield from self._find_winner()
            if winner is not None:
                yield from self._await_duplicates(winner)
        except BaseException as error:
            self._finish(None, None if isinstance(error, Exception) else error)
            if isinstance(error, Exception) and self._state.may_have_written:
                raise_for_write(error, self._call)
            raise
        self._finish(winner)
        if winner is None:
            self._retry.give_up(self._call, self._failed)
        return winner.outcome

    def _find_winner(self) -> Flow[Racer | None]:
        racers, clock = self._racers, self._call.clock
        while True:
            seen = self._channel.dispatcher.version
            for racer in list(racers):
                if racer.outcome is None and racer.is_ready(seen, clock()):
                    yield from self._advance(racer)
                self._adopt(racer.call)
                if racer.outcome is not None:
                    racers.remove(racer)
                    if not isinstance(racer.outcome, Exception):
                        return racer
                    self._on_error(racer, racer.outcome)
            now = clock()
            if now >= self._give_up_at or self._channel.closed:
                return None
            if not racers:
                if not (yield from self._back_off(now)):
                    return None
                self._start(copy(self._template))
                continue
            until = min(self._join(now), self._give_up_at, *(each.wake_at for each in racers))
            if until > now:
                awaited = tuple(request for each in racers for request in each.awaited)
                yield AwaitChange(seen, None if until == inf else until - now, awaited)

    def _advance(self, racer: Racer) -> Flow[None]:
        was_unsent = racer.sent_at == inf
        yield from racer.advance(is_alone=len(self._racers) == 1)
        if not was_unsent or racer.sent_at == inf or racer is self._racers[0]:
            return
        if racer.is_hedge:
            self._tracker.observer.hedged(self._racers[0].call.subchannel.url)
        else:
            self._raced_at = min(self._raced_at, racer.sent_at)

    def _adopt(self, attempt: Call) -> None:
        """Carry over to later attempts what the rest of the chain has found out."""
        template = self._template
        if attempt.attempt > template.attempt:
            template.attempt, template.endpoint = attempt.attempt, attempt.endpoint
        if not self._tracker.is_idempotent(attempt):  # an interceptor turned a read into a write
            template.idempotency, template.retry = attempt.idempotency, attempt.retry

    # Failures

    def _on_error(self, racer: Racer, error: Exception) -> None:
        now, was_sent = self._call.clock(), racer.sent_at < inf
        if racer.is_hedge:
            if not was_sent:
                self._hedges.refund()
            if not isinstance(error, AttemptFailed | NoOtherEndpoint):
                events.unexpected_error(error)
        elif isinstance(error, AttemptFailed):
            self._on_failure(racer.call, error, now)
        elif isinstance(error, NoOtherEndpoint) or (
            isinstance(error, CallError) and not was_sent and racer.has_joined
        ):
            # The retry got no endpoint or token, which must not end the attempts that it joined
            self._not_before = max(self._not_before, now + RECHECK_SECONDS)
            self._is_approved = True
        else:
            raise error

    def _on_failure(self, attempt: Call, failed: AttemptFailed, now: float) -> None:
        self._failed, last = failed, self._state.last
        assert last is not None
        if self._retry.handle_failure(attempt, self._state):
            self._ask_policy(now)
            return
        self._not_before = inf
        if last.cause is Cause.REFUSED:
            # A write may be rejected because its duplicate was applied and is about to respond
            is_open = is_write(attempt.rpc, attempt.request) and not attempt.is_guarded
            self._give_up_at = min(
                self._give_up_at, now + is_open * self._timeouts.delay(self._info, now)
            )

    def _ask_policy(self, now: float) -> None:
        if self._not_before < inf:
            running = sum(not each.is_hedge for each in self._racers)
            delay = self._retry.next_delay(self._state, self._retry_state, now, running)
            self._not_before, self._is_approved = inf if delay is None else now + delay, True

    # Further attempts

    def _back_off(self, now: float) -> Flow[bool]:
        """Wait for the next retry while no attempt is running. Return False if there is none."""
        self._release_permit()
        if max(now, self._not_before) >= self._call.deadline:
            return False
        if now < self._not_before:
            with self._call.waiting("backoff"):
                yield Sleep(self._not_before - now)
        self._has_permit = yield from self._retry.acquire_permit(self._call)
        return self._has_permit

    def _join(self, now: float) -> float:
        """Add a hedge or a retry to the running attempts if one is due. Return when to recheck."""
        racers, call = self._racers, self._template
        requests = [each.request for each in racers if each.request and each.sent_at < inf]
        if len(requests) < len(racers) or not self._tracker.is_idempotent(call):
            return inf
        advanced_at = max(each.advanced_at(call.deadline) for each in requests)
        used = [each.call.subchannel for each in racers]
        stall_seconds = self._channel.budget.cluster.suspect_after(STALL_SECONDS, now)
        stalls_at = max(advanced_at, racers[-1].sent_at) + stall_seconds
        if now + MIN_ATTEMPT_SECONDS >= stalls_at:
            self._channel.call_overdue(used[-1], is_bulky=self._info.is_bulky)
            stalls_at = inf
        if self._not_before == inf:
            return inf
        if advanced_at == -inf and self._start_hedge(used, now):
            return now
        due_at = self._retry_at(used, advanced_at, now)
        check_at = self._check_login(due_at, now)
        if now >= due_at and not self._is_approved:
            if call.deadline - now < MIN_ATTEMPT_SECONDS or not self._may_race(used, now):
                return min(stalls_at, now + RECHECK_SECONDS)
            self._state.add_overdue(used)
            self._ask_policy(now)
        due_at = max(due_at, self._not_before)
        if now < due_at:  # a prompt response to another call can bring it forward
            return min(due_at, stalls_at, check_at, now + RECHECK_SECONDS)
        self._has_permit = self._has_permit or self._retry.try_permit(call)
        if not self._has_permit or call.deadline - now < MIN_ATTEMPT_SECONDS:
            return now + RECHECK_SECONDS
        attempt = copy(call)
        attempt.excluded = None if self._info.is_proposal or self._is_proxied(used) else used
        self._start(attempt)
        return now

    def _waiting(self) -> list[Racer]:
        """Return the attempts on connections that the channel has not left."""
        return [each for each in self._racers if each.call.subchannel.state is not State.ABANDONED]

    def _check_login(self, due_at: float, now: float) -> float:
        """Start a login's checks halfway to its retry, which then need not wait for the result.

        Return that time if it is still ahead, or else ``math.inf``.
        """
        if self._logins and not self._is_approved and (waiting := self._waiting()):
            last = waiting[-1]
            check_at = last.sent_at + max((due_at - last.sent_at) / 2, STALL_SECONDS)
            if now + MIN_ATTEMPT_SECONDS < check_at:
                return check_at
            self._logins.examine(last.call.subchannel, last.sent_at)
        return inf

    def _may_race(self, used: list[Subchannel], now: float) -> bool:
        """Return whether the budget allows a retry of the overdue attempts, and pay for it."""
        channel, waiting = self._channel, self._waiting()
        if not waiting:
            return True
        if self._logins:
            return self._logins.is_stuck(waiting[-1].call.subchannel, waiting[-1].sent_at)
        if self._info.is_proposal and len(used) == 1:
            return True  # without a retry, a dropped proposal fails even on a healthy cluster
        is_draw = self._is_proxied(used)
        return channel.budget.allows(Work.RETRY, waiting[-1].sent_at, now, is_draw=is_draw)

    def _retry_at(self, used: list[Subchannel], advanced_at: float, now: float) -> float:
        """Return when the running attempts are overdue, given when bytes last arrived."""
        channel, info = self._channel, self._info
        if info.is_expensive and channel.has_ejected(used):  # it is the member that is slow
            info = info._replace(is_expensive=False)
        elif self._logins and not channel.count_ready(besides=used):
            info = info._replace(is_expensive=False)  # a proxy may choose the same member again
        if (delay := self._timeouts.delay(info, now)) == inf:
            return inf
        sent_at = sorted(each.sent_at for each in self._waiting())
        due_at = now  # the channel has left these members, which is evidence enough
        if sent_at:
            unused, left = channel.count_ready(besides=used), len(used) - len(sent_at)
            info = info._replace(is_proxied=self._is_proxied(used))
            due_at = self._timeouts.retry_at(info, sent_at, channel.size, unused, now, left)
        return max(due_at, advanced_at + delay)

    def _is_proxied(self, used: list[Subchannel]) -> bool:
        """Return whether a connection that has an attempt may take a retry to another member.

        Until a proxy is known, the sign is a small read that a much later request has overtaken.
        """
        channel, info = self._channel, self._info
        if any(each.has_proxy for each in used):
            return True
        if info.is_proposal or info.is_expensive or channel.count_ready(besides=used):
            return False
        return channel.budget.cluster.was_prompt_since(self._racers[0].sent_at + STALL_SECONDS)

    def _start_hedge(self, used: list[Subchannel], now: float) -> bool:
        """Start the call's only hedge if the budget allows it, and return whether it did."""
        hedge, self._hedge = self._hedge, None
        if hedge is None or self._channel.size < 2 or not self._hedges.spend(hedge.kind, now):
            return False
        attempt = self._tracker.optional_attempt(self._template, hedge, used)
        self._tracker.state_of(attempt).tried[:0] = self._state.tried
        self._start(attempt, is_hedge=True)
        return True

    def _start(self, attempt: Call, *, is_hedge: bool = False) -> None:
        if self._timeouts.is_throttled(attempt.clock()):
            self._parts.require_leader(attempt)
        context = copy_context() if self._racers else None
        self._racers.append(Racer(attempt, self._proceed(attempt), context, is_hedge=is_hedge))
        self._is_approved = False

    def _release_permit(self) -> None:
        if self._has_permit:
            self._has_permit = False
            self._retry.release_permit(self._call)

    # The end

    def _await_duplicates(self, winner: Racer) -> Flow[None]:
        """Let later duplicates of an at-least-once write land before the caller's next write."""
        call = self._call
        if call.retry == "safe" or call.is_guarded or not self._info.is_proposal:
            return
        allowed = call.clock() - winner.sent_at + EARLY_SECONDS
        for racer in self._racers:
            until, request = min(racer.sent_at + allowed, call.deadline), racer.request
            if request is not None and winner.sent_at < racer.sent_at < inf:
                yield from self._channel.dispatcher.wait_for(lambda: False, until, request)

    def _finish(self, winner: Racer | None, interruption: BaseException | None = None) -> None:
        """Stop the remaining attempts, and record what the race has shown."""
        call, now = self._call, self._call.clock()
        self._release_permit()
        won_from = -inf if winner is None else winner.sent_at
        has_raced = self._raced_at < inf
        if self._info.is_bulky and has_raced and -inf < won_from < self._raced_at:
            self._timeouts.bulky_race_was_futile(now)
        overtaken = Code.DEADLINE_EXCEEDED
        if winner is not None and winner.is_hedge:
            self._hedges.won()
            overtaken = Code.CANCELLED
        was_large = bool(self._racers and winner and _is_large(winner.outcome))
        while self._racers:
            loser = self._racers.pop(0)
            if loser.sent_at < inf:
                self._tracker.record_loser(loser.call)
            is_overtaken = loser.sent_at < won_from
            code = overtaken if is_overtaken else Code.CANCELLED
            # The bytes of a large response keep a loser's connection busy after the cancellation
            reason = AttemptCancelled(code, is_overtaken or was_large)
            keep = is_unsafe_to_cancel(call.rpc, call.request) or self._clean_up_after(
                loser, winner
            )
            loser.stop(interruption or reason, keep_request=keep)
        call.attempt = self._template.attempt
        call.endpoint = self._template.endpoint if winner is None else winner.call.endpoint

    def _clean_up_after(self, loser: Racer, winner: Racer | None) -> bool:
        """Pass a losing lease grant to a background flow. Return whether one has taken it."""
        call, request = self._template, loser.request
        if call.rpc is not LEASE_LEASE_GRANT or call.request.ID or not (winner and request):
            return False
        flow = self._revoke_surplus(winner.outcome, request)
        try:
            self._channel.dispatcher.spawn(with_variables(copy_context(), flow))
        except RuntimeError, MemoryError:  # no thread could be started
            return False
        return True

    def _revoke_surplus(self, kept: LeaseGrantResponse, request: InFlight) -> Flow[None]:
        """Wait for a losing grant, and revoke its lease. If that fails, the lease expires.

        The attempts cannot share a lease ID instead. A late one would then recreate a lease that
        has ended, and its holder would keep renewing it without noticing that its keys are gone.
        """
        grant, options = self._template, self._template.options
        try:
            surplus = yield from self._channel.dispatcher.response_to(request)
            if surplus.ID != kept.ID and surplus.header.cluster_id == kept.header.cluster_id:
                revoke = LeaseRevokeRequest(ID=surplus.ID)
                call = Call(LEASE_LEASE_REVOKE, revoke, options, grant.clock, options.timeout)
                call.headers = grant.headers
                yield from self._retry.intercept(call, self._proceed)
        except AttemptFailed:
            pass
        except Exception as error:
            events.unexpected_error(error)


def _is_large(response: Any) -> bool:
    """Return whether a response is large. An interceptor may have replaced it with anything."""
    return isinstance(response, Message) and response.ByteSize() > BULKY_BYTES
