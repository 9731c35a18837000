"""The pace of logins while a password has changed in etcd or in its source, but not in both."""

from __future__ import annotations

from typing import Final

from ..errors import CallError

READ_INTERVAL_SECONDS: Final = 0.25
"""The time between two reads of the password's file or function."""
FIRST_BACKOFF_SECONDS: Final = 0.5
MAX_BACKOFF_SECONDS: Final = 8.0
"""The bounds of the delay before a rejected password is sent again. Each login costs a member a
bcrypt comparison, and all clients of the user are rejected at the same time."""
BACKOFF_FACTOR: Final = 1.1
"""Low, so that the delay stays a small part of the TTL of any lease that is still alive."""


class StalePassword:
    """A rejected password that is expected to change. Only the login in flight updates it."""

    def __init__(
        self, password: str, error: CallError, now: float, previous: StalePassword | None
    ) -> None:
        self.error = error
        self.read_at = now + READ_INTERVAL_SECONDS
        self.password = password
        backoff = BACKOFF_FACTOR * previous._backoff_seconds if previous else FIRST_BACKOFF_SECONDS
        self._backoff_seconds: float = min(backoff, MAX_BACKOFF_SECONDS)
        self._resend_at = now + self._backoff_seconds

    def admit(self, now: float) -> bool:
        """Return whether to send the password again now, or else schedule the next read."""
        if now >= self._resend_at:
            return True
        self.read_at = now + READ_INTERVAL_SECONDS
        return False
