"""The state machine that multiplexes watches on one stream and resumes them. No I/O.

See watcher.py for the rules that prevent gaps, creations.py for the pipelining of create requests,
buffers.py for slow consumers, heartbeat.py for silent streams, quirks.py for grpc-proxy and kine,
and streams/stream.py for the stream's lifecycle.

A stream keeps the token that it was opened with, but tokens expire. A watch that is rejected for an
expired token is created on a new stream with a new token. etcd 3.5 reports an expired token as
"permission denied". To tell the two apart, the client reads the same keys with a unary call, which
refreshes its token. The watch ends only if that read is also denied.

If the application supplies the tokens or the password, a valid one may arrive late. A watch that
has been created before waits for the next token, as it would wait out a member outage. A new
watch fails with the rejection, like a unary call.
"""

from copy import replace
from functools import partial
from random import Random
from typing import Final

from ...protos.etcdserverpb import ResponseHeader, WatchCancelRequest, WatchRequest, WatchResponse
from ...protos.rpcs import WATCH_WATCH
from ..error_handler.advice import explain_denial, explain_missing_user
from ..error_handler.classification import is_about_token, was_not_processed
from ..errors import CallError, ConfigError, HistoryLost, PermissionDenied, Unauthenticated
from ..server_profile import Profile
from ..streams.stream import (
    SUSPECT_RESTORE,
    Actions,
    CancelStream,
    Notify,
    Phase,
    SendMessage,
    StreamMachine,
)
from .buffers import Buffers
from .creations import CREATE_TIMEOUT_SECONDS, Creations, probe_for
from .errors import (
    cancellation_error,
    history_diverged,
    history_lost,
    interrupted,
    is_other_cluster,
    stalled,
)
from .failures import FATAL, StreamFailures
from .heartbeat import Heartbeat
from .history import HistoryCheck
from .progress import ProgressRequests
from .quirks import Quirks
from .reads import CheckPermission, Summaries, SummarizeRange
from .silence import Step
from .watcher import NO_ID, RawBatch, Watcher, WatcherState

_NEVER: Final = float("inf")


class WatchMachine(StreamMachine[WatchRequest, WatchResponse]):
    """The state of all watches that share one stream."""

    def __init__(
        self,
        random: Random,
        *,
        has_password: bool = False,
        awaits_tokens: bool = False,
    ) -> None:
        super().__init__(random)
        self._has_password = has_password
        """Whether the client can get new tokens."""
        self._awaits_tokens = awaits_tokens
        """Whether tokens are refreshed externally, so that a new one may arrive at any time."""
        self._denied: dict[Watcher, tuple[CallError, int]] = {}
        """Denied watches whose permission check is in flight, with the error and stream number."""
        self._opened = 0
        """The sequence number of the latest stream."""
        self._failures = StreamFailures(has_password=has_password)
        self._quirks = Quirks(random)
        self._creations = Creations(self._quirks)
        self._live: dict[int, Watcher] = {}
        self._buffers = Buffers(self._live)
        self._progress = ProgressRequests(random)
        self._heartbeat = Heartbeat(
            random, self._quirks, self._creations, self._progress, self._live, self._actions.append
        )
        self._history = HistoryCheck()
        self._outage_check_at = _NEVER
        """Invariant: no later than the earliest ``max_outage`` deadline of any unserved watch."""

    # Requests from watches

    def add(self, watcher: Watcher, now: float) -> Actions[WatchRequest]:
        """Start a watch."""
        if self.closed_by is not None:
            watcher.end(self.closed_by)
            self._do(Notify(watcher))
        else:
            self._mark_down(watcher, now)
            self._enqueue(watcher, now)
        return self._settle(now)

    def remove(self, watcher: Watcher, now: float) -> Actions[WatchRequest]:
        """End a watch that the application has closed."""
        self._end(watcher, None)
        watcher.discard()
        return self._settle(now)

    def take(
        self, watcher: Watcher, now: float, events: int = 1
    ) -> tuple[RawBatch | None, Actions[WatchRequest]]:
        """Remove and return a watch's oldest revisions; see :meth:`.Watcher.take`."""
        batch = watcher.take(events)
        if batch is not None and watcher.state is not WatcherState.ENDED:
            self._buffers.size_bytes -= batch.size_bytes
        if watcher.state is not WatcherState.PAUSED or not self._try_resume(watcher, now):
            return batch, ()
        return batch, self._settle(now)

    @property
    def has_reliable_progress(self) -> bool:
        return self._progress.is_reliable

    def ask_progress(self, watcher: Watcher, now: float) -> Actions[WatchRequest]:
        """Request progress for a watch. It arrives as a batch without events."""
        if watcher.state is WatcherState.ENDED:
            return ()
        self._progress.add(watcher)
        self._request_progress(now)
        return self._settle(now)

    # Results of the machine's actions

    def revision_read(self, header: ResponseHeader | None, now: float) -> Actions[WatchRequest]:
        """End the watches whose history was lost. ``header`` is None if the read failed."""
        lost = self._history.compare(header, now)
        if header is not None:
            for watcher, known_revision in lost:
                self._end(watcher, history_lost(watcher, known_revision, header))
            self._check_history()
            if self.phase is Phase.OPEN and self._creations:
                self._create_next(now)
        return self._settle(now)

    def on_rewind(self, revision: int, now: float) -> Actions[WatchRequest]:
        """Check the watches that are ahead of a restored cluster. A proxy keeps them open."""
        for watcher in self._live.values():
            if watcher.known_revision > revision:
                self._history.add(watcher)
        self._check_history()
        return self._settle(now)

    def permission_checked(
        self, watcher: Watcher, error: Exception | None, now: float
    ) -> Actions[WatchRequest]:
        """End a denied watch, or re-create it with a new token if its keys are readable."""
        if watcher in self._denied:
            denial, stream = self._denied.pop(watcher)
            if isinstance(error, PermissionDenied):
                self._end(watcher, denial)
            elif isinstance(error, FATAL) and not self._survives(watcher, error):
                self._end(watcher, error)
            elif error is None and not watcher.token_rejections.add(now):
                self._end(watcher, denial)
            else:
                if stream == self._opened:  # otherwise the stream has already been replaced
                    self._reopen(CancelStream(token_refused=error is None), None, now)
                self._enqueue(watcher, now, goes_last=True)
        return self._settle(now)

    def range_summarized(self, summaries: Summaries, now: float) -> Actions[WatchRequest]:
        """Compare a silent watch with the store. grpc-proxy may have hidden a restore from it."""
        watcher, current = self._quirks.silences.finish_read(summaries, now), summaries.current
        if watcher is not None and current is not None:
            if is_other_cluster(watcher, current.header):
                self._end(watcher, history_lost(watcher, watcher.known_revision, current.header))
            elif current.header.revision < watcher.known_revision:
                self._history.add(watcher)
                self._check_history()
        return self._settle(now)

    def version_read(self, stream: int, version: str | None, now: float) -> Actions[WatchRequest]:
        """Request progress. The server version determines how to interpret the response."""
        if stream == self._opened and self.phase is Phase.OPEN:
            self._progress.version_read(version)
            self._request_progress(now)
        return self._settle(now)

    # StreamMachine hooks

    def _wanted(self) -> bool:
        return bool(self._creations or self._live or self._denied or self._buffers.pausing)

    def _on_open(self, now: float) -> None:
        self._opened += 1
        self._heartbeat.start(self.view, now)
        self._quirks.stream_opened(self.view.profile)
        # A backlog of created responses makes etcd more likely to skip fragmentation
        self._creations.stream_opened(may_pipeline=not self._failures.oversized)
        self._create_next(now)

    def _on_message(self, message: WatchResponse, now: float) -> None:
        self._heartbeat.heard(message, now)
        if message.created:
            self._on_created(message, now)
        elif message.canceled:
            self._on_canceled(message, now)
        elif message.watch_id == NO_ID:
            self._on_requested_progress(message, now)
        elif watcher := self._live.get(message.watch_id):
            self._on_events(watcher, message, now)
        # Any other watch has been canceled already, and these events were in flight

    def _on_loss(self, error: Exception | None, now: float) -> None:
        self._heartbeat.stream_lost()
        orphans = self._creations.stream_lost()
        if was_not_processed(error, self._requests):
            for watcher in orphans:
                watcher.attempts -= 1
        orphans += self._live.values()
        self._live.clear()
        self._progress.reset()
        for watcher in orphans:
            watcher.interrupt()
            if watcher.state is WatcherState.LIVE:
                self._mark_down(watcher, now)
            if watcher.state is not WatcherState.ENDED:
                watcher.state = WatcherState.WAITING
                self._creations.add(watcher)
        while self._buffers.pausing:
            self._try_resume(self._buffers.pausing.popitem()[1], now)
        waiting = self._creations.watchers
        for watcher in waiting:
            watcher.is_unblocking = False
        if self._failures.is_final(error, waiting, now):
            for watcher in [each for each in waiting if not self._survives(each, error)]:
                self._end(watcher, error)

    def _on_time(self, now: float) -> None:
        if self._outage_check_at <= now:
            self._end_outages(now)
        if self._creations.deadline <= now:
            self._on_create_deadline(now)
        if self._history.retry_at <= now:
            self._history.retry_at = _NEVER
            self._check_history()
        while step := self._quirks.silences.next_step(now):
            match step:
                case SummarizeRange():
                    self._do(replace(step, then=self.range_summarized))
                case Step.RECREATE, watcher:
                    self._recreate(watcher, now)
                case _, watcher:
                    self._end(watcher, stalled(watcher))
        self._on_progress_timers(now)
        if self._heartbeat.due_at <= now:
            self._on_heartbeat(now)

    def _on_create_deadline(self, now: float) -> None:
        """Leave a stream that creates no watch, unless the heartbeat is dealing with it."""
        if self._heartbeat.is_waiting or not self._heartbeat.try_give_up(now):
            self._creations.postpone_deadline(now)
        else:
            self._abandon_stream(f"watch not created within {CREATE_TIMEOUT_SECONDS} s", now)

    def _on_heartbeat(self, now: float) -> None:
        self._probe_if_unknown(now)  # it serves as the question
        if not self._wanted():
            self._heartbeat.rest(now)
        elif self._heartbeat.advance(self.view, now):
            self._abandon_stream("no response on the stream", now)

    def _abandon_stream(self, reason: str, now: float) -> None:
        self._reopen(CancelStream(unanswered=True), self._unanswered(reason, WATCH_WATCH), now)

    def _on_progress_timers(self, now: float) -> None:
        self._progress.start_refresh_if_due(now, has_watches=bool(self._live))
        if self._progress.expire_request(now) and self._quirks.profile is Profile.ETCD:
            self._unblock_progress(now)
        self._request_progress(now)

    def _on_close(self, error: Exception) -> None:
        self._heartbeat.stop()
        for watcher in [*self._not_served(), *self._live.values(), *self._buffers.paused]:
            self._end(watcher, error)

    def _next_time(self) -> float:
        return min(
            self._outage_check_at,
            self._heartbeat.due_at,
            self._creations.deadline,
            self._history.retry_at,
            self._quirks.silences.due_at,
            self._progress.refresh_at,
            self._progress.overdue_at,
        )

    # Responses from the server

    def _on_created(self, response: WatchResponse, now: float) -> None:
        was_proxied = self._quirks.is_proxied
        watcher = self._creations.finish(response, now)
        self._served(now)
        if self._quirks.profile is Profile.EMULATION:
            self._progress.distrust()
        if self._quirks.is_proxied and not was_proxied:
            for shared in [each for each in self._live.values() if each.private is None]:
                self._recreate(shared, now)
        if response.canceled:
            self._recreate_silenced(response.watch_id, now)
        if watcher is None or watcher.state is WatcherState.ENDED:
            if not response.canceled:
                self._cancel_on_server(response.watch_id)
        elif response.canceled:
            self._on_rejected(watcher, cancellation_error(response), now)
        elif is_other_cluster(watcher, response.header):
            self._cancel_on_server(response.watch_id)
            self._end(watcher, history_lost(watcher, watcher.known_revision, response.header))
        elif self._quirks.may_skip_events(watcher, response.header):
            self._cancel_on_server(response.watch_id)
            self._enqueue(watcher, now)
        else:
            self._on_accepted(watcher, response, now)
        if self.phase is Phase.OPEN:
            self._create_next(now)

    def _on_accepted(self, watcher: Watcher, response: WatchResponse, now: float) -> None:
        self._failures.token_rejections.clear()
        is_behind = response.header.revision < watcher.known_revision
        watcher.accept(response.watch_id, response.header)
        self._live[response.watch_id] = watcher
        self._progress.schedule_refresh(now)
        self._quirks.accepted(watcher, now)
        self._do(Notify(watcher))
        if is_behind:
            self._history.add(watcher)
            self._check_history()

    def _on_canceled(self, response: WatchResponse, now: float) -> None:
        if paused := self._buffers.pausing.pop(response.watch_id, None):
            self._try_resume(paused, now)
        watcher = self._live.pop(response.watch_id, None)
        if watcher is None:
            return
        watcher.interrupt()
        self._mark_down(watcher, now)
        if response.compact_revision:
            # Until a compacted watch is canceled, etcd drops the stream's progress requests
            self._cancel_on_server(response.watch_id)
        if watcher.replay.skip_compacted(response.compact_revision, watcher.next_revision):
            self._enqueue(watcher, now)
        else:
            self._on_rejected(watcher, cancellation_error(response), now)

    def _on_rejected(self, watcher: Watcher, error: CallError, now: float) -> None:
        """End a watch that the server rejected, unless a new token may help."""
        explain_denial(error, watcher.request)
        watcher.state = WatcherState.WAITING
        watcher.is_unblocking = False
        is_widened = watcher.private is not None and watcher.private.surplus_from is not None
        if is_widened and isinstance(error, PermissionDenied):
            watcher.must_share = True
            self._enqueue(watcher, now)
        elif not self._has_password:
            if self.view.has_certificate:
                explain_missing_user(error)
            self._end(watcher, error)
        elif is_about_token(error) and (
            self._survives(watcher, error) or watcher.token_rejections.add(now)
        ):
            self._reopen(CancelStream(token_refused=True), None, now)
            self.last_error = error
            self._enqueue(watcher, now, goes_last=True)
        elif isinstance(error, PermissionDenied):
            self._denied[watcher] = error, self._opened
            keys = watcher.request
            report = partial(self.permission_checked, watcher)
            self._do(CheckPermission(keys.key, keys.range_end, then=report))
        else:
            self._end(watcher, error)

    def _survives(self, watcher: Watcher, error: Exception | None) -> bool:
        """Return whether a watch survives an error, as a new token or certificate may arrive."""
        awaits_token = self._awaits_tokens and isinstance(error, Unauthenticated)
        return watcher.created and (awaits_token or isinstance(error, ConfigError))

    def _recreate_silenced(self, watch_id: int, now: float) -> None:
        """Re-create the watch that shares its ID with a rejected create request.

        etcd 3.5 rejects an unauthorized watch with ID 0 instead of -1, and then stops sending
        events for the existing watch with that ID.
        """
        if watcher := self._live.get(watch_id):
            self._recreate(watcher, now)

    def _on_requested_progress(self, response: WatchResponse, now: float) -> None:
        header, live = response.header, self._live.values()
        for watcher, proven, is_requested in self._progress.record_response(header.revision, live):
            self._on_progress(watcher, proven, header, is_visible=is_requested)
        self._request_progress(now)

    def _on_progress(
        self, watcher: Watcher, proven: int | None, header: ResponseHeader, *, is_visible: bool
    ) -> None:
        """Advance a watch to the revision that a progress message proves, if it proves any."""
        if proven is not None:
            replay = watcher.replay
            if replay.is_pending and not replay.matches_progress(proven, watcher.next_revision):
                self._end(watcher, history_diverged(watcher, header))
                return
            watcher.progressed(proven)
        if is_visible:
            watcher.queue_progress()
            self._do(Notify(watcher))

    def _on_events(self, watcher: Watcher, response: WatchResponse, now: float) -> None:
        header, complete = response.header, not response.fragment
        events = watcher.visible(response.events)
        if not complete:
            self._creations.postpone_deadline(now)
        self._quirks.heard(watcher, response, now)
        if complete and not response.events:
            watcher.header = header
            proven = self._quirks.proven_by(watcher, header, now)
            self._on_progress(watcher, proven, header, is_visible=watcher.request.progress_notify)
        elif watcher.replay.is_pending and not watcher.replay.matches_events(
            events, watcher.next_revision, complete=complete
        ):
            self._end(watcher, history_diverged(watcher, header))
        elif watcher.retries_for_prev_kv(events):
            self._recreate(watcher, now)
        else:
            bytes_before, was_far_behind = watcher.buffered_bytes, watcher.is_far_behind(header)
            # One response of history can exceed the limit on events. A pause would make the server
            # read the next one twice, so a consumer gets the chance to keep up.
            may_exceed = was_far_behind and not watcher.is_full(self._buffers.limit_for(watcher))
            if watcher.append(events, header, response.ByteSize(), complete=complete):
                self._buffers.size_bytes += watcher.buffered_bytes - bytes_before
                self._do(Notify(watcher))
                if watcher.is_full(self._buffers.limit_for(watcher), ignores_count=may_exceed):
                    self._pause(watcher)
                elif was_far_behind and self._quirks.may_be_merged(watcher, header):
                    self._recreate(watcher, now)

    # Requests to the server

    def _enqueue(self, watcher: Watcher, now: float, *, goes_last: bool = False) -> None:
        watcher.state = WatcherState.WAITING
        self._creations.add(watcher, goes_last=goes_last)
        if self.phase is Phase.OPEN:
            self._create_next(now)

    def _create_next(self, now: float) -> None:
        if resuming := self._creations.try_start_probe_before_replay(self._opened):
            self._probe(resuming, now)
        while started := self._creations.start_next(now):
            watcher, watch_id = started
            watcher.attempts += 1
            watcher.requests_before = self._progress.sent
            request = watcher.creation(self._opened, watch_id, self._quirks.nonce())
            self._send(WatchRequest(create_request=request))
        if self._quirks.expected is Profile.EMULATION:
            self._history.add_new(self._creations.awaiting_revision)
            self._check_history()
        if not self._creations:
            self._failures.record_resumption(now)
            self._request_progress(now)

    def _probe(self, watcher: Watcher, now: float) -> None:
        """Create and cancel a watch on the same keys, whose ID reveals grpc-proxy."""
        probe = probe_for(watcher)
        self._enqueue(probe, now)
        self._end(probe, None)

    def _probe_if_unknown(self, now: float) -> None:
        if self._live and self._creations.try_start_probe():
            self._probe(next(iter(self._live.values())), now)

    def _request_progress(self, now: float) -> None:
        if not self._quirks.takes_progress_requests:
            if self._progress.is_due:
                self._probe_if_unknown(now)  # its response leads back here
            return
        action = self._progress.next_action(self._opened, now)
        if isinstance(action, SendMessage):
            self._send(action.message)
        elif action is not None:
            self._do(replace(action, then=partial(self.version_read, action.stream)))

    def _unblock_progress(self, now: float) -> None:
        """Re-create the watches that keep an idle server from responding to progress requests.

        A server drops the requests while any watch starts at a future revision (etcd PR 20229).
        That includes the usual watch after a read, until the next write. Starting it one revision
        earlier lifts the block.
        """
        live = self._live.values()
        latest = max((watcher.known_revision for watcher in live), default=0)
        if not (self._progress.is_wanted or any(w.next_revision <= latest for w in live)):
            return
        for watcher in [w for w in live if w.replay.start == latest + 1]:
            watcher.is_unblocking = True
            self._recreate(watcher, now)
            self._progress.refresh()

    def _cancel_on_server(self, watch_id: int) -> None:
        self._send(WatchRequest(cancel_request=WatchCancelRequest(watch_id=watch_id)))

    def _cancel_live(self, watcher: Watcher) -> None:
        if self._live.get(watcher.watch_id) is watcher:
            del self._live[watcher.watch_id]
            self._cancel_on_server(watcher.watch_id)

    def _recreate(self, watcher: Watcher, now: float) -> None:
        """Cancel a live watch on the server, and re-create it at its position."""
        self._cancel_live(watcher)
        watcher.interrupt()
        self._mark_down(watcher, now)
        self._enqueue(watcher, now)

    def _pause(self, watcher: Watcher) -> None:
        self._buffers.pause(watcher)
        self._cancel_live(watcher)
        watcher.interrupt()
        watcher.state = WatcherState.PAUSED

    def _try_resume(self, watcher: Watcher, now: float) -> bool:
        """Re-create a paused watch if it has room, and return whether it was re-created."""
        if has_room := self._buffers.try_resume(watcher):
            self._mark_down(watcher, now)
            self._enqueue(watcher, now)
        return has_room

    def _check_history(self) -> None:
        if read := self._history.try_start_read(self._quirks.expected):
            self._do(replace(read, then=self.revision_read))

    # Internals

    def _end(self, watcher: Watcher, error: Exception | None) -> None:
        """End a watch, and cancel it on the server now or when its create response arrives."""
        if watcher.state is not WatcherState.ENDED:
            self._buffers.size_bytes -= watcher.buffered_bytes
        self._creations.discard(watcher)
        self._cancel_live(watcher)
        self._buffers.paused.discard(watcher)
        self._denied.pop(watcher, None)
        self._history.discard(watcher)
        self._quirks.silences.discard(watcher)
        self._progress.discard(watcher)
        watcher.end(error)
        self._do(Notify(watcher))
        if isinstance(error, HistoryLost):
            self._do(SUSPECT_RESTORE)

    def _mark_down(self, watcher: Watcher, now: float) -> None:
        """Record the start of a watch's outage."""
        watcher.down_since = now
        self._outage_check_at = min(self._outage_check_at, _outage_ends(watcher))

    def _end_outages(self, now: float) -> None:
        for watcher in [w for w in self._not_served() if _outage_ends(w) <= now]:
            self._end(watcher, interrupted(watcher, self.last_error))
        self._outage_check_at = min(map(_outage_ends, self._not_served()), default=_NEVER)

    def _not_served(self) -> list[Watcher]:
        """Return the watches that should be live but currently are not."""
        waiting = [w for w in self._creations.watchers if w.state is not WatcherState.ENDED]
        return [*waiting, *self._denied]


def _outage_ends(watcher: Watcher) -> float:
    limit = watcher.max_outage_seconds
    return _NEVER if limit is None else watcher.down_since + limit
