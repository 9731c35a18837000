"""Reading passwords: from standard input, or from the terminal without showing them.

No error has a password in it.
"""

from __future__ import annotations

import os
import sys

from ..client.keys import text_of
from ..escaping import escape_line
from .exits import BadArguments
from .output import stderr


def credentials(user: str, password: str | None, prompt: str) -> dict[str, str]:
    """Return the settings for a user, given as ``name`` or ``name:password``.

    ``password``: given by itself, after which a colon belongs to the name; None: it was not.
    Nothing is returned for a script's ``$USER:$PASSWORD`` without both: etcdctl does not log in
    then, either. Raises BadArguments.
    """
    if password is not None:
        return {"username": user, "password": password}
    name, colon, password = user.partition(":")
    if not colon:
        password = ask(prompt)
    elif not name or not password:
        return {}
    return {"username": name, "password": password}


def ask(prompt: str) -> str:
    """Return the next line that a script pipes in; without one, ask at the terminal.

    Raises BadArguments if there is neither.
    """
    if not (sys.stdin and sys.stdin.isatty()) and (line := _next_line()):
        return line.rstrip("\r\n")
    if not _has_terminal():
        raise BadArguments("no password on standard input, and no terminal to ask for one")
    try:
        import getpass

        return getpass.getpass(f"{escape_line(prompt)}: ")
    except EOFError:  # Ctrl-D
        stderr.notice()
        raise BadArguments("no password was typed") from None


def ask_twice(user: str) -> str:
    """Ask for a user's new password, and have it repeated. Raises BadArguments."""
    password = ask(f"Password of {user}")
    if not password:
        raise BadArguments("empty password")
    if ask(f"Type password of {user} again for confirmation") != password:
        raise BadArguments("given passwords are different")
    return password


def read() -> str:
    """Return the first word of standard input. Raises BadArguments if there is no input at all."""
    line = _next_line()
    if not line:
        raise BadArguments("no password on standard input")
    return (line.split() or [""])[0]


def _next_line() -> str:
    """Read no further than that: other lines may be for the command."""
    return text_of(sys.stdin.buffer.readline()) if sys.stdin else ""


def _has_terminal() -> bool:
    """Return whether getpass would find a terminal; else it would show what is typed."""
    if sys.platform == "win32":
        return sys.stdin.isatty()
    try:
        os.close(os.open("/dev/tty", os.O_RDWR | os.O_NOCTTY))
    except OSError:
        return False
    return True
