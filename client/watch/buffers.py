"""The memory limit of a stream's watches, and those that have reached it. No I/O.

A watch whose buffer is full is *paused*: it is canceled on the server, and re-created at its
position once half of the buffer has been consumed. A slow or abandoned consumer therefore uses
bounded memory on the client and none on the server. It also does not delay the stream's other
watches, as it would if the pump stopped reading. No events are lost unless the remaining history is
compacted during the pause. The watch then raises :class:`~.errors.Compacted` after its buffered
events.
"""

from collections.abc import Sized
from typing import Final

from ...base.ordered_set import OrderedSet
from .watcher import Watcher

STREAM_BUFFER_BYTES: Final = 256 * 1024 * 1024
"""While the watches of a stream together buffer this much, each is limited to an equal share."""


class Buffers:
    """The buffered bytes and the paused watches of one stream, whose ``live`` watches it counts."""

    def __init__(self, live: Sized) -> None:
        self._live = live
        self.size_bytes = 0
        """The size of the unread events of all watches that have not ended."""
        self.paused: OrderedSet[Watcher] = OrderedSet()
        self.pausing: dict[int, Watcher] = {}
        """Paused watches with large events, by their former ID, until the server confirms."""

    def limit_for(self, watcher: Watcher) -> int:
        """Return the current byte limit of a live or paused watch."""
        if self.size_bytes < max(STREAM_BUFFER_BYTES, watcher.buffer_bytes):
            return watcher.buffer_bytes
        share = STREAM_BUFFER_BYTES // (len(self._live) + len(self.paused))
        return min(watcher.buffer_bytes, share)

    def pause(self, watcher: Watcher) -> None:
        """Record a watch that is about to be canceled on the server."""
        if watcher.has_large_events:
            self.pausing[watcher.watch_id] = watcher
        self.paused.add(watcher)

    def try_resume(self, watcher: Watcher) -> bool:
        """End a watch's pause if it has room, and return whether it has to be re-created.

        etcd finishes a response before it confirms a cancellation. If the watch were re-created
        while the stream is still busy with that response, its backlog might not be fragmented.
        """
        if watcher not in self.paused or not watcher.has_room(self.limit_for(watcher)):
            return False
        if watcher in self.pausing.values():
            return False
        self.paused.discard(watcher)
        return True
