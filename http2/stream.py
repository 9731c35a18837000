"""One HTTP/2 stream: the state of both directions, and its events."""

from collections import deque


class Stream:
    """One request and its response. Subclasses override the ``on_`` methods.

    Invariants: a stream is registered with its connection from its first frame until it is over,
    which on the server is when ``local_closed``; ``queued`` is true exactly while it is in the
    outbox's ready queue.

    The attributes have their first values in the class: most streams are so short that they change
    few of them.
    """

    send_window = 0
    held = 0
    """Bytes received for which no window update was sent yet."""
    local_closed = False
    remote_closed = False
    queued = False
    pending: deque[memoryview] | None = None
    """Data that could not be sent at once; None until there is any."""
    trailers: bytes | None = None
    """The header block that ends the stream, after the pending data."""

    def __init__(self, stream_id: int) -> None:
        self.id = stream_id

    def on_open(self) -> None:
        """The stream is registered: it can be used from now on."""

    def on_data(self, data: bytes, ended: bool) -> None:
        """Data has arrived; ``ended``: it is the last."""

    def on_reset(self) -> None:
        """The peer has reset the stream, has violated the protocol on it, or is gone."""

    def on_drained(self) -> None:
        """All pending data was sent."""
