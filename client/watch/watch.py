"""Watch options, and the events and batches that a watch delivers."""

from collections.abc import Iterable
from dataclasses import dataclass, replace
from enum import Enum
from typing import Any, Final

from ...protos.errors import KEY_NOT_PROVIDED
from ...protos.etcdserverpb import WatchCreateRequest
from ...protos.mvccpb import Event
from ...protos.rpcs import WATCH_WATCH
from ..arguments import Duration, flag, revision, seconds, whole_number
from ..errors import InvalidArgument, Refused, WaitTimedOut
from ..interceptors.caller import Caller
from ..interceptors.namespace import NamespaceInterceptor
from ..keys import KeyLike, to_range
from ..results import KeyValue, draft_of
from . import DEFAULT_BUFFER_BYTES, DEFAULT_BUFFER_EVENTS
from .watcher import Watcher


class EventType(Enum):
    """The kind of change that a :class:`WatchEvent` describes."""

    PUT = "put"
    """The key was created or updated."""
    DELETE = "delete"
    """The key was deleted, or its lease expired or was revoked."""


class WatchFilter(Enum):
    """A server-side filter that excludes one type of event from a watch."""

    NOPUT = "noput"
    """Exclude put events."""
    NODELETE = "nodelete"
    """Exclude delete events."""


@dataclass(frozen=True, slots=True)
class WatchEvent:
    """A change to one key."""

    type: EventType
    """Whether the change is a put or a delete."""
    kv: KeyValue
    """The key after the change. For a delete, only ``key`` and ``mod_revision`` are set."""
    prev_kv: KeyValue | None
    """The key before the change.

    None if the watch was opened without ``prev_kv=True``, the key did not exist, or the previous
    revision has been compacted.
    """

    @property
    def key(self) -> bytes:
        """The key that changed."""
        return self.kv.key

    @property
    def value(self) -> bytes:
        """The new value. Empty for a delete."""
        return self.kv.value

    @property
    def text(self) -> str:
        """The new value, decoded as UTF-8.

        Raises:
            ValueError: The value is not valid UTF-8.
        """
        return self.kv.text

    def json(self) -> Any:
        """Parse the new value as JSON.

        Returns:
            The decoded JSON value.

        Raises:
            ValueError: The value is not valid UTF-8 or not valid JSON. This includes the empty
                value of a delete.
        """
        return self.kv.json()

    @property
    def revision(self) -> int:
        """The revision of the change."""
        return self.kv.mod_revision

    @property
    def is_put(self) -> bool:
        """Whether this event created or updated the key."""
        return self.type is EventType.PUT

    @property
    def is_delete(self) -> bool:
        """Whether this event deleted the key, which includes the expiry of its lease."""
        return self.type is EventType.DELETE

    @property
    def is_create(self) -> bool:
        """Whether this event is a put that created the key."""
        return self.type is EventType.PUT and self.kv.create_revision == self.kv.mod_revision


_TYPES: Final = {Event.PUT: EventType.PUT, Event.DELETE: EventType.DELETE}
_WatchEventDraft: Final = draft_of(WatchEvent)


def to_events(events: Iterable[Event], *, has_prev_kv: bool) -> list[WatchEvent]:
    """Convert protobuf events. ``has_prev_kv`` is whether the watch asked for previous values."""
    converted: list[WatchEvent] = []
    to_key_value = KeyValue.of
    for event in events:
        draft = _WatchEventDraft()
        draft.type = _TYPES[event.type]
        draft.kv = to_key_value(event.kv)
        is_set = has_prev_kv and event.HasField("prev_kv")
        draft.prev_kv = to_key_value(event.prev_kv) if is_set else None
        draft.__class__ = WatchEvent
        converted.append(draft)
    return converted


@dataclass(frozen=True, slots=True)
class WatchBatch:
    """All events of one revision that match a watch, or a progress notification."""

    revision: int
    """The revision of the events. Every matching event up to this revision has been delivered."""
    events: tuple[WatchEvent, ...]
    """The events in order. Empty for a progress notification."""

    @property
    def is_progress(self) -> bool:
        """Whether this batch is a progress notification, which has no events."""
        return not self.events


@dataclass(frozen=True, slots=True)
class Resumption(WatchBatch):
    """The progress notification of a recipe's watch that has resumed, possibly after a restore."""

    quiet_after: int
    """The watch verifies that it has no event after this revision, up to ``revision`` (replay.py).

    It raises HistoryLost if it finds one, and yields another Resumption if it cannot finish.
    """


@dataclass(frozen=True, slots=True)
class WatchOptions:
    """The validated arguments of :func:`watch`."""

    request: WatchCreateRequest
    require_leader: bool
    buffer_events: int
    max_outage_seconds: float | None
    timeout_seconds: float
    key_prefix: NamespaceInterceptor | None = None
    """The namespace prefix, which is added to the request's keys and stripped from event keys."""
    stream: str = ""
    known_revision: int = 0
    """A revision that the cluster is known to have reached."""
    notify_resumed: bool = False
    """Whether to deliver a progress notification each time the watch resumes."""
    buffer_bytes: int = DEFAULT_BUFFER_BYTES
    may_fragment: bool = True
    """Whether the watch may enable fragmentation after it has received large events."""

    def watcher(self) -> Watcher:
        markers = self.key_prefix.markers if self.key_prefix else None
        has_markers = markers and markers.may_be_in(self.request.key, self.request.range_end)
        return Watcher(
            self.request,
            buffer_events=self.buffer_events,
            buffer_bytes=self.buffer_bytes,
            may_fragment=self.may_fragment,
            max_outage_seconds=self.max_outage_seconds,
            known_revision=self.known_revision,
            notify_resumed=self.notify_resumed,
            is_hidden=markers.is_marker if markers and has_markers else None,
        )


def watch(
    caller: Caller,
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
    buffer_bytes: int = DEFAULT_BUFFER_BYTES,
    max_outage: Duration | None = None,
    timeout: Duration | None = None,
) -> WatchOptions:
    """Validate the arguments of a watch and return its options."""
    start, end = to_range(key, range_end, prefix, from_key)
    if not start:
        raise _no_key()
    if not isinstance(stream, str):
        raise InvalidArgument(f"stream must be a str; got {stream!r}")
    request = WatchCreateRequest(
        key=start,
        range_end=end,
        start_revision=revision("start_revision", start_revision),
        prev_kv=flag("prev_kv", prev_kv),
        filters=_filters(filters),
        progress_notify=flag("progress_notify", progress_notify),
        fragment=caller.receive_limited if fragment is None else flag("fragment", fragment),
    )
    return WatchOptions(
        request if caller.key_prefix is None else caller.key_prefix.add_to(request),
        flag("require_leader", require_leader),
        whole_number("buffer_events", buffer_events, 1),
        seconds("max_outage", max_outage),
        caller.resolve_timeout(timeout),
        caller.key_prefix,
        stream,
        known_revision=_known_revision(caller, request.start_revision),
        buffer_bytes=whole_number("buffer_bytes", buffer_bytes, 1),
        may_fragment=fragment is None,
    )


def _known_revision(caller: Caller, start_revision: int) -> int:
    """Return the latest revision before a watch's start that this client has seen.

    A cluster below it has lost data. A start revision beyond it may just be in the future.
    """
    return min(start_revision - 1, caller.channel.history.revision) if start_revision else 0


def _no_key() -> Refused:
    """Return the error that a read of the empty key raises. etcd would watch a different key."""
    row = KEY_NOT_PROVIDED
    advice = "for all keys: prefix=True"
    return Refused(row.text, code=row.code, rpc=WATCH_WATCH.path, advice=advice)


def watch_after(
    caller: Caller,
    revision: int,
    key: KeyLike,
    range_end: KeyLike | None = None,
    *,
    prefix: bool = False,
    filters: Iterable[WatchFilter] = (),
    notify_resumed: bool = False,
) -> WatchOptions:
    """Return the options for a watch that continues after a read at ``revision``.

    If the cluster loses data between the read and the watch, the watch raises HistoryLost. With
    only ``start_revision``, it would stay silent until the cluster reached that revision again.

    ``notify_resumed`` requests a :class:`Resumption` each time the watch resumes, and a progress
    notification every ten minutes. A restored store that has caught up with its former revision
    looks like the original, so the caller can detect the restore only by comparing data.
    """
    options = watch(
        caller, key, range_end, prefix=prefix, filters=filters, progress_notify=notify_resumed
    )
    options.request.start_revision = revision + 1
    return replace(options, known_revision=revision, notify_resumed=notify_resumed)


_FILTERS: Final = {
    WatchFilter.NOPUT: WatchCreateRequest.NOPUT,
    WatchFilter.NODELETE: WatchCreateRequest.NODELETE,
}


def _filters(filters: Iterable[WatchFilter | str]) -> list[WatchCreateRequest.FilterType]:
    try:
        return [_FILTERS[WatchFilter(each)] for each in filters]
    except (TypeError, ValueError) as error:
        problem = f"filters must be a list of 'noput', 'nodelete' or both: {error}"
        raise InvalidArgument(problem) from None


def wait_error() -> WaitTimedOut:
    """Return the error for a wait that timed out before an event arrived."""
    return WaitTimedOut("no event within the timeout (the watch is still open)")
