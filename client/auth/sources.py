"""The secrets that a client logs in with: a password or a pre-issued token."""

import math
import os
import sys
from collections.abc import Callable
from typing import Any, Final, TypeAlias

from ...base.text.text_files import UndecodableText, decode_text
from ...protos.errors import INVALID_AUTH_TOKEN, Code
from ..arguments import TOKEN_FORMAT, bare_token, is_text, is_token
from ..endpoints import PathLike
from ..errors import ConfigError, NotSent, Unauthenticated
from ..paths import usable_path
from ..runtime.flow import CallBlocking, Flow
from ..tokens import SIMPLE_TOKEN
from .token import MAX_REJECTION_SECONDS, REPLICATION_SECONDS, Token

MAX_FILE_BYTES: Final = 64 * 1024
PREISSUED_REPLICATION_SECONDS: Final = 0.5
"""The time after its first use in which a simple token may still be replicating. It is probably
older than that already, so the window is short to let an invalid token fail fast."""


class _Secret:
    """A fixed secret, or the application's function that returns the current one."""

    def __init__(self, setting: str, given: str | Callable[[], str]) -> None:
        self._setting = setting
        self._given = given
        self.is_external = callable(given)
        """Whether the secret can change, so that a rejection may be temporary."""
        self.is_reading = False

    def error(self, problem: str, code: Code = Code.UNAUTHENTICATED) -> NotSent:
        """Return the error for a problem with the application's function."""
        return NotSent(f"the function {self._setting!r} {problem}", code=code)

    def _current(self) -> Flow[Any]:
        if not callable(self._given):
            return self._given
        self.is_reading = True
        try:
            return (yield CallBlocking(self._given))
        except ConfigError as error:
            raise NotSent(str(error), code=Code.UNAUTHENTICATED) from error
        except Exception as error:
            raise self.error(f"failed: {type(error).__name__}: {error}") from error
        finally:
            self.is_reading = False


class Password(_Secret):
    """A user name and a password."""

    def __init__(self, username: str, password: str | Callable[[], str]) -> None:
        super().__init__("password_provider", password)
        self.username = username

    def read(self) -> Flow[str]:
        """Return the current password. Raises NotSent."""
        password: str = yield from self._current()
        if not (is_text(password) and password):
            got = "an empty string" if password == "" else type(password).__name__
            raise self.error(f"must return a non-empty string; got {got}")
        return password


class PreissuedToken(_Secret):
    """A token that another service has issued."""

    def __init__(self, given: str | Callable[[], str]) -> None:
        super().__init__("token", given)
        self._last: Token | None = None
        self._retried_at = -math.inf

    def read(self) -> Flow[str]:
        """Return the text of the current token. Raises NotSent."""
        text = yield from self._current()
        if not is_token(text):
            raise self.error(f"returned {_describe(text)}; {TOKEN_FORMAT}")
        return bare_token(text)

    def accept(self, text: str, now: float, *, may_retry: bool = True) -> Token | None:
        """Return the token to use next. Only the login in flight gets here.

        With ``may_retry``, an unchanged token is retried once, and then raises Unauthenticated. A
        restarted member may have forgotten it, or users may have changed during the call.
        """
        metadata, last = (("token", text),), self._last
        if last is None or last.metadata != metadata:
            issued = now + PREISSUED_REPLICATION_SECONDS - REPLICATION_SECONDS
            self._last = Token.of(text, issued if SIMPLE_TOKEN.fullmatch(text) else -math.inf)
            self._retried_at = -math.inf
        elif not may_retry:
            return None
        elif last.known_to or now - self._retried_at > MAX_REJECTION_SECONDS:
            self._last, self._retried_at = Token(metadata, -math.inf), now
        else:
            self._retried_at = -math.inf  # the next call tries again
            message = f"{INVALID_AUTH_TOKEN.text}, and no other token is available"
            raise Unauthenticated(message, code=Code.UNAUTHENTICATED)
        return self._last


Source: TypeAlias = Password | PreissuedToken


def password_file_reader(path: PathLike) -> Callable[[], str]:
    """Return a function that reads a file's only line. Its ConfigError never quotes the file."""

    def invalid(problem: str) -> ConfigError:
        return ConfigError("password_file", f"{os.fspath(path)} {problem}")

    saved_open = open  # the built-in name is gone when finalizers run at interpreter shutdown

    def read() -> str:
        try:
            with (saved_open if sys.is_finalizing() else open)(usable_path(path), "rb") as file:
                data = file.read(MAX_FILE_BYTES + 1)
            if len(data) > MAX_FILE_BYTES:
                raise invalid(f"is larger than {MAX_FILE_BYTES} bytes")
            password = decode_text(data).rstrip("\r\n")
        except OSError as error:
            raise invalid(f"cannot be read: {error.strerror}") from error
        except UndecodableText:
            raise invalid("is not UTF-8; save it as UTF-8") from None
        if not password or "\n" in password or "\r" in password:
            raise invalid("must contain one line with the password")
        return password

    return read


def _describe(value: Any) -> str:
    """Describe an invalid token without revealing it."""
    if not isinstance(value, str):
        return f"a value of type {type(value).__name__}"
    return "a string with invalid characters" if value.strip() else "an empty string"
