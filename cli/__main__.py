"""``pinwheel``, or ``python -m etcd_pinwheel.cli``."""

from __future__ import annotations

import gc
import os
import signal
import sys
from pathlib import Path
from types import TracebackType
from typing import Final

from ..extras import install

_OBJECTS_BEFORE_COLLECTING: Final = 100_000
"""More than a short command makes, so that it ends before garbage is collected."""


def main() -> int:
    """Run the command line; return the exit code, unless Ctrl-C has ended it."""
    gc.set_threshold(_OBJECTS_BEFORE_COLLECTING)
    open_missing_streams()
    sys.excepthook = _print_crash
    try:
        exit_code = _run()
    except KeyboardInterrupt:  # while modules were imported
        exit_code = 128 + signal.SIGINT
    gc.freeze()  # Python would look for garbage three times before it ends
    if exit_code == 128 + signal.SIGINT and os.name == "posix":
        _die_of_interrupt()
    return exit_code


def open_missing_streams() -> None:
    """Give a job that was started without standard streams empty ones."""
    for name, mode in (("stdin", "r"), ("stdout", "w"), ("stderr", "w")):
        if getattr(sys, name) is None:
            setattr(sys, name, Path(os.devnull).open(mode, encoding="utf-8"))  # noqa: SIM115


def _print_crash(
    kind: type[BaseException], error: BaseException, traceback: TracebackType | None
) -> None:
    """Print an uncaught exception. Its message may quote untrusted text."""
    from traceback import format_exception

    from ..escaping import escape_message

    report = "".join(format_exception(kind, error, traceback))
    print(escape_message(report.rstrip("\n")), file=sys.stderr)


def _run() -> int:
    try:
        from .program import name_of, run
        from .signals import noticed
    except ModuleNotFoundError as missing:
        if missing.name != "click":
            raise
        # Name the extra that has everything this command needs, so that one install is enough.
        extra = sys.argv[1] if sys.argv[1:2] in (["bench"], ["console"]) else "cli"
        print(f"pinwheel needs click: {install(extra)}", file=sys.stderr)
        return 1
    with noticed():
        return run(sys.argv[1:], name_of(sys.argv[0]))


def _die_of_interrupt() -> None:
    """End by the signal itself: a shell's loop goes on after a program that only exits."""
    signal.signal(signal.SIGINT, signal.SIG_DFL)
    signal.raise_signal(signal.SIGINT)


if __name__ == "__main__":
    sys.exit(main())
