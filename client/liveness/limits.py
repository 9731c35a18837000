"""The time limits of failover, in seconds."""

from typing import Final

LATE_SECONDS: Final = 0.03
"""The silence after which a connection gets no new requests. A false alarm costs little."""
PROMPT_SECONDS: Final = 0.25
"""The most that a prompt response takes. A late connection also gets this long after another one
has responded, because the end of an election or a stall releases both."""
STALL_SECONDS: Final = 0.5
"""The silence after which the client tries another connection."""
OVERDUE_SECONDS: Final = 1.0
"""The silence after which a retry races a small request. A follower forwards writes to its leader.
If that leader has just died, the follower does not respond for seven seconds, although a new leader
is elected after one or two."""
PATIENCE_SECONDS: Final = 2.0
"""The most that a slow cluster extends a limit, which must leave time for a failover."""
TRIAL_SECONDS: Final = 10.0
"""The longest interval between trials, and the total silence that justifies a new connection."""
CHECK_SECONDS: Final = 20.0
"""The timeout of a check, a handshake or a ping. A busy member still has to process an abandoned
one, and a long timeout limits the load as well as a backoff does."""

LATENCY_MULTIPLE: Final = 2
"""A response is late after this multiple of the recent peak latency."""
PROXY_TRIES: Final = 5
"""If a proxy chooses among three members at random, 0.4% of such series reach only one of them."""
