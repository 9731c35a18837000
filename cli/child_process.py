"""Starting the user's command with variables that describe a key."""

import errno
import os
import subprocess
from collections.abc import Callable, Mapping, Sequence
from typing import Final

from ..client.platforms import max_command_bytes, max_variable_bytes, resolve_command, variable_text
from .exits import BadArguments, Failure
from .output.quoting import quoted

_MAX_SHOWN_KEY_BYTES: Final = 200


class EnvironmentRejected(Failure):
    """The command was not started, because its environment cannot hold the variables."""


def start_command(
    command: Sequence[str], variables: Mapping[str, bytes], *, key: bytes, stdin: int | None
) -> subprocess.Popen[bytes]:
    """Start a command as a plain child process. See ``start_with``."""

    def spawn(words: Sequence[str], environment: Mapping[str, str]) -> subprocess.Popen[bytes]:
        return subprocess.Popen(words, env=environment, stdin=stdin)

    return start_with(spawn, command, variables, key=key)


def start_with[T](
    spawn: Callable[[Sequence[str], Mapping[str, str]], T],
    command: Sequence[str],
    variables: Mapping[str, bytes],
    *,
    key: bytes,
) -> T:
    """Start a command with these variables added to its environment, each of them complete.

    Args:
        spawn: Starts the command, given its words and its whole environment.
        command: The program and its arguments.
        variables: The values by name. The command gets these exact bytes in every locale.
        key: The key that the variables describe, for error messages.

    Raises:
        EnvironmentRejected: A variable contains a NUL, or one or all of them are too large.
        BadArguments: The command contains a NUL.
        OSError: The program cannot be executed.
    """
    if any("\0" in word for word in command):  # only possible at an interactive prompt
        raise BadArguments("a command and its arguments cannot contain a NUL byte")
    problem = _variable_problem(variables, max_variable_bytes())
    if problem is None:
        environment = os.environ | {name: variable_text(data) for name, data in variables.items()}
        try:
            return spawn(resolve_command(command), environment)
        except OSError as error:
            if error.errno != errno.E2BIG:  # only the kernel knows exactly how it counts the total
                raise
        problem = (
            "the arguments and the environment exceed the system's limit of"
            f" {max_command_bytes():,} bytes (ARG_MAX)"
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
