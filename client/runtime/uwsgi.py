"""Detection of uWSGI configurations in which Python threads run only during requests."""

import sys
from typing import Any, Final

from . import events

_OFF: Final = {"", "0", "false", "no", "off"}


def check_threads() -> None:
    """Warn if a background thread started now would be suspended between requests."""
    uwsgi = sys.modules.get("uwsgi")  # present only in uWSGI processes
    options = getattr(uwsgi, "opt", None)
    # uWSGI 2.0.27 and later enable threads without an option
    has_threads = getattr(uwsgi, "has_threads", False)
    if isinstance(options, dict) and not has_threads and not runs_threads(options):
        events.threads_stand_still()


def runs_threads(options: dict[Any, Any]) -> bool:
    """Return whether these uWSGI options let threads run between requests."""
    given = {_text(name): value for name, value in options.items()}
    # --threads and --gevent imply --enable-threads
    return any(
        name in given and _text(given[name]).lower() not in _OFF
        for name in ("enable-threads", "threads", "gevent")
    )


def _text(value: Any) -> str:
    if isinstance(value, list):  # an option that was given more than once
        value = value[-1]
    return value.decode(errors="replace") if isinstance(value, bytes) else str(value)
