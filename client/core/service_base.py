"""The base class of the objects whose methods call etcd: clients, views and their services."""

from __future__ import annotations

from typing import Any, Generic, TypeVar

from ..interceptors.caller import Caller
from ..runtime import forks
from .core import ClientCore

AnyCore = TypeVar("AnyCore", bound=ClientCore[Any])


class ServiceBase(Generic[AnyCore]):
    """An object that holds nothing open, so a forked child can rebind it to its own core."""

    def __init__(self, core: AnyCore) -> None:
        self._bound_core = core
        core.parts.add(self)

    def move(self, streams: AnyCore) -> None:
        """Rebind this object to another core, and keep its namespace.

        :meta private:
        """
        prefix = self._bound_core.call.full_key(b"")
        self._bound_core = streams.within(prefix) if prefix else streams
        streams.parts.add(self)

    @property
    def _core(self) -> AnyCore:
        forks.notice()
        return self._bound_core

    @property
    def _call(self) -> Caller:
        forks.notice()
        return self._bound_core.call

    def _beside(self, depth: int) -> ServiceBase[AnyCore]:
        """Return what makes a call that interrupts another one of the client's, on its thread."""
        return ServiceBase(self._bound_core.beside(depth))  # type: ignore[attr-defined]  # threads only

    @property
    def _run(self) -> Any:
        return self._bound_core.run  # type: ignore[attr-defined]  # each runtime has its own
