"""Watch events."""

from typing import Any

from ...protos import mvccpb


class Event:
    """A change to a key.

    The attributes ``key``, ``value``, ``version``, ``create_revision``, ``mod_revision`` and
    ``lease`` describe the key after the change. With a ``prev_`` prefix, as in ``prev_value``, they
    describe it before the change, if the watch was created with ``prev_kv=True``.
    """

    def __init__(self, event: mvccpb.Event) -> None:
        self._event = event

    def __getattr__(self, name: str) -> Any:
        if name.startswith("_"):  # copy and pickle look up attributes before _event is set
            raise AttributeError(name)
        kv = self._event.prev_kv if name.startswith("prev_") else self._event.kv
        return getattr(kv, name.removeprefix("prev_"))

    def __str__(self) -> str:
        return f"{type(self)} key={self.key} value={self.value}"


class PutEvent(Event):
    """An event for a key that was created or updated."""


class DeleteEvent(Event):
    """An event for a key that was deleted."""


def new_event(event: mvccpb.Event) -> Event:
    """Wrap etcd's event message in a ``PutEvent`` or a ``DeleteEvent``."""
    return DeleteEvent(event) if event.type == mvccpb.Event.DELETE else PutEvent(event)
