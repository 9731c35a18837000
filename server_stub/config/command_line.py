"""A command-line parser that follows Go's flag package."""

from collections.abc import Iterator, Mapping, Sequence

from .flag import FlagError


class HelpRequested(Exception):
    """A request for ``--help``. The message is the help text."""


class VersionRequested(Exception):
    """A request for ``--version``."""


def split(
    argv: Sequence[str], is_switch: Mapping[str, bool], operands: list[str] | None = None
) -> Iterator[tuple[str, str]]:
    """Yield the name and value text of each flag on a command line.

    Args:
        argv: The arguments, without the program name.
        is_switch: For every known flag, whether it means true when it has no value.
        operands: Receives the arguments that are not flags. If None, they are rejected.

    Raises:
        FlagError: An argument is malformed or unknown.
    """
    arguments = iter(argv)
    for argument in arguments:
        stripped = argument[2:] if argument.startswith("--") else argument[1:]
        if not argument.startswith("-") or argument in ("-", "--"):
            if operands is None:
                raise FlagError(f"'{argument}' is not a valid flag")
            operands.append(argument)
            continue
        name, equals, text = stripped.partition("=")
        if not name or name.startswith("-"):
            raise FlagError(f"bad flag syntax: {argument}")
        if name not in is_switch:
            raise FlagError(f"flag provided but not defined: -{name}")
        if not equals:
            text = "true" if is_switch[name] else _next_argument(arguments, name)
        yield name, text


def _next_argument(arguments: Iterator[str], name: str) -> str:
    try:
        return next(arguments)
    except StopIteration:
        raise FlagError(f"flag needs an argument: -{name}") from None
