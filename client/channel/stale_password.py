"""The pace of logins while a password has changed in etcd or in its source, but not in both."""

from __future__ import annotations

from typing import Final

from ..errors import Unauthenticated

READ_INTERVAL_SECONDS: Final = 0.25
"""The time between two reads of the password's file or function."""
FIRST_BACKOFF_SECONDS: Final = 1.0
MAX_BACKOFF_SECONDS: Final = 8.0
"""The bounds of the delay before a rejected password is sent again. Each login costs a member a
bcrypt comparison, and all clients of the user are rejected at the same time."""


class StalePassword:
    """A rejected password that is expected to change. Only the login in flight updates it."""

    def __init__(
        self, password: str, error: Unauthenticated, now: float, previous: StalePassword | None
    ) -> None:
        self.error = error
        self.read_at = now + READ_INTERVAL_SECONDS
        self._password = password
        backoff = 2 * previous._backoff_seconds if previous else FIRST_BACKOFF_SECONDS
        self._backoff_seconds: float = min(backoff, MAX_BACKOFF_SECONDS)
        self._resend_at = now + self._backoff_seconds

    def admit(self, password: str, now: float) -> bool:
        """Return whether to send a password that was just read, or else schedule the next read."""
        if password != self._password or now >= self._resend_at:
            return True
        self.read_at = now + READ_INTERVAL_SECONDS
        return False
