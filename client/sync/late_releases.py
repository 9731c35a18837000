# Generated from client/aio/late_releases.py by client/regenerate.py: edit that file.
"""The connection on which holders release their claims after the client has closed (hold.py)."""

from collections.abc import Callable
from typing import Self

from ..error_handler.retry_modes import is_outage
from ..errors import EtcdError
from ..runtime.waiting import Condition, cleanup
from .drivers.core import SyncCore


class LateReleases:
    """A second core, which exists while any thread or task is in this object's block.

    Hundreds of workers may leave at once, and each further core would cost etcd a login.
    """

    def __init__(self) -> None:
        self._mutex = Condition()
        self._users = 0
        self._core: SyncCore | None = None
        self._has_timed_out = False

    @classmethod
    def of(cls, closed: SyncCore) -> Self:
        """Return the client's instance."""
        return closed.shared.singleton(cls, cls)

    def run(self, closed: SyncCore, release: Callable[[SyncCore], None]) -> None:
        """Run a release with a core like the closed one. If it fails, its lease expires."""
        if self._has_timed_out:  # otherwise an outage would delay the exit once for each claim
            return
        with self:
            try:
                with self._mutex:
                    if self._core is None:
                        self._core = closed.of(closed.runtime.endpoint_set.current_config())
                    core = self._core.like(closed)
                release(core)
            except EtcdError as error:
                self._has_timed_out |= is_outage(error)

    def __enter__(self) -> Self:
        with self._mutex:
            self._users += 1
        return self

    @cleanup
    def __exit__(self, *_: object) -> None:
        with self._mutex:
            self._users -= 1
            if self._users or self._core is None:
                return
            core, self._core = self._core, None
        core.runtime.end()


__generated__ = True  # for process/reentrancy.py
