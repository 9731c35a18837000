"""Releases of settings, and the pointer that says which one is in force.

A release is one key that never changes, with all values of an application in one environment. A
pointer names the release in force, and moves in the transaction that creates it. So readers see all
of a change or nothing of it, and each release stays what it was::

    settings/billing/prod/current               {"release": 12, "latest": 13, "trials": [...]}
    settings/billing/prod/releases/0000000012   {"values": {...}, "author": ..., "time": ...}
"""

from __future__ import annotations

import json
import math
from collections.abc import Container, Iterable, Mapping, Sequence
from contextlib import suppress
from dataclasses import asdict, dataclass, replace
from dataclasses import fields as dataclass_fields
from datetime import UTC, datetime
from hashlib import sha256
from typing import Any, Final, TypeAlias

from ...arguments import is_text, whole_number
from ...errors import InvalidArgument, SettingsError
from .values import DEFAULT_ENV, all_values, below, same_names

ROOT: Final = "settings"
MAX_RELEASE_BYTES: Final = 1_000_000
"""With the pointer this fits into a request of etcd's default size, 1.5 MiB."""


@dataclass(frozen=True, slots=True)
class Canary:
    """A release that only some instances use."""

    release: int
    labels: Mapping[str, str]
    """The instances must have all of these labels."""
    percent: float
    """And so many of them use it."""

    def includes(self, instance: str, labels: Mapping[str, str]) -> bool:
        """Whether an instance takes part: always the same ones, and more of them as it grows."""
        if any(labels.get(name) != value for name, value in self.labels.items()):
            return False
        digest = sha256(f"{self.release} {instance}".encode()).digest()
        return int.from_bytes(digest[:4]) * 100 < self.percent * 2**32

    @classmethod
    def from_fields(cls, fields: Mapping[str, Any]) -> Canary:
        return cls(int(fields["release"]), dict(fields["labels"]), float(fields["percent"]))


@dataclass(frozen=True, slots=True)
class Release:
    """The settings of an application in one environment, as they were published."""

    number: int
    values: Mapping[str, Any]
    author: str
    time: str
    """When it was published, by the publisher's clock: ISO 8601, UTC."""
    comment: str
    ended_trials: tuple[Canary, ...] = ()
    """Those of earlier releases that were over when this one came into force."""

    @classmethod
    def new(
        cls,
        number: int,
        values: Mapping[str, Any],
        author: str,
        comment: str,
        ended_trials: tuple[Canary, ...] = (),
    ) -> Release:
        now = datetime.now(UTC).isoformat(timespec="seconds")
        return cls(number, values, author, now, comment, ended_trials)

    def to_json(self) -> str:
        """Return what is stored. Raises InvalidArgument if it is no JSON, or too large."""
        fields = asdict(self)
        del fields["number"]  # it is in the key
        if not self.ended_trials:
            del fields["ended_trials"]
        text = to_json(fields)
        if len(text.encode()) > MAX_RELEASE_BYTES:
            size = f"{len(text.encode()):,} bytes"
            raise InvalidArgument(f"values: {MAX_RELEASE_BYTES:,} bytes at most, not {size}")
        return text

    @classmethod
    def from_json(cls, number: int, data: bytes) -> Release:
        """Read a release. Raises SettingsError."""
        try:
            fields = dict(json.loads(data))
            values = fields["values"]
            if not isinstance(values, dict):
                raise TypeError("its values are no object")
            author, time, comment = (
                str(fields.get(name, "")) for name in ("author", "time", "comment")
            )
            ended = tuple(Canary.from_fields(each) for each in fields.get("ended_trials", ()))
            return cls(number, values, author, time, comment, ended)
        except (ValueError, TypeError, KeyError) as error:
            raise SettingsError(f"release {number} cannot be read: {error!r}") from None


@dataclass(frozen=True, slots=True)
class Pointer:
    """Which releases are in force."""

    release: int = 0
    """The one for all; 0: none."""
    latest: int = 0
    """The last number that was given."""
    trials: tuple[Canary, ...] = ()

    def chosen_by(self, instance: str, labels: Mapping[str, str]) -> int:
        """Return the release that an instance uses: that of the latest trial that includes it."""
        for trial in reversed(self.trials):
            if trial.includes(instance, labels):
                return trial.release
        return self.release

    def publish(self, number: int) -> Pointer:
        """Put a release in force for all; a trial of it, or of an earlier one, is over."""
        left = tuple(trial for trial in self.trials if trial.release > number)
        return replace(self, release=number, latest=max(self.latest, number), trials=left)

    def start_trial(self, trial: Canary) -> Pointer:
        """Add a trial, or change the one of the same release."""
        trials = {each.release: each for each in self.trials} | {trial.release: trial}
        latest = max(self.latest, trial.release)
        return replace(self, latest=latest, trials=tuple(trials.values()))

    def trials_until(self, later: Pointer) -> tuple[Canary, ...]:
        """Return the trials that a later pointer does not have any more."""
        left = {trial.release for trial in later.trials}
        return tuple(trial for trial in self.trials if trial.release not in left)

    def end_trial(self, number: int) -> Pointer:
        """End the trial of a release."""
        left = tuple(trial for trial in self.trials if trial.release != number)
        return replace(self, trials=left)

    def to_json(self) -> str:
        return to_json(asdict(self))

    @classmethod
    def from_json(cls, data: bytes | None) -> Pointer:
        """Read a pointer; None: nothing was published. Raises SettingsError."""
        if data is None:
            return cls()
        try:
            fields = dict(json.loads(data))
            trials = tuple(Canary.from_fields(each) for each in fields.get("trials", ()))
            return cls(int(fields["release"]), int(fields["latest"]), trials)
        except (ValueError, TypeError, KeyError) as error:
            text = f"the pointer to the release cannot be read: {error!r}"
            raise SettingsError(text) from None


def check_trial(release: int, labels: Mapping[str, str] | None, percent: float) -> Canary:
    """Return a trial. Raises InvalidArgument."""
    wanted = dict(labels or {})
    if not all(isinstance(text, str) for pair in wanted.items() for text in pair):
        raise InvalidArgument(f"labels: names and values have to be text: {labels!r}")
    if not isinstance(percent, int | float) or not 0 < percent <= 100:
        raise InvalidArgument(f"percent: a number from 0 to 100 is needed, not {percent!r}")
    return Canary(whole_number("number", release, 1), wanted, percent)


@dataclass(frozen=True, slots=True)
class SettingsUser:
    """An instance of an application, and what it runs."""

    instance: str
    releases: Mapping[str, int]
    """The release of each part that its settings are merged from, e.g. ``{"billing/prod": 12}``."""
    source: str
    """``etcd``, ``copy`` or ``defaults``."""
    trouble: str
    """Why its settings may be old; empty if they are not."""

    @classmethod
    def from_json(cls, data: bytes) -> SettingsUser:
        """Read what an instance has reported. Raises SettingsError."""
        try:
            fields = json.loads(data)
            return cls(**{each.name: fields[each.name] for each in dataclass_fields(cls)})
        except (ValueError, TypeError, KeyError) as error:
            raise SettingsError(f"a report cannot be read: {error!r}: {data!r:.100}") from None


@dataclass(frozen=True, slots=True)
class Layer:
    """The settings of one application in one environment."""

    app: str
    env: str

    @property
    def prefix(self) -> str:
        return f"{ROOT}/{self.app}/{self.env}/"

    @property
    def pointer(self) -> str:
        return f"{self.prefix}current"

    @property
    def releases(self) -> str:
        return f"{self.prefix}releases/"

    @property
    def instances(self) -> str:
        return f"{self.prefix}instances/"

    def release(self, number: int) -> str:
        return f"{self.releases}{number:010}"

    def __str__(self) -> str:
        return f"{self.app}/{self.env}"


def layers(app: str, env: str, inherits: Iterable[str]) -> tuple[Layer, ...]:
    """Return what an application's settings are merged from; later ones override.

    First the applications that it inherits from, then its own; of each, what is for all
    environments comes first. Raises InvalidArgument.
    """
    names = [*([inherits] if isinstance(inherits, str) else inherits), app]
    for field, name in (*(("app", each) for each in names), ("env", env)):
        if not is_text(name) or not name or "/" in name:
            raise InvalidArgument(f"{field}: a name without '/' is needed, not {name!r}")
    envs = dict.fromkeys((DEFAULT_ENV, env))
    return tuple(Layer(name, each) for name in dict.fromkeys(names) for each in envs)


def unpublished(wanted: Sequence[Layer], found: Container[Layer]) -> str:
    """Say which name is most likely misspelt, if any: no release is found under it.

    An application may have only what it inherits, but nobody inherits from one without releases.
    """
    apps: dict[str, list[Layer]] = {}
    for layer in wanted:
        apps.setdefault(layer.app, []).append(layer)
    empty = [app for app, parts in apps.items() if not any(part in found for part in parts)]
    if len(empty) < len(apps):
        empty = [app for app in empty if app != wanted[-1].app]
    if not empty:
        return ""
    names = ", ".join(str(layer) for app in empty for layer in apps[app])
    return f"nothing is published for {names}: `pinwheel settings list` shows the right names"


def to_json(value: Any) -> str:
    """Return JSON; dates and times become text. Raises InvalidArgument."""
    try:
        text = json.dumps(value, default=_as_json, ensure_ascii=False, allow_nan=False)
    except (TypeError, ValueError) as error:
        problem = _not_in_json(value) or error
        raise InvalidArgument(f"values: they have to be what JSON has: {problem}") from None
    if problem := same_names(value):
        raise InvalidArgument(f"values: {problem}")
    return text


def _not_in_json(value: Any) -> str:
    """Say which number or name JSON does not have, if any."""
    with suppress(RecursionError):
        for path, each in all_values(value):
            if isinstance(each, float) and not math.isfinite(each):
                return f"{path} is {each}"
            for name in each if isinstance(each, Mapping) else ():
                if not isinstance(name, str | int | float | None):
                    return f"the name {below(path, name)} is a {type(name).__name__}, and no text"
    return ""


def _as_json(value: Any) -> Any:
    if isinstance(value, Mapping):  # a Section, for one
        return dict(value)
    if hasattr(value, "isoformat"):  # as TOML and YAML have them
        return str(value.isoformat())
    raise TypeError(f"{type(value).__name__} {value!r}")


# Former names, which applications and pickles still use
Trial: TypeAlias = Canary
