"""Exception isolation for application callbacks.

Callbacks run on the thread or task of a stream, where no caller can catch an exception. An uncaught
exception would end every watch or lease that shares the stream.
"""

import sys
import threading
from collections import deque
from collections.abc import Callable
from typing import Any

from ...base import environment
from ..process import reentrancy


@reentrancy.reentrancy_safe
def call_back[**P](callback: Callable[P, object], *args: P.args, **kwargs: P.kwargs) -> None:
    """Invoke a callback, and pass any exception to :func:`report`."""
    try:
        callback(*args, **kwargs)
    except Exception as error:
        report(error)
    except SystemExit as error:
        if threading.current_thread() is threading.main_thread():
            raise
        report(error)  # it would not exit the process, only this shared thread


def call_all(callbacks: deque[Callable[[Any], object]], argument: object) -> None:
    """Drain the queue, invoking each callback exactly once."""
    while True:
        try:
            callback = callbacks.popleft()
        except IndexError:
            return
        call_back(callback, argument)


def report(error: BaseException) -> None:
    """Send an exception to the event loop's exception handler, or to ``threading.excepthook``."""
    asyncio = sys.modules.get("asyncio")  # avoid importing asyncio in threaded applications
    loop = None if asyncio is None else asyncio._get_running_loop()
    if loop is None:
        environment.current().report(error)
    else:
        message = "etcd-pinwheel: exception in a callback"
        loop.call_exception_handler({"message": message, "exception": error})
