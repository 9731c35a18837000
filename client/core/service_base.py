"""What all objects have in common that call etcd for their users, and hold nothing open."""

from __future__ import annotations

from typing import Any, Generic, TypeVar

from ..interceptors.caller import Caller
from ..runtime import forks
from .core import ClientCore

AnyCore = TypeVar("AnyCore", bound=ClientCore[Any])


class ServiceBase(Generic[AnyCore]):
    """Calls etcd through a client's streams; in a forked child, through those of the child."""

    def __init__(self, core: AnyCore) -> None:
        self._bound_core = core
        core.parts.add(self)

    def move(self, core: AnyCore) -> None:
        """Go on with another client's streams, for the same keys."""
        prefix = self._bound_core.call.full_key(b"")
        self._bound_core = core.within(prefix) if prefix else core
        core.parts.add(self)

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
