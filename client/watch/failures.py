"""The decision whether the error that ended a watch stream also ends its watches. No I/O."""

from collections.abc import Iterable
from math import inf
from typing import Final

from ..auth.token import TokenRejections
from ..error_handler.classification import is_about_token
from ..errors import ConfigError, NotEtcd, PermissionDenied, ReplyTooLarge, Unauthenticated
from .watcher import Watcher

FATAL: Final = (ConfigError, NotEtcd, PermissionDenied, ReplyTooLarge, Unauthenticated)
"""Stream errors that end the watches, after any retries for tokens or oversized responses."""
MAX_OVERSIZED_RETRIES: Final = 3
"""etcd does not fragment events that are ready before it has confirmed the watch's creation. That
happens only while its stream is busy, so a new stream is likely to get them in fragments."""
OVERSIZED_RESET_SECONDS: Final = 10.0
"""A stream that served all of its watches for this long is past the oversized response."""


class StreamFailures:
    """The recent failures of one machine's streams."""

    def __init__(self, *, has_password: bool) -> None:
        self._has_password = has_password
        self.token_rejections = TokenRejections()
        """Streams that were rejected as a whole for their token."""
        self.oversized = 0
        """The number of consecutive streams that ended with an oversized response."""
        self._resumed_at = inf

    def record_resumption(self, now: float) -> None:
        """Record that the current stream has no watch left to create."""
        self._resumed_at = min(self._resumed_at, now)

    def is_final(self, error: Exception | None, watchers: Iterable[Watcher], now: float) -> bool:
        """Record the end of a stream, and return whether another one would be pointless."""
        if now - self._resumed_at >= OVERSIZED_RESET_SECONDS:
            self.oversized = 0
        self._resumed_at = inf
        if self._has_password and is_about_token(error):
            is_final = not self.token_rejections.add(now)
        elif isinstance(error, ReplyTooLarge) and any(w.request.fragment for w in watchers):
            self.oversized += 1
            is_final = self.oversized > MAX_OVERSIZED_RETRIES
        else:
            is_final = isinstance(error, FATAL)
        if is_final:
            self.oversized = 0
        return is_final
