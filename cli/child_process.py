"""Starting the user's command with variables that describe a key."""

from __future__ import annotations

import errno
import os
import subprocess
import sys
from collections.abc import Mapping, Sequence
from typing import Final

from ..client.keys import text_of
from .exits import BadArguments, Failure
from .output.quoting import quoted

_LINUX_PAGES_PER_VARIABLE: Final = 32
"""MAX_ARG_STRLEN in execve(2)."""
_WINDOWS_MAX_VARIABLE_SIZE: Final = 32_767
_MAX_SHOWN_KEY_BYTES: Final = 200


class EnvironmentRejected(Failure):
    """The command was not started, because its environment cannot hold the variables."""


def start_command(
    command: Sequence[str], variables: Mapping[str, bytes], *, key: bytes, stdin: int | None
) -> subprocess.Popen[bytes]:
    """Start a command with these variables added to its environment, each of them complete.

    Args:
        command: The program and its arguments.
        variables: The values by name. The command gets these exact bytes in every locale.
        key: The key that the variables describe, for error messages.
        stdin: As for ``subprocess.Popen``.

    Raises:
        EnvironmentRejected: A variable contains a NUL, or one or all of them are too large.
        BadArguments: The command contains a NUL.
        OSError: The program cannot be executed.
    """
    if any("\0" in word for word in command):  # only possible at an interactive prompt
        raise BadArguments("a command and its arguments cannot contain a NUL byte")
    problem = _variable_problem(variables, _max_variable_bytes())
    if problem is None:
        decode = text_of if sys.platform == "win32" else os.fsdecode
        environment = {**os.environ, **{name: decode(data) for name, data in variables.items()}}
        try:
            return subprocess.Popen(command, env=environment, stdin=stdin)
        except OSError as error:
            if error.errno != errno.E2BIG:  # only the kernel knows exactly how it counts the total
                raise
        problem = (
            "the arguments and the environment exceed the system's limit of"
            f" {os.sysconf('SC_ARG_MAX'):,} bytes (ARG_MAX)"
        )
    shown = quoted(key[:_MAX_SHOWN_KEY_BYTES]) + ("..." if len(key) > _MAX_SHOWN_KEY_BYTES else "")
    raise EnvironmentRejected(f"cannot run {command[0]} for key {shown}: {problem}")


def _variable_problem(variables: Mapping[str, bytes], max_bytes: int | None) -> str | None:
    """Return the reason why an environment cannot hold one of the variables, if there is one."""
    for name, data in variables.items():
        if b"\0" in data:
            return f"{name} would contain a NUL byte, which an environment variable cannot hold"
        size = len(name) + len(data) + 2  # with "=" and the terminating NUL
        if max_bytes is not None and size > max_bytes:
            return (
                f"{name} needs {size:,} bytes, and the limit for one environment variable is"
                f" {max_bytes:,}"
            )
    return None


def _max_variable_bytes() -> int | None:
    """Return the limit for one variable, or None if this system limits only the total."""
    if sys.platform == "win32":
        return _WINDOWS_MAX_VARIABLE_SIZE
    if sys.platform == "linux":
        return _LINUX_PAGES_PER_VARIABLE * os.sysconf("SC_PAGE_SIZE")
    return None
