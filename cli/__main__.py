"""The entry point of ``pinwheel`` and ``python -m etcd_pinwheel.cli``."""

import gc
import os
import signal
import sys
from pathlib import Path
from types import TracebackType
from typing import Final
lazy from traceback import format_exception

from ..base.extras import install
from ..client.platforms import exit_by_sigint, prepare_standard_streams
lazy from ..base.text.escaping import escape_message

_GC_THRESHOLD: Final = 100_000
"""More objects than a short command allocates, so that it exits before the first collection."""


def main() -> int:
    """Run the command line and return the exit code. After Ctrl-C, exit by SIGINT instead."""
    gc.set_threshold(_GC_THRESHOLD)
    open_missing_streams()
    prepare_standard_streams()
    sys.excepthook = _print_crash
    try:
        exit_code = _run()
    except KeyboardInterrupt:  # during the imports
        exit_code = 128 + signal.SIGINT
    gc.freeze()  # saves the three collections that Python runs at shutdown
    if exit_code == 128 + signal.SIGINT:
        exit_by_sigint()
    return exit_code


def open_missing_streams() -> None:
    """Connect any closed standard stream to the null device."""
    for name, mode in (("stdin", "r"), ("stdout", "w"), ("stderr", "w")):
        if getattr(sys, name) is None:
            setattr(sys, name, Path(os.devnull).open(mode, encoding="utf-8"))  # noqa: SIM115


def _print_crash(
    kind: type[BaseException], error: BaseException, traceback: TracebackType | None
) -> None:
    """Print an uncaught exception. Its message may quote untrusted text."""
    report = "".join(format_exception(kind, error, traceback))
    print(escape_message(report.rstrip("\n")), file=sys.stderr)


def _extras_for(arguments: list[str]) -> str:
    """Return every extra that a command needs, so that one installation is enough."""
    match arguments:
        case ["bench", *_]:
            return "bench"
        case ["console", *options]:
            return "console,server" if "--demo" in options else "console"
        case ["cluster" | "serve", *_] | ["snapshot", "restore" | "status", *_]:
            return "cli,server"
        case ["settings", *_]:
            return "cli,settings"
        case _:
            return "cli"


def _run() -> int:
    try:
        from .program import name_of, run
        from .signals import signal_wakeups

        with signal_wakeups():
            return run(sys.argv[1:], name_of(sys.argv[0]))
    except ModuleNotFoundError as missing:
        if missing.name not in ("click", "wcwidth"):
            raise
        command = install(_extras_for(sys.argv[1:]))
        print(f"pinwheel requires {missing.name}: {command}", file=sys.stderr)
        return 1


if __name__ == "__main__":
    sys.exit(main())
