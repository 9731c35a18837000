"""Daemon threads that are real or simulated, like the environment that they belong to."""

import threading
from collections.abc import Callable
from contextlib import suppress
from contextvars import Context

from ...base import environment
from ...base.environment import Environment


class Daemon(threading.Thread):
    """A daemon thread in an environment, which defaults to the current one."""

    def __init__(
        self, work: Callable[[], object], name: str, owner: Environment | None = None
    ) -> None:
        full_name = f"etcd-pinwheel {name}".rstrip()
        # With thread_inherit_context, it would keep the variables of the request that started it
        super().__init__(target=work, name=full_name, daemon=True, context=Context())
        self.environment = owner or environment.current()

    def start(self) -> None:
        self.environment.start_thread(self, super().start)

    def join(self, timeout: float | None = None) -> None:
        self.environment.join_thread(self, super().join, timeout)


class Timer(Daemon):
    """A ``threading.Timer`` in the current environment."""

    def __init__(self, seconds: float, function: Callable[[], object]) -> None:
        self._canceled = canceled = environment.new_lock()
        canceled.acquire()
        super().__init__(lambda: canceled.acquire(timeout=max(seconds, 0)) or function(), "timer")

    def cancel(self) -> None:
        with suppress(RuntimeError):  # it was already canceled
            self._canceled.release()
