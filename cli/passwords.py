"""Password input from a pipe, a file or a terminal. No message contains the password."""

import sys
import unicodedata
from collections.abc import Mapping
from typing import Any, Final
lazy import getpass

from ..base.text.escaping import escape_line
from ..client.arguments import is_text
from ..client.platforms import has_terminal
from .exits import BadArguments
from .output import stderr
from .standard_input import input_lines

_INVISIBLE_CATEGORIES: Final = frozenset({"Cc", "Cf", "Zl", "Zp", "Zs"})
_ORDINARY: Final = " \N{ZERO WIDTH NON-JOINER}\N{ZERO WIDTH JOINER}"
"""Invisible characters that people type on purpose. Persian words and emoji contain the joiners."""


def credentials(user: str, password: str | None, prompt: str) -> dict[str, str]:
    """Return the client settings for a user, and prompt for the password if there is none.

    Args:
        user: ``name`` or ``name:password``. If either part is empty, as in a script's
            ``$USER:$PASSWORD``, there is no login, as in etcdctl.
        password: The value of the password flag. If it is given, a colon is part of the name.
        prompt: The text of the password prompt.

    Raises:
        BadArguments: No usable password was entered.
    """
    if password is not None:
        return {"username": user, "password": password}
    name, colon, password = user.partition(":")
    if not colon:
        password = ask(prompt)
    elif not name or not password:
        return {}
    return {"username": name, "password": password}


def prompts_for_login(flags: Mapping[str, Any]) -> bool:
    """Return whether the global options name a user, but no password or token."""
    user = flags.get("user")
    has_secret = flags.get("password") is not None or flags.get("auth_jwt_token")
    return bool(user and ":" not in user and not has_secret)


def ask(prompt: str) -> str:
    """Return the next line of piped input, or else prompt at the terminal.

    A piped line is used exactly as if it were typed, because an existing password may contain any
    character. Raises BadArguments if there is no usable password.
    """
    password = _piped_line()
    if password is None:
        return _prompt(prompt, "no password on standard input, and no terminal to prompt for one")
    is_padded = password != password.strip()
    if hidden := "leading or trailing whitespace" if is_padded else _first_invisible(password):
        stderr.warning(
            f"the password on standard input contains {hidden}; remove it if that is unintended"
        )
    return password


def ask_twice(user: str) -> str:
    """Prompt for a new password and its confirmation. Raises BadArguments."""
    password = ask(f"Password of {user}")
    if not password:
        raise BadArguments("empty password")
    confirmation = _piped_line() or _prompt(
        f"Type password of {user} again for confirmation",
        "standard input has no second line to confirm the password;"
        " pass --interactive=false to read the password once",
    )
    if confirmation != password:
        raise BadArguments("given passwords are different")
    return password


def read(*, login_follows: bool = False) -> str:
    """Return a new password from the next line of standard input, as an editor shows that line.

    etcdctl uses only the first word. A warning says so if that would be a different password.

    Args:
        login_follows: Whether the line after this one is the password for ``--user``.

    Raises:
        BadArguments: The line is missing, blank, not UTF-8 or ambiguous.
    """
    line = _next_line()
    if line is None:
        raise BadArguments("no password: standard input is empty; pass the password on one line")
    password = line.strip()
    if not password:
        raise _blank_line()
    if invisible := _first_invisible(password):
        raise BadArguments(
            f"the password on standard input contains {invisible};"
            " remove it, or omit --interactive=false to enter the password exactly"
        )
    following = input_lines().lookahead()[1 if login_follows else 0 :]
    other_lines = {each.strip() for each in following} - {"", password}
    if other_lines and " " in password:  # probably a comment or a title above the password
        raise BadArguments(
            "standard input has several lines, and the first has several words;"
            " pass only the line with the password"
        )
    if other_lines:
        stderr.warning("standard input has several lines; only the first is used as the password")
    if " " in password:
        stderr.warning(
            "the password is the whole line, with its spaces; etcdctl uses only the first word"
        )
    if password != line:
        stderr.warning("the whitespace around the password on standard input is ignored")
    return password


def _piped_line() -> str | None:
    """Return the next line as a password, or None at a terminal or at the end of the input."""
    line = None if sys.stdin and sys.stdin.isatty() else _next_line()
    if line == "":
        raise _blank_line()
    return line


def _next_line() -> str | None:
    """Return the next line without its line ending, or None at the end of the input."""
    line = input_lines().readline() if sys.stdin else ""
    if not is_text(line):
        raise BadArguments("the password on standard input is not UTF-8; save the file as UTF-8")
    return line.rstrip("\r\n") if line else None


def _blank_line() -> BadArguments:
    """Skipping the line would be unsafe: the next one may be another user's password."""
    number = input_lines().line_number
    return BadArguments(f"line {number} of standard input is blank; put the password on that line")


def _first_invisible(password: str) -> str | None:
    """Describe the first character that an editor hides or shows as a space."""
    for character in password:
        if character not in _ORDINARY and unicodedata.category(character) in _INVISIBLE_CATEGORIES:
            return f"the invisible character U+{ord(character):04X}"
    return None


def _prompt(prompt: str, error_without_terminal: str) -> str:
    """Read a password from the terminal without echo."""
    if not has_terminal():
        raise BadArguments(error_without_terminal)
    try:
        return getpass.getpass(f"{escape_line(prompt)}: ")
    except EOFError:  # Ctrl-D
        problem = "no password was typed"
    except UnicodeDecodeError as error:
        problem = f"the typed password is not {error.encoding}; check the terminal's encoding"
    stderr.notice()  # ends the prompt's line
    raise BadArguments(problem)
