"""What all objects have in common that call etcd for their users, and hold nothing open."""

from __future__ import annotations

from typing import Any, Generic, TypeVar

from ..interceptors.caller import Caller
from ..runtime import forks
from .core import Streams

AnyStreams = TypeVar("AnyStreams", bound=Streams[Any])


class Part(Generic[AnyStreams]):
    """Calls etcd through a client's streams; in a forked child, through those of the child."""

    def __init__(self, streams: AnyStreams) -> None:
        self._given = streams
        streams.parts.add(self)

    def move(self, streams: AnyStreams) -> None:
        """Go on with another client's streams, for the same keys."""
        prefix = self._given.call.whole_key(b"")
        self._given = streams.within(prefix) if prefix else streams
        streams.parts.add(self)

    @property
    def _streams(self) -> AnyStreams:
        forks.notice()
        return self._given

    @property
    def _call(self) -> Caller:
        forks.notice()
        return self._given.call

    def _beside(self, depth: int) -> Part[AnyStreams]:
        """Return what makes a call that interrupts another one of the client's, on its thread."""
        return Part(self._given.beside(depth))  # type: ignore[attr-defined]  # threads only

    @property
    def _run(self) -> Any:
        return self._given.run  # type: ignore[attr-defined]  # each runtime has its own
