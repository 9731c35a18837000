"""Who was there when: the lives of instances, from the versions of their keys. No I/O."""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from typing import Final, Literal, TypeAlias

from ...client.keys import bytes_of, text_of
from ...client.recipes.discovery.catalog import Registration, read_registration
from ...client.recipes.discovery.formats import Format, format_of
from ...client.results import KeyValue
from ...client.streams.watch import EventType, WatchEvent
from ..names import folder_name
from .versions import Version, Versions

End: TypeAlias = Literal["left", "vanished", "gone"]
"""``gone``: nobody knows whether it has left or vanished, as its format cannot say that."""

SAYS_GOODBYE: Final = {"own": "/[0-9a-f]+$", "skydns": "", "traefik": ""}
"""For each format the keys of programs that say when they leave. Go's own do not."""


@dataclass(frozen=True, slots=True)
class Statement:
    """What an instance has said about itself, from a revision on."""

    revision: int
    registration: Registration
    is_leaving: bool
    lease: int


@dataclass(frozen=True, slots=True)
class Life:
    """An instance from its arrival to its end."""

    came: int
    """The revision that registered it."""
    gone: int
    """The revision that ended it; 0: it is there."""
    how: End
    """How it has ended, if it has."""
    statements: Sequence[Statement]

    def holds(self, revision: int) -> bool:
        """Whether it was there at a revision; 0: now."""
        return not self.gone or 0 < revision < self.gone

    def at(self, revision: int) -> Statement:
        """Return what the instance said about itself at a revision; 0: at last."""
        said = (each for each in reversed(self.statements) if each.revision <= revision)
        return next(said, self.statements[0]) if revision else self.statements[-1]


@dataclass(frozen=True, slots=True)
class KnownInstance:
    """One instance, as often as it was there."""

    id: str
    lives: Sequence[Life]

    def at(self, revision: int) -> Life | None:
        """Return its latest life at a revision; 0: now. None: it had not come yet."""
        if not revision:
            return self.lives[-1]
        return next((life for life in reversed(self.lives) if life.came <= revision), None)


class Registry(Versions):
    """The versions of all keys in one format, and the instances that they register."""

    def __init__(self, format_name: str) -> None:
        super().__init__()
        self._form: Format = format_of(format_name, None)
        goodbye = SAYS_GOODBYE.get(format_name)
        self._says_goodbye = None if goodbye is None else re.compile(goodbye)
        self._statements: dict[bytes, dict[int, Statement]] = defaultdict(dict)
        """What each version of a key says; nothing if it is in another form."""
        self._keys: dict[str, set[bytes]] = defaultdict(set)
        """The keys of each service, by its name as people read it."""
        self._services: dict[bytes, str] = {}
        self._instances: dict[str, Sequence[KnownInstance]] = {}
        """Of the services that have not changed since they were asked for."""

    def add_kv(self, kv: KeyValue) -> None:
        """Add a key as it is, or was."""
        self.add(kv.key, Version.of(kv))
        self._read(kv)

    def add_event(self, event: WatchEvent) -> None:
        super().add_event(event)
        for kv in (event.prev_kv, event.kv if event.type is EventType.PUT else None):
            if kv is not None:
                self._read(kv)
        if event.key in self._services:
            self._instances.pop(self._services[event.key], None)

    def _read(self, kv: KeyValue) -> None:
        if kv.mod_revision in self._statements.get(kv.key, ()):
            return
        try:
            found = read_registration(self._form, kv)
        except Exception:  # whatever other programs have written there
            return
        if found is None:
            return
        registration, is_leaving = found
        said = Statement(kv.mod_revision, registration, is_leaving, kv.lease)
        self._statements[kv.key][kv.mod_revision] = said
        self._services[kv.key] = service = folder_name(bytes_of(registration.service))
        self._keys[service].add(kv.key)
        self._instances.pop(service, None)

    def keep(self, most: int) -> int:
        forgotten = super().keep(most)
        for key in [key for key in self._services if not self.of(key)]:
            service = self._services.pop(key)
            del self._statements[key]
            self._keys[service].discard(key)
            if not self._keys[service]:
                del self._keys[service]
        for key, statements in self._statements.items():
            known = {each.revision for each in self.of(key)}
            for revision in statements.keys() - known:
                del statements[revision]
        self._instances.clear()
        return forgotten

    @property
    def services(self) -> Collection[str]:
        """The names of all services that have, or had, an instance."""
        return self._keys.keys()

    def instances(self, service: str) -> Sequence[KnownInstance]:
        """Return all instances that a service has, or had, by their ids."""
        if service not in self._instances:
            self._instances[service] = self._instances_of(self._keys.get(service, ()))
        return self._instances[service]

    def _instances_of(self, keys: Collection[bytes]) -> list[KnownInstance]:
        by_id: dict[str, list[Life]] = defaultdict(list)
        for key in keys:
            says_goodbye = self._says_goodbye and self._says_goodbye.search(text_of(key))
            silently: End = "vanished" if says_goodbye else "gone"
            for life in _lives(self.of(key), self._statements[key], silently):
                by_id[life.statements[0].registration.instance.id].append(life)
        return [KnownInstance(name, _joined(lives)) for name, lives in sorted(by_id.items())]


def _lives(
    versions: Sequence[Version], statements: Mapping[int, Statement], silently: End
) -> Iterator[Life]:
    """Yield the lives that a key stands for. ``silently``: what it means that it was deleted."""
    came, last_end = 0, 0
    said: list[Statement] = []
    for version in versions:
        statement = statements.get(version.revision)
        if version.value is None or (statement and statement.is_leaving):
            if said:
                how: End = silently if version.value is None else "left"
                yield Life(came, version.revision, how, said)
            came, said, last_end = 0, [], version.revision
        elif statement:
            came = came or (version.created if version.created > last_end else version.revision)
            said = [*said, statement]
    if said:
        yield Life(came, 0, silently, said)


def _joined(lives: Sequence[Life]) -> Sequence[Life]:
    """Join the lives of processes with the same id, which are one instance while any is there."""
    found: list[Life] = []
    for life in sorted(lives, key=lambda life: life.came):
        before = found[-1] if found else None
        if before is None or (before.gone and before.gone < life.came):
            found.append(life)
            continue
        said = sorted([*before.statements, *life.statements], key=lambda each: each.revision)
        last = max(before, life, key=lambda each: each.gone or float("inf"))
        found[-1] = replace(last, came=before.came, statements=said)
    return found
