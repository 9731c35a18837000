"""The registrations that a prefix has, and how they change. No I/O."""

from __future__ import annotations

import json
from collections.abc import Iterable, Mapping
from contextlib import suppress
from dataclasses import dataclass, replace
from typing import Any, Final, Literal, TypeAlias

from ...keys import text_of
from ...results import KeyValue
from .formats import Format
from .instance import Instance

Event: TypeAlias = Literal["registered", "changed", "left", "vanished"]
"""An instance that leaves says so, if its format can; one that vanishes may have crashed."""

Name: TypeAlias = tuple[str, str]
"""Of an instance: its service and its id."""

VERSION: Final = "version"


@dataclass(frozen=True, slots=True)
class Registration:
    """An instance, as it is registered."""

    service: str
    instance: Instance
    version: str
    labels: Mapping[str, Any]
    revision: int
    """The revision at which it was registered."""

    @property
    def shown_labels(self) -> str:
        return " ".join(f"{name}={value}" for name, value in self.labels.items())


@dataclass(frozen=True, slots=True)
class Change:
    """What has happened to an instance."""

    event: Event
    registration: Registration


class Catalog:
    """Registrations by key. Processes with the same id are one instance, which stays with any."""

    def __init__(self, form: Format, service: str | None) -> None:
        """``service``: the only one to consider; None: all."""
        self._form = form
        self._service = service
        self._names: dict[str, Name] = {}
        """For each key the instance that it registers."""
        self._registered: dict[Name, dict[str, Registration]] = {}
        """For each instance its registrations, by key, the latest one last."""
        self.unreadable: dict[str, str] = {}
        """Keys that are not in this format, and why."""

    @property
    def prefix(self) -> str:
        """What all keys in question begin with."""
        if self._service is None:
            return self._form.prefix
        return self._form.layout.prefix(self._service)

    def registrations(self) -> list[Registration]:
        """Return one registration of each instance, by service and id."""
        return [
            next(reversed(self._registered[name].values())) for name in sorted(self._registered)
        ]

    def services(self) -> dict[str, int]:
        """Return how many instances each service has."""
        counts: dict[str, int] = {}
        for each in self.registrations():
            counts[each.service] = counts.get(each.service, 0) + 1
        return counts

    def load(self, kvs: Iterable[KeyValue]) -> None:
        """Take over what was read."""
        for kv in kvs:
            self.put(kv)

    def put(self, kv: KeyValue) -> Change | None:
        """Record a key; return what that means for its instance."""
        key = text_of(kv.key)
        try:
            found = read_registration(self._form, kv, self._service)
        except Exception as error:  # whatever other programs have written there
            self.unreadable[key] = f"{type(error).__name__}: {error}"
            return None
        self.unreadable.pop(key, None)
        if found is None:
            return None
        registration, is_leaving = found
        if is_leaving:
            return self._removed(key, "left")
        name = registration.service, registration.instance.id
        if self._names.get(key, name) != name:
            self._removed(key, "left")
        registered = self._registered.setdefault(name, {})
        known = next(iter(registered.values()), None)
        registered.pop(key, None)  # to be the last one
        registered[key], self._names[key] = registration, name
        if known is None:
            return Change("registered", registration)
        is_new = replace(known, revision=registration.revision) != registration
        return Change("changed", registration) if is_new else None

    def delete(self, key: bytes) -> Change | None:
        """Record that a key is gone, without a word from its instance."""
        self.unreadable.pop(text_of(key), None)
        return self._removed(text_of(key), "vanished")

    def _removed(self, key: str, event: Event) -> Change | None:
        name = self._names.pop(key, None)
        if name is None:
            return None
        gone = self._registered[name].pop(key)
        if self._registered[name]:
            return None
        del self._registered[name]
        return Change(event, gone)


def read_registration(
    form: Format, kv: KeyValue, service: str | None = None
) -> tuple[Registration, bool] | None:
    """Return what a key registers, and whether that is leaving; None: nothing.

    ``service``: whose key it is; None: its name says so. Raises some exception for a value in
    another form: it may have been written by any program.
    """
    key = text_of(kv.key)
    service = service or form.service_of(key.removeprefix(form.prefix))
    found = service and form.layout.read(service, key, kv.value)
    if not service or not found:
        return None
    instance, is_leaving = found
    labels = dict(instance.metadata)
    version = labels.pop(VERSION, None) or _own_version(kv.value)
    return Registration(service, instance, str(version), labels, kv.create_revision), is_leaving


def _own_version(value: bytes) -> str:
    """Return the version that go-kratos has beside the metadata; empty: there is none."""
    with suppress(ValueError, AttributeError):
        return str(json.loads(value).get(VERSION, ""))
    return ""
