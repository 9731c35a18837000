"""Simple tokens: random strings that expire after a period without use.

Each login goes through the log, so every member knows every token. Tokens are kept only in memory.
"""

from collections import OrderedDict
from string import ascii_letters
from typing import Final, NamedTuple

from ...base import environment

PREFIX_LETTERS: Final = 16
MAX_TOKENS: Final = 1_000_000
"""Beyond this number, a login evicts the least recently used token."""
_EVICTIONS_PER_LOGIN: Final = 8
"""Each login adds one token and evicts up to this many, so expiry needs no long sweep."""


def new_prefix() -> str:
    """Return the random part of a new token."""
    random = environment.current().random
    return "".join(random.choice(ascii_letters) for _ in range(PREFIX_LETTERS))


class _Login(NamedTuple):
    user: str
    serial: int
    used_at: float


class SimpleTokens:
    """The valid tokens and their users.

    Invariant: tokens are ordered from least to most recently used.
    """

    def __init__(self, ttl_seconds: float, limit: int = MAX_TOKENS) -> None:
        self._ttl_seconds = ttl_seconds
        self._limit = limit
        self._logins: OrderedDict[str, _Login] = OrderedDict()
        self._serial = 0
        self._invalidated: dict[str, int] = {}
        """By user: the serial number up to which that user's tokens are invalid."""
        self._invalidated_earlier: dict[str, int] = {}
        """The previous generation of ``_invalidated``, from before ``_rotated_at``."""
        self._rotated_at = 0.0

    def __len__(self) -> int:
        return len(self._logins)

    def __repr__(self) -> str:
        return f"<{len(self)} tokens>"

    def add(self, token: str, user: str, now: float) -> None:
        """Add a token for a user."""
        self._evict(now)
        self._rotate_invalidated(now)
        self._serial += 1
        self._logins[token] = _Login(user, self._serial, now)

    def user_of(self, token: str, now: float) -> str | None:
        """Renew a token and return its user, or return None if the token is invalid or expired."""
        login = self._logins.get(token)
        if login is None:
            return None
        if now - login.used_at > self._ttl_seconds or not self._is_current(login):
            del self._logins[token]
            return None
        self._logins[token] = login._replace(used_at=now)
        self._logins.move_to_end(token)
        return login.user

    def invalidate_user(self, user: str) -> None:
        """Invalidate all of a user's tokens."""
        self._invalidated[user] = self._serial

    def clear(self) -> None:
        """Invalidate all tokens."""
        self._logins.clear()
        self._invalidated.clear()
        self._invalidated_earlier.clear()

    def _is_current(self, login: _Login) -> bool:
        before = self._invalidated_earlier.get(login.user, 0)
        return login.serial > self._invalidated.get(login.user, before)

    def _rotate_invalidated(self, now: float) -> None:
        """Drop the invalidations whose tokens have all expired by now."""
        if now - self._rotated_at > self._ttl_seconds:
            self._invalidated_earlier, self._invalidated = self._invalidated, {}
            self._rotated_at = now

    def _evict(self, now: float) -> None:
        for _ in range(_EVICTIONS_PER_LOGIN):
            if not self._logins:
                return
            oldest = next(iter(self._logins.values()))
            if len(self._logins) < self._limit and now - oldest.used_at <= self._ttl_seconds:
                return
            self._logins.popitem(last=False)
