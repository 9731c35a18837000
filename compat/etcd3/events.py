"""The events of watches."""

from __future__ import annotations

from typing import Any

from ...protos import mvccpb


class Event:
    """A change of a key.

    It has the fields of the key after it (``key``, ``value``, ``version``, ``mod_revision``,
    ``create_revision``, ``lease``), and with ``prev_`` before their names those of the key before.
    """

    def __init__(self, event: mvccpb.Event) -> None:
        self._event = event

    def __getattr__(self, name: str) -> Any:
        if name.startswith("_"):  # a copy asks before it has its event
            raise AttributeError(name)
        kv = self._event.prev_kv if name.startswith("prev_") else self._event.kv
        return getattr(kv, name.removeprefix("prev_"))

    def __str__(self) -> str:
        return f"{type(self)} key={self.key} value={self.value}"


class PutEvent(Event):
    """A key was written."""


class DeleteEvent(Event):
    """A key was deleted."""


def new_event(event: mvccpb.Event) -> Event:
    """Return the event of a message."""
    return DeleteEvent(event) if event.type == mvccpb.Event.DELETE else PutEvent(event)
