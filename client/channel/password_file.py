"""The ``password_file`` setting, which is read at each login."""

from __future__ import annotations

import os
from typing import Final

from ...text_files import UndecodableText, decode_text
from ..endpoints import PathLike
from ..errors import ConfigError

MAX_BYTES: Final = 64 * 1024


class PasswordFile:
    """A function that returns the password in a file, without its line ending."""

    def __init__(self, path: PathLike) -> None:
        self._path = os.fspath(path)

    def __call__(self) -> str:
        """Read the file. Raises ConfigError, which never quotes the contents."""
        try:
            with open(self._path, "rb") as file:
                data = file.read(MAX_BYTES + 1)
            if len(data) > MAX_BYTES:
                raise self._error(f"is larger than {MAX_BYTES} bytes")
            password = decode_text(data).rstrip("\r\n")
        except OSError as error:
            raise self._error(f"cannot be read: {error.strerror}") from error
        except UndecodableText:
            raise self._error("is not UTF-8; save it as UTF-8") from None
        if not password or "\n" in password or "\r" in password:
            raise self._error("must contain one line with the password")
        return password

    def _error(self, problem: str) -> ConfigError:
        return ConfigError("password_file", f"{self._path} {problem}")
