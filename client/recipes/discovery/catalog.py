"""Sans-I/O tracking of all service registrations under a prefix."""

import json
from collections.abc import Iterable, Mapping
from contextlib import suppress
from dataclasses import dataclass, replace
from typing import Any, Final, Literal, TypeAlias

from ....base.text.nesting import check_depth
from ...keys import text_of
from ...results import KeyValue
from ...stored_json import MAX_STORED_DEPTH, describe_malformed, load_json
from ..configuration.masking import mask
from .formats import Format
from .instance import Instance

Event: TypeAlias = Literal["registered", "changed", "left", "vanished"]
"""The event ``left`` is a graceful deregistration, if the format can signal one. ``vanished`` means
that the key was deleted without that signal, possibly after a crash."""

Name: TypeAlias = tuple[str, str]
"""The service name and ID of an instance."""

VERSION: Final = "version"


@dataclass(frozen=True, slots=True)
class Registration:
    """An instance with its service, version and labels."""

    service: str
    instance: Instance
    version: str
    labels: Mapping[str, Any]
    revision: int
    """The revision at which it was registered."""

    @property
    def shown_labels(self) -> str:
        """The labels for people to read, with secrets masked."""
        return " ".join(f"{name}={mask(name, str(value))}" for name, value in self.labels.items())

    @property
    def json_labels(self) -> Any:
        """The labels with NaN and infinities as strings, because JSON has no such numbers."""
        return json.loads(json.dumps(dict(self.labels)), parse_constant=str)


@dataclass(frozen=True, slots=True)
class Change:
    """An event that affects one instance."""

    event: Event
    registration: Registration


class Catalog:
    """The registrations of one service, or of all services if ``service`` is None.

    Processes that share an ID count as one instance, which exists as long as any of them does.
    """

    def __init__(self, form: Format, service: str | None) -> None:
        self._form = form
        self._service = service
        self._names: dict[str, Name] = {}
        """The instance that each key registers."""
        self._registered: dict[Name, dict[str, Registration]] = {}
        """The registrations of each instance by key, with the most recent last."""
        self.unreadable: dict[str, str] = {}
        """The parse error for each key that is not in this format."""

    @property
    def prefix(self) -> str:
        """The key prefix to read and watch."""
        if self._service is None:
            return self._form.prefix
        return self._form.layout.prefix(self._service)

    def registrations(self) -> list[Registration]:
        """Return the latest registration of each instance, sorted by service and ID."""
        return [
            next(reversed(self._registered[name].values())) for name in sorted(self._registered)
        ]

    def services(self) -> dict[str, int]:
        """Return the number of instances per service."""
        counts: dict[str, int] = {}
        for each in self.registrations():
            counts[each.service] = counts.get(each.service, 0) + 1
        return counts

    def load(self, kvs: Iterable[KeyValue]) -> None:
        """Load the result of a range read."""
        for kv in kvs:
            self.put(kv)

    def put(self, kv: KeyValue) -> Change | None:
        """Record a put, and return its effect on the instance, if any."""
        key = text_of(kv.key)
        try:
            found = read_registration(self._form, kv, self._service)
        except Exception as error:  # Other applications may write arbitrary values.
            self.unreadable[key] = describe_malformed(error)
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
        registered.pop(key, None)  # Move the key to the end.
        registered[key], self._names[key] = registration, name
        if known is None:
            return Change("registered", registration)
        is_new = replace(known, revision=registration.revision) != registration
        return Change("changed", registration) if is_new else None

    def delete(self, key: bytes) -> Change | None:
        """Record a deletion, and return its effect on the instance, if any."""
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
    """Return a key's registration and whether it is leaving, or None if it registers nothing.

    If ``service`` is None, it is derived from the key. A malformed value can raise any exception,
    because any application may have written it.
    """
    key = text_of(kv.key)
    service = service or form.service_of(key.removeprefix(form.prefix))
    found = service and form.layout.read(service, key, kv.value)
    if not service or not found:
        return None
    instance, is_leaving = found
    labels = dict(instance.metadata)
    version = labels.pop(VERSION, None) or _top_level_version(kv.value)
    return Registration(service, instance, str(version), labels, kv.create_revision), is_leaving


def _top_level_version(value: bytes) -> str:
    """Return go-kratos's top-level ``version`` field, or an empty string."""
    with suppress(ValueError, AttributeError):
        version = load_json(value).get(VERSION, "")
        check_depth(version, MAX_STORED_DEPTH)
        return str(version)
    return ""
