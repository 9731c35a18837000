"""The server's command line, ``python -m etcd_pinwheel.server_stub``.

Without a command, it runs the server. ``restore`` creates a data directory from a snapshot.

The exit code is 0 for a clean shutdown, 1 for a failure and 2 for an invalid configuration.
"""

import io
import os
import sys
from collections.abc import Sequence
lazy import platform

lazy from ..base import __version__
lazy from ..base.text.escaping import escape_message
lazy from .config import FlagError, HelpRequested, Settings, VersionRequested, parse
lazy from .config.restore_command import parse_restore
lazy from .extras import how_to_install
lazy from .member import restore
lazy from .process import run
lazy from .version import SERVER_VERSION

EXIT_STOPPED = 0
EXIT_FAILED = 1
EXIT_USAGE = 2
RESTORE = "restore"
_GO_NAMES = {"x86_64": "amd64", "aarch64": "arm64", "win32": "windows"}
"""Go's names for these systems and architectures. Scripts parse them from ``etcd --version``."""


def main(argv: Sequence[str] | None = None) -> int:
    """Run the command line and return the exit code.

    Imports are lazy, so that ``--version``, which scripts call often, costs only Python's startup.
    """
    if isinstance(sys.stdout, io.TextIOWrapper) and sys.stdout.errors == "strict":
        sys.stdout.reconfigure(errors="backslashreplace")  # a code page cannot encode every path
    try:
        return _main(list(sys.argv[1:] if argv is None else argv))
    except ModuleNotFoundError as missing:
        if not (hint := how_to_install(missing)):
            raise
        print(f"{missing}; {hint}", file=sys.stderr)
        return EXIT_FAILED


def _main(arguments: list[str]) -> int:
    if arguments in (["--version"], ["-version"]):
        return _print_version()
    if arguments[:1] == [RESTORE]:
        return _restore(arguments[1:])
    try:
        settings: Settings = parse(arguments, os.environ)
    except VersionRequested:
        return _print_version()
    except HelpRequested as request:
        return _print(str(request))
    except FlagError as error:
        return _usage_error(error)
    return EXIT_STOPPED if run(settings) else EXIT_FAILED


def _restore(arguments: Sequence[str]) -> int:
    try:
        restore_request = parse_restore(arguments)
    except HelpRequested as request:
        return _print(str(request))
    except FlagError as error:
        return _usage_error(error)

    return EXIT_STOPPED if restore.run(restore_request) else EXIT_FAILED


def _print(text: str) -> int:
    """Print to stdout, tolerating a reader such as ``head`` that closes the pipe early."""
    try:
        print(text, flush=True)
    except BrokenPipeError:  # redirect stdout, or the flush at exit would fail too
        os.dup2(os.open(os.devnull, os.O_WRONLY), sys.stdout.fileno())
    return EXIT_STOPPED


def _usage_error(error: Exception) -> int:
    print(f"{escape_message(str(error))}\nSee --help for the flags.", file=sys.stderr)
    return EXIT_USAGE


def _print_version() -> int:
    release, _, _ = sys.version.partition(" ")
    go_system, go_architecture = (
        _GO_NAMES.get(each, each) for each in (sys.platform, _architecture())
    )
    lines = (
        f"etcd Version: {SERVER_VERSION}",
        "Git SHA: none",
        "Go Version: none",
        f"Go OS/Arch: {go_system}/{go_architecture}",
        f"Server: etcd-pinwheel {__version__}",
        f"Python Version: {release}",
        f"Python OS/Arch: {sys.platform}/{_architecture()}",
    )
    return _print("\n".join(lines))


def _architecture() -> str:
    return platform.machine().lower()


if __name__ == "__main__":
    sys.exit(main())
