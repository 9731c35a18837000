"""The events of a simulation."""

import hashlib
from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass
from typing import Literal, TypeAlias

Kind: TypeAlias = Literal["fault", "member", "client"]


@dataclass(frozen=True, slots=True)
class TimelineEvent:
    """A fault, an election or a decision of a client."""

    seconds: float
    """The virtual time since the simulation began."""
    kind: Kind
    """``"fault"`` for a fault or its end, ``"member"`` for an election, start or exit, and
    ``"client"`` for one of the client's log events."""
    host: str
    name: str
    fields: Mapping[str, object]

    def __str__(self) -> str:
        fields = "".join(f" {name}={value!r}" for name, value in self.fields.items())
        return f"{self.seconds:8.3f} {self.host} {self.name}{fields}"


class Timeline:
    """The events of a simulation, oldest first. Iterate over it, or print it."""

    def __init__(self, clock: Callable[[], float]) -> None:
        self._clock = clock
        self._events: list[TimelineEvent] = []
        self._hash = hashlib.sha256()
        self._is_open = True

    def __iter__(self) -> Iterator[TimelineEvent]:
        return iter(self._events)

    def __str__(self) -> str:
        return "\n".join(map(str, self))

    @property
    def seconds(self) -> float:
        """The virtual time since the simulation began."""
        return self._clock()

    @property
    def digest(self) -> str:
        """A hash of the events so far, and of the time, link and size of every network packet."""
        return self._hash.hexdigest()

    def _add(self, kind: Kind, host: str, name: str, /, **fields: object) -> None:
        event = TimelineEvent(self._clock(), kind, host, name, fields)
        if self._is_open:
            self._events.append(event)
            self._trace(repr(event).encode())

    def _trace(self, data: bytes) -> None:
        if self._is_open:
            self._hash.update(data)

    def _close(self) -> None:
        """Ignore the events of the shutdown."""
        self._is_open = False
