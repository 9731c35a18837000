"""The overlapping attempts of one idempotent call.

A *hedge* joins a small read within milliseconds, and its failure is ignored. A *retry* follows an
attempt that has failed or is overdue, as the error handler and the retry policy allow.

Rule 1: no attempt is abandoned before the call has its result. The first response is that result.
Rule 2: a write that loses may still be applied, so it counts as an attempt with an unknown outcome.
Rule 3: a retry joins at once if the channel has left the connections of the running attempts.
Rule 4: otherwise they must be overdue, and the retry must be able to end differently. That needs an
unused connection, a proxy that may choose another member, or a proposal that may have been dropped.
Rule 5: retries prolong an overload. So a later request must have got a prompt response, or else the
budget has to pay.
Rule 6: etcd hashes a password even after a cancellation, and a fleet loses its tokens all at once.
So a login must also be *stuck*: its member is silent while another one is prompt, or is itself
prompt and must have dropped the login. A member that responds slowly is busy with passwords.
"""

from contextvars import copy_context
from copy import copy
from dataclasses import replace
from math import inf
from typing import Any, NamedTuple

from google.protobuf.message import Message

from ...balancers.api import PickInfo
from ...protos.errors import Code
from ...protos.etcdserverpb import LeaseGrantResponse, LeaseRevokeRequest
from ...protos.rpcs import AUTH_AUTHENTICATE, LEASE_LEASE_GRANT, LEASE_LEASE_REVOKE
from ..channel.subchannel import State, Subchannel
from ..error_handler.classification import Cause
from ..error_handler.request_kinds import BULKY_BYTES, is_unsafe_to_cancel, is_write
from ..error_handler.retry_policy import MIN_ATTEMPT_SECONDS
from ..errors import CallError
from ..liveness import retries
from ..liveness.limits import OVERDUE_SECONDS, PATIENCE_SECONDS, PROMPT_SECONDS, STALL_SECONDS
from ..metadata import Metadata
from ..runtime import events
from ..runtime.contexts import with_variables
from ..runtime.flow import AttemptCancelled, AttemptFailed, AwaitChange, Flow, Sleep
from ..runtime.in_flight import InFlight
from .api import Proceed
from .call import Call
from .pick import NoOtherEndpoint
from .racer import Racer
from .retry import RetryInterceptor
from .tracker import AttemptTracker, raise_for_write


class RaceParts(NamedTuple):
    """The parts that all races of a client share."""

    tracker: AttemptTracker
    retry: RetryInterceptor
    share: float
    """The largest part of a timeout before an attempt is overdue. 1 means never."""


class Race:
    """The rest of a call whose first attempt has failed or is late."""

    def __init__(
        self, parts: RaceParts, first: Racer, proceed: Proceed, headers: Metadata, request: PickInfo
    ) -> None:
        """``headers`` and ``request`` are the call's, before the later links changed them."""
        self._tracker, self._retry, share = parts
        self._channel = self._tracker.channel
        self._proceed = proceed
        self._call = call = first.call
        self._state = self._tracker.state_of(call)
        self._template = copy(call)
        self._template.headers, self._template.pick_info = headers, request
        timeout = call.deadline - call.started
        self._is_login = call.rpc is AUTH_AUTHENTICATE
        self._is_proposal = is_write(call.rpc, call.request) or self._is_login
        self._is_bulky = request.is_bulky
        self._is_expensive = not call.is_batch and retries.is_expensive(call.rpc, call.request)
        self._delay = inf
        """The seconds without progress after which an attempt is overdue."""
        if self._is_login:  # it outlasts the call that waits for it
            self._delay = retries.login_overdue_after(call.options.timeout, share)
        elif share < 1.0:
            self._delay = retries.overdue_after(timeout, share, is_expensive=self._is_expensive)
        self._doubted: Racer | None = None
        self._sample_at = -inf
        """When a late login may cause another check."""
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
        if racer.is_hedge and was_unsent and racer.sent_at < inf and racer is not self._racers[0]:
            self._tracker.observer.hedged(self._racers[0].call.subchannel.url)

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
            if not isinstance(error, AttemptFailed | NoOtherEndpoint):
                events.unexpected_error(error)
        elif isinstance(error, AttemptFailed):
            self._on_failure(racer.call, error, now)
        elif isinstance(error, NoOtherEndpoint) or (
            isinstance(error, CallError) and not was_sent and racer.has_joined
        ):
            # The retry got no endpoint or token, which must not end the attempts that it joined
            self._not_before = max(self._not_before, now + PROMPT_SECONDS)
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
            self._give_up_at = min(self._give_up_at, now + self._delay if is_open else now)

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
        may_overlap = self._is_login or self._tracker.is_idempotent(call)
        if len(requests) < len(racers) or not may_overlap:
            return inf
        advanced_at = max(each.advanced_at(call.deadline) for each in requests)
        used = [each.call.subchannel for each in racers]
        if advanced_at == -inf and self._not_before < inf and self._start_hedge(used):
            return now
        silent_since = max(advanced_at, racers[-1 if self._doubted else 0].sent_at)
        recheck_at = min(self._report_stall(silent_since, now), now + PROMPT_SECONDS)
        is_final = self._not_before == inf or call.deadline - now < MIN_ATTEMPT_SECONDS
        if self._is_login:
            if not self._is_stuck(racers[-1], now):
                return recheck_at
            if is_final:  # its request outlasts its deadline, and would block the next login
                self._give_up_at = now
        if is_final or self._delay == inf:
            return recheck_at
        if not self._is_approved:
            if now < (due_at := self._retry_at(advanced_at, now)):
                return min(due_at, recheck_at)
            if not self._may_race(used, now):
                return recheck_at
            self._state.add_overdue(used)
            self._ask_policy(now)
        if now < self._not_before:
            return min(self._not_before, recheck_at)
        self._has_permit = self._has_permit or self._retry.try_permit(call)
        if not self._has_permit:
            return recheck_at
        attempt = copy(call)
        attempt.excluded = None if self._may_reuse(used) else used
        self._start(attempt)
        return now

    def _report_stall(self, silent_since: float, now: float) -> float:
        """Tell the channel once about each attempt that makes no progress. Return when to."""
        last = self._racers[-1]
        if last is self._doubted:
            return inf
        stalls_at = silent_since + min(
            self._channel.budget.stall_seconds, self._channel.signal.limit(self._delay)
        )
        # One recent response answers for all the attempts that wait on a connection
        stalls_at = max(stalls_at, last.call.subchannel.liveness.passed_at + PROMPT_SECONDS)
        if now + MIN_ATTEMPT_SECONDS < stalls_at:
            return stalls_at
        self._doubted = last
        self._channel.doubt(last.call.subchannel)
        return inf

    def _is_stuck(self, login: Racer, now: float) -> bool:
        """Apply rule 6, and ask for the evidence that is missing."""
        channel, own = self._channel, login.call.subchannel
        is_overdue = now + MIN_ATTEMPT_SECONDS >= login.sent_at + self._delay
        witnesses = [own]
        if own.liveness.passed_at >= login.sent_at:
            has_spare_cpu = own.liveness.latency.last <= PROMPT_SECONDS
        else:
            # An older response says little, because a fleet's logins reach one member after another
            has_spare_cpu = channel.signal.was_prompt_since(max(login.sent_at, now - STALL_SECONDS))
            if is_overdue:
                witnesses[:0] = (e for e in channel.pool.current.values() if e is not own)
        if login is self._doubted and now >= self._sample_at and not (is_overdue and has_spare_cpu):
            self._sample_at = now + OVERDUE_SECONDS - MIN_ATTEMPT_SECONDS
            # The first two checks cost etcd a small fraction of the login that they may get past
            channel.checks.sample(witnesses, is_free=now < login.sent_at + PATIENCE_SECONDS)
        return is_overdue and has_spare_cpu

    def _waiting(self) -> list[Racer]:
        """Return the attempts on connections that the channel has not left since they began."""
        return [
            each
            for each in self._racers
            if each.call.subchannel.state is not State.ABANDONED
            and not each.sent_at < each.call.subchannel.liveness.ejected_at < inf
        ]

    def _retry_at(self, advanced_at: float, now: float) -> float:
        """Return when the running attempts are overdue, given when bytes last arrived."""
        if not (waiting := self._waiting()):
            return max(now, advanced_at + self._delay)
        if self._is_bulky and len(self._racers) > 1:  # each copy delays all later writes
            return inf
        first, last = waiting[0].sent_at, waiting[-1].sent_at
        subchannel, delay = waiting[-1].call.subchannel, self._delay
        if subchannel.has_proxy and not (self._is_expensive or self._is_login):
            delay /= 2  # the proxy may choose the faulty member several times
        # On slow disks, writes are slow although the signal shows prompt reads
        delay = max(
            self._channel.signal.limit(delay), subchannel.liveness.limit, (last - first) / 2
        )
        return max(last, advanced_at) + delay

    def _may_reuse(self, used: list[Subchannel]) -> bool:
        """Return whether a retry may end differently on a connection that has an attempt.

        Until a proxy is known, the sign is a small read that a much later request has overtaken.
        """
        channel = self._channel
        if self._is_proposal or any(each.has_proxy for each in used):
            return True
        if self._is_expensive or channel.count_ready(besides=used):
            return False
        return channel.signal.was_prompt_since(self._racers[0].sent_at + PROMPT_SECONDS)

    def _may_race(self, used: list[Subchannel], now: float) -> bool:
        """Apply rules 3 to 5 to attempts that are overdue, and pay for the retry."""
        channel, waiting = self._channel, self._waiting()
        if not (channel.count_ready(besides=used) or self._may_reuse(used)):
            return False
        if not waiting or channel.signal.was_prompt_since(waiting[-1].sent_at):
            return True
        # Without a retry, a dropped proposal fails even on a healthy cluster
        return (self._is_proposal and len(used) == 1) or channel.budget.allows(now)

    def _start_hedge(self, used: list[Subchannel]) -> bool:
        """Start the call's only hedge if the budget allows it, and return whether it did."""
        hedge, self._hedge = self._hedge, None
        if hedge is None or self._channel.size < 2 or not self._channel.hedges.spend(hedge.kind):
            return False
        attempt = self._tracker.optional_attempt(self._template, hedge, used)
        self._tracker.state_of(attempt).tried[:0] = self._state.tried
        self._start(attempt, is_hedge=True)
        return True

    def _start(self, attempt: Call, *, is_hedge: bool = False) -> None:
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
        if call.retry == "safe" or call.is_guarded or not self._is_proposal:
            return
        allowed = call.clock() - winner.sent_at + OVERDUE_SECONDS
        for racer in self._racers:
            until, request = min(racer.sent_at + allowed, call.deadline), racer.request
            if request is not None and winner.sent_at < racer.sent_at < inf:
                yield from self._channel.dispatcher.wait_for(lambda: False, until, request)

    def _finish(self, winner: Racer | None, interruption: BaseException | None = None) -> None:
        """Stop the remaining attempts, and record what the race has shown."""
        call = self._call
        self._release_permit()
        won_from = -inf if winner is None else winner.sent_at
        overtaken = Code.CANCELLED if winner and winner.is_hedge else Code.DEADLINE_EXCEEDED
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
