"""Limits against floods of frames that are cheap to send and cost the server work."""

from typing import Final

_PING_STRIKES: Final = 2
_IDLE_PING_SECONDS: Final = 2 * 60 * 60


class FloodBudget:
    """A token bucket, from which cancelled calls, settings, empty frames and others are paid.

    Each completed call returns a token, so a busy client may send more of them than an idle one.
    Protects against rapid reset (CVE-2023-44487) and the floods of CVE-2019-9511 to 9518.
    """

    __slots__ = ("_burst", "_completed", "_per_second", "_tokens", "_updated")

    def __init__(self, now: float, burst: int = 10_000, per_second: float = 500.0) -> None:
        self._burst = burst
        self._per_second = per_second
        self._tokens = float(burst)
        self._updated = now
        self._completed = 0

    def spend(self, now: float, completed: int, tokens: int = 1) -> bool:
        """Take tokens for one frame; return False if there are not enough.

        ``completed`` is the number of calls that the connection has completed so far.
        """
        refill = (now - self._updated) * self._per_second + (completed - self._completed)
        self._updated, self._completed = now, completed
        self._tokens = min(self._burst, self._tokens + refill) - tokens
        return self._tokens >= 0


class PingPolicy:
    """Limits a client's keep-alive pings, exactly like grpc-go's server.

    Pings must be ``min_seconds`` apart, or two hours apart without a running call unless
    ``permit_without_stream``. The first ping after headers or data were written is always allowed.
    """

    __slots__ = ("_last", "_min_seconds", "_permit_without_stream", "_strikes")

    def __init__(self, min_seconds: float, permit_without_stream: bool) -> None:
        self._min_seconds = min_seconds
        self._permit_without_stream = permit_without_stream
        self._last = float("-inf")
        self._strikes = 0

    def allows(self, now: float, streams: int, wrote: bool) -> bool:
        """Return whether a ping is allowed; if not, the client must be disconnected.

        ``wrote``: headers or data were written since the last ping.
        """
        last, self._last = self._last, now
        if wrote:
            self._strikes = 0
            return True
        idle = streams == 0 and not self._permit_without_stream
        if now - last < (_IDLE_PING_SECONDS if idle else self._min_seconds):
            self._strikes += 1
        return self._strikes <= _PING_STRIKES
