"""The options, events and batches of a watch, as its user sees them."""

from __future__ import annotations

from collections import deque
from collections.abc import Iterable
from dataclasses import dataclass, replace
from enum import Enum
from typing import Any, Final

from ...protos.errors import KEY_NOT_PROVIDED
from ...protos.etcdserverpb import WatchCreateRequest
from ...protos.mvccpb import Event
from ...protos.rpcs import WATCH_WATCH
from ..arguments import flag, revision, seconds, whole_number
from ..errors import InvalidArgument, Refused, WaitTimedOut
from ..interceptors.caller import Caller
from ..interceptors.namespace import KeyPrefix
from ..keys import KeyLike, to_range
from ..results import KeyValue
from .watcher import RawBatch, Watcher

DEFAULT_BUFFER_EVENTS: Final = 4096


class EventType(Enum):
    """What happened to a key."""

    PUT = "put"
    DELETE = "delete"


class WatchFilter(Enum):
    """Events that the server leaves out."""

    NOPUT = "noput"
    NODELETE = "nodelete"


@dataclass(frozen=True, slots=True)
class WatchEvent:
    """A change of one key."""

    type: EventType
    kv: KeyValue
    """The key after the change; for a deletion only ``key`` and ``mod_revision`` are set."""
    prev_kv: KeyValue | None
    """The key before the change: with ``prev_kv=True``, if it existed and is not compacted."""

    @classmethod
    def of(cls, event: Event) -> WatchEvent:
        previous = KeyValue.of(event.prev_kv) if event.HasField("prev_kv") else None
        return cls(_TYPES[event.type], KeyValue.of(event.kv), previous)

    @property
    def key(self) -> bytes:
        return self.kv.key

    @property
    def value(self) -> bytes:
        """The new value; empty for a deletion."""
        return self.kv.value

    @property
    def text(self) -> str:
        """The new value as text. Raises ValueError if it is not UTF-8."""
        return self.kv.text

    def json(self) -> Any:
        """Return what the new value means as JSON. Raises ValueError if it is none."""
        return self.kv.json()

    @property
    def revision(self) -> int:
        """The revision that made the change."""
        return self.kv.mod_revision

    @property
    def is_create(self) -> bool:
        """Whether the key was created, not changed."""
        return self.type is EventType.PUT and self.kv.create_revision == self.kv.mod_revision


_TYPES: Final = {Event.PUT: EventType.PUT, Event.DELETE: EventType.DELETE}


@dataclass(frozen=True, slots=True)
class WatchBatch:
    """The events of one revision that the watch asked for."""

    revision: int
    events: tuple[WatchEvent, ...]
    """Empty: progress; everything up to the revision has been delivered."""

    @property
    def is_progress(self) -> bool:
        """Whether it has no events, and only reports how far the watch has got."""
        return not self.events


@dataclass(frozen=True, slots=True)
class WatchOptions:
    """The checked arguments of ``watch``."""

    request: WatchCreateRequest
    require_leader: bool
    buffer_events: int
    max_outage_seconds: float | None
    timeout_seconds: float
    key_prefix: KeyPrefix | None = None
    """What the request's keys begin with, and those of the events that its user gets do not."""
    stream: str = ""
    known_revision: int = 0
    """A revision that the cluster has certainly reached."""
    tells_resumption: bool = False
    """Whether there is progress whenever another stream serves it."""

    def watcher(self) -> Watcher:
        return Watcher(
            self.request,
            buffer_events=self.buffer_events,
            max_outage_seconds=self.max_outage_seconds,
            known_revision=self.known_revision,
            tells_resumption=self.tells_resumption,
        )


def watch(
    call: Caller,
    key: KeyLike,
    range_end: KeyLike | None = None,
    *,
    prefix: bool = False,
    from_key: bool = False,
    start_revision: int = 0,
    prev_kv: bool = False,
    filters: Iterable[WatchFilter | str] = (),
    progress_notify: bool = False,
    fragment: bool | None = None,
    require_leader: bool = True,
    stream: str = "",
    buffer_events: int = DEFAULT_BUFFER_EVENTS,
    max_outage: float | None = None,
    timeout: float | None = None,
) -> WatchOptions:
    """Return a watch of a key, a range or a prefix; use it in ``with``. See :class:`Watch`.

    ``range_end``, ``prefix``, ``from_key``: the range, as for ``range``. ``start_revision``:
    deliver all events from this revision on; 0: from now on. ``filters``: leave out ``noput`` or
    ``nodelete`` events. ``prev_kv``: add the key as it was before each event.

    ``progress_notify``: have the server report how far the watch has got, after ten minutes without
    an event. ``require_leader``: leave a member that has lost its leader, where the watch would be
    silent. ``max_outage``: end the watch with WatchInterrupted when no member has served it for so
    many seconds; None: never. ``timeout``: seconds for creating it; None: the client's ``timeout``.

    ``stream``: watches with the same name share a stream. A server tells progress only when all
    watches of a stream have caught up, so one that reads a long history should have its own. The
    client keeps a little for each name: use few.

    ``buffer_events``: when so many events wait to be read, the watch pauses: it is cancelled on the
    server, and resumed at the same place when half of them have been read. So a slow consumer needs
    bounded memory (those events, and one response of the server, which has up to 1,000 revisions)
    and does not delay other watches. It loses nothing unless the history that it still needs is
    compacted meanwhile (Compacted).

    ``fragment``: let the server split responses that are larger than its ``--max-request-bytes``
    and 512 KiB (2 MiB together, by default). They are joined here: a revision is always delivered
    whole. None: only if ``max_receive_bytes`` was lowered, because etcd 3.5 takes seconds to split
    25,000 small events. A ``max_receive_bytes`` below that size, or below the largest event with
    its ``prev_kv``, still ends watches with ReplyTooLarge.
    """
    start, end = to_range(key, range_end, prefix, from_key)
    if not start:
        raise _no_key()
    if not isinstance(stream, str):
        raise InvalidArgument(f"stream: a name is needed, not {stream!r}")
    request = WatchCreateRequest(
        key=start,
        range_end=end,
        start_revision=revision("start_revision", start_revision),
        prev_kv=flag("prev_kv", prev_kv),
        filters=_filters(filters),
        progress_notify=flag("progress_notify", progress_notify),
        fragment=call.receive_limited if fragment is None else flag("fragment", fragment),
    )
    return WatchOptions(
        request if call.key_prefix is None else call.key_prefix.add_to(request),
        flag("require_leader", require_leader),
        whole_number("buffer_events", buffer_events, 1),
        seconds("max_outage", max_outage),
        call.resolve_timeout(timeout),
        call.key_prefix,
        stream,
    )


def _no_key() -> Refused:
    """Return the error that reading such a key ends with; etcd would watch another key."""
    row = KEY_NOT_PROVIDED
    advice = "for all keys: prefix=True"
    return Refused(row.text, code=row.code, rpc=WATCH_WATCH.path, advice=advice)


def watch_after(
    call: Caller,
    revision: int,
    key: KeyLike,
    range_end: KeyLike | None = None,
    *,
    prefix: bool = False,
    filters: Iterable[WatchFilter] = (),
    tells_resumption: bool = False,
) -> WatchOptions:
    """Return a watch that continues after a read.

    If the cluster loses its data between the two, the watch raises HistoryLost. With a mere
    ``start_revision`` it would be silent until new revisions have caught up.

    ``tells_resumption``: have progress whenever another stream serves it, and also every ten
    minutes. A store that was restored, and has caught up with its former revision by then, looks
    like the old one; only the data can tell.
    """
    options = watch(
        call,
        key,
        range_end,
        prefix=prefix,
        start_revision=revision + 1,
        filters=filters,
        progress_notify=tells_resumption,
    )
    return replace(options, known_revision=revision, tells_resumption=tells_resumption)


_FILTERS: Final = {
    WatchFilter.NOPUT: WatchCreateRequest.NOPUT,
    WatchFilter.NODELETE: WatchCreateRequest.NODELETE,
}


def _filters(filters: Iterable[WatchFilter | str]) -> list[WatchCreateRequest.FilterType]:
    try:
        return [_FILTERS[WatchFilter(each)] for each in filters]
    except (TypeError, ValueError) as error:
        problem = f"filters: a list of noput, nodelete or both is needed: {error}"
        raise InvalidArgument(problem) from None


class Reading:
    """How far a consumer has read a watch: it may stop in the middle of a revision."""

    def __init__(self, key_prefix: KeyPrefix | None = None) -> None:
        """``key_prefix``: what to remove from the events' keys."""
        self._key_prefix = key_prefix
        self.revision = 0
        """Everything up to here has been read; a new watch continues after it."""
        self._current: deque[WatchEvent] = deque()
        """The events of the current revision that have not been read."""
        self._current_revision = 0

    def begin(self, batch: RawBatch) -> None:
        """Continue with the next revision."""
        if self._key_prefix is not None:
            for event in batch.events:
                self._key_prefix.strip(event.kv)
                if event.HasField("prev_kv"):
                    self._key_prefix.strip(event.prev_kv)
        self._current.extend(map(WatchEvent.of, batch.events))
        self._current_revision = batch.revision
        if not batch.events:
            self._finish()

    def next_event(self) -> WatchEvent | None:
        """Return the next event of the current revision; None: it has no more."""
        if not self._current:
            return None
        event = self._current.popleft()
        if not self._current:
            self._finish()
        return event

    def take_back(self, events: Iterable[WatchEvent]) -> None:
        """Return these events again later, given latest first: the caller did not receive them."""
        for event in events:
            self._current.appendleft(event)
            self._current_revision = event.revision
            self.revision = min(self.revision, event.revision - 1)

    def rest(self) -> WatchBatch | None:
        """Return the unread events of the current revision; None: there are none."""
        return self._batch() if self._current else None

    def batch(self, batch: RawBatch) -> WatchBatch:
        """Return a whole revision."""
        self.begin(batch)
        return self._batch()

    def _batch(self) -> WatchBatch:
        events = tuple(self._current)
        self._current.clear()
        self._finish()
        return WatchBatch(self._current_revision, events)

    def _finish(self) -> None:
        self.revision = max(self.revision, self._current_revision)


def wait_error() -> WaitTimedOut:
    """Return the error for a wait without an event."""
    return WaitTimedOut("no event of the watch in time; the watch goes on")
