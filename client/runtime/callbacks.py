"""Calls user callbacks from a pump, which must survive whatever they raise.

An exception would have no caller to go to: on the thread or task of a stream it would end
everything that shares the stream.
"""

from __future__ import annotations

import sys
import threading
from collections import deque
from collections.abc import Callable
from typing import Any, ParamSpec

from . import reentrancy

P = ParamSpec("P")


@reentrancy.reentrancy_safe
def call_back(callback: Callable[P, object], *args: P.args, **kwargs: P.kwargs) -> None:
    """Call it; exceptions go to the loop's exception handler, or to threading.excepthook."""
    try:
        callback(*args, **kwargs)
    except Exception as error:
        report(error)
    except SystemExit as error:
        if threading.current_thread() is threading.main_thread():
            raise
        report(error)  # elsewhere it would only end this thread, which serves others too


def call_all(callbacks: deque[Callable[[Any], object]], argument: object) -> None:
    """Remove the callbacks one by one, and call each of them once."""
    while True:
        try:
            callback = callbacks.popleft()
        except IndexError:
            return
        call_back(callback, argument)


def report(error: BaseException) -> None:
    """Pass on an exception that has no caller to go to."""
    asyncio = sys.modules.get("asyncio")  # programs with threads need not import it
    loop = None if asyncio is None else asyncio._get_running_loop()
    if loop is None:
        thread = threading.current_thread()
        arguments = threading.ExceptHookArgs((type(error), error, error.__traceback__, thread))
        threading.excepthook(arguments)
    else:
        message = "etcd-pinwheel: exception in a callback"
        loop.call_exception_handler({"message": message, "exception": error})
