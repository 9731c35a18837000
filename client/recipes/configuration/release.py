"""Settings releases, and the pointer to the active release.

A release is an immutable key that holds all values of an application in one environment. A pointer
key names the active release, and is updated in the transaction that creates the release. Readers
therefore see each change atomically, and past releases are preserved::

    settings/billing/prod/current               {"release": 12, "latest": 13, "trials": [...]}
    settings/billing/prod/releases/0000000012   {"values": {...}, "author": ..., "time": ...}
    settings/billing/prod/rollouts/0000000013   [{"action": "aborted", "author": ...}]

Promoting, aborting or resuming a canary creates no release, so canary_history.py records it in the
third key. The pointer cannot hold that record, because an older publisher drops unknown fields.
"""

import json
import math
from collections.abc import Iterable, Mapping
from contextlib import suppress
from dataclasses import asdict, dataclass, field, replace
from hashlib import sha256
from typing import Any, Final, Literal

from ....base import environment
from ....base.text.nesting import TooDeep, check_depth, parse_json
from ...arguments import is_text, whole_number
from ...errors import InvalidArgument, SettingsError
from ...stored_json import describe_malformed
from ...timestamps import as_text
from .limits import MAX_READABLE_DEPTH, MAX_RELEASE_BYTES, check_limits, check_stored
from .paths import below
from .reach import Reach
from .values import DEFAULT_ENV, all_values, same_names

ROOT: Final = "settings"
MALFORMED: Final = (ValueError, TypeError, KeyError, OverflowError, RecursionError)
"""The errors that parsing a stored value can raise."""


def percentile(release: int, instance: str) -> float:
    """Return the percentage above which a release's canary includes an instance."""
    digest = sha256(f"{release} {instance}".encode()).digest()
    return int.from_bytes(digest[:4]) * 100 / 2**32


@dataclass(frozen=True, slots=True)
class Canary:
    """A canary release, which only some instances use.

    Args:
        release: The release number.
        labels: The labels that an instance must have to be eligible. Empty matches every instance.
        percent: The percentage of eligible instances that use the release, above 0 and up to 100.
    """

    release: int
    labels: Mapping[str, str]
    percent: float

    def includes(self, instance: str, labels: Mapping[str, str]) -> bool:
        """Check whether an instance is part of the canary.

        The selection is deterministic, and raising ``percent`` only adds instances.

        Args:
            instance: The name of the instance.
            labels: The labels of the instance.

        Returns:
            True if the instance has all required labels and falls within the percentage.
        """
        if any(labels.get(name) != value for name, value in self.labels.items()):
            return False
        return percentile(self.release, instance) < self.percent

    @classmethod
    def from_fields(cls, fields: Mapping[str, Any]) -> Canary:
        """Build a canary from its stored JSON object.

        :meta private:
        """
        return cls(int(fields["release"]), dict(fields["labels"]), float(fields["percent"]))


@dataclass(frozen=True, slots=True)
class CanaryEvent:
    """The record of a canary being promoted, aborted or resumed.

    Args:
        action: ``"promoted"``, ``"aborted"`` or ``"resumed"``.
        canary: The canary, with its limits at that time.
        author: Who made the change.
        time: The time by the author's clock, in ISO 8601 format and UTC.
        previous: The release that was active before the change, or 0.
        ended_trials: The other canaries that a promotion ended.
    """

    action: Literal["promoted", "aborted", "resumed"]
    canary: Canary
    author: str
    time: str
    previous: int
    ended_trials: tuple[Canary, ...] = ()


@dataclass(frozen=True, slots=True)
class Release:
    """A published version of an application's settings in one environment.

    Args:
        number: The release number, which increases with each release.
        values: The settings as published, without inherited values or resolved secrets.
        author: Who published the release.
        time: The publication time by the publisher's clock, in ISO 8601 format and UTC.
        comment: The publisher's description of the change.
        ended_trials: The canaries of earlier releases that ended when this release became active.
        previous: The release that was active when this one was published, or 0. None if a version
            before 2.0 published it, which also did not record ``canary``.
        canary: The limits with which the release started as a canary, or None.
        events: When the canary was promoted, aborted or resumed, oldest first. Only ``history()``
            reads these.
        token: A value for ``based_on``. It stands for the state that ``current()`` read, or that
            publishing this release produced. It is empty for a release from another method.
        reach: The instances that the canary selects. Only ``start_trial()`` sets this.
    """

    number: int
    values: Mapping[str, Any]
    author: str
    time: str
    comment: str
    ended_trials: tuple[Canary, ...] = ()
    previous: int | None = None
    canary: Canary | None = None
    # These are not stored in the release, and depend on when and how it was read.
    events: tuple[CanaryEvent, ...] = field(default=(), compare=False)
    token: str = field(default="", compare=False)
    reach: Reach | None = field(default=None, compare=False)

    @classmethod
    def new(
        cls,
        number: int,
        values: Mapping[str, Any],
        author: str,
        comment: str,
        ended_trials: tuple[Canary, ...] = (),
    ) -> Release:
        """Create a release stamped with the current time.

        :meta private:
        """
        return cls(number, values, author, timestamp(), comment, ended_trials)

    def to_json(self) -> str:
        """Serialize the release. Raises InvalidArgument if it is too large or not serializable.

        :meta private:
        """
        fields: dict[str, Any] = {
            "values": self.values,
            "author": self.author,
            "time": self.time,
            "comment": self.comment,
        }
        if self.ended_trials:
            fields["ended_trials"] = [asdict(each) for each in self.ended_trials]
        if self.previous is not None:
            fields["previous"] = self.previous
        if self.canary is not None:
            fields["canary"] = asdict(self.canary)
        text = to_json(fields)
        if (size := len(text.encode())) > MAX_RELEASE_BYTES:
            raise InvalidArgument(
                f"values must be at most {MAX_RELEASE_BYTES:,} bytes; got {size:,}"
            )
        return text

    @classmethod
    def from_json(cls, number: int, data: bytes, *, any_depth: bool = False) -> Release:
        """Parse a stored release. Raises SettingsError.

        ``any_depth`` accepts values that exceed the limits for loading them in an application.

        :meta private:
        """
        try:
            fields = dict(json.loads(data))
            values = fields.pop("values")
            check_depth(fields, MAX_READABLE_DEPTH)
            if not isinstance(values, dict):
                raise TypeError("values must be a JSON object")
            author, time, comment = (
                str(fields.get(name, "")) for name in ("author", "time", "comment")
            )
            ended = tuple(Canary.from_fields(each) for each in fields.get("ended_trials", ()))
            previous = int(fields["previous"]) if "previous" in fields else None
            canary = Canary.from_fields(fields["canary"]) if "canary" in fields else None
        except TooDeep, RecursionError:
            problem = str(TooDeep(MAX_READABLE_DEPTH))
        except MALFORMED as error:
            problem = describe_malformed(error)
        else:
            try:
                if not any_depth:
                    check_stored(values)
                return cls(number, values, author, time, comment, ended, previous, canary)
            except ValueError as error:
                problem = str(error)
        raise SettingsError(f"release {number} cannot be read: {problem}")


@dataclass(frozen=True, slots=True)
class Pointer:
    """The active release and canaries of one layer."""

    release: int = 0
    """The release for instances outside any canary, or 0 if there is none."""
    latest: int = 0
    """The highest release number assigned so far."""
    trials: tuple[Canary, ...] = ()

    def chosen_by(self, instance: str, labels: Mapping[str, str]) -> int:
        """Return an instance's release. The most recent canary that includes it takes priority."""
        for canary in reversed(self.trials):
            if canary.includes(instance, labels):
                return canary.release
        return self.release

    def canary(self, number: int) -> Canary | None:
        """Return the running canary of a release, if any."""
        return next((each for each in self.trials if each.release == number), None)

    def publish(self, number: int) -> Pointer:
        """Activate a release for all instances, ending its canary and those of earlier releases."""
        remaining = tuple(canary for canary in self.trials if canary.release > number)
        return replace(self, release=number, latest=max(self.latest, number), trials=remaining)

    def start_trial(self, canary: Canary) -> Pointer:
        """Add a canary, or replace the existing canary of the same release."""
        trials = {each.release: each for each in self.trials} | {canary.release: canary}
        latest = max(self.latest, canary.release)
        return replace(self, latest=latest, trials=tuple(trials.values()))

    def resume(self, canaries: Iterable[Canary]) -> Pointer:
        """Add canaries that have ended. Those of later releases keep their priority."""
        trials = sorted((*self.trials, *canaries), key=lambda each: each.release)
        return replace(self, trials=tuple(trials))

    def trials_until(self, later: Pointer) -> tuple[Canary, ...]:
        """Return the canaries that a later pointer no longer has."""
        remaining = {canary.release for canary in later.trials}
        return tuple(canary for canary in self.trials if canary.release not in remaining)

    def end_trial(self, number: int) -> Pointer:
        """End the canary of a release."""
        remaining = tuple(canary for canary in self.trials if canary.release != number)
        return replace(self, trials=remaining)

    def to_json(self) -> str:
        return to_json(asdict(self))

    @classmethod
    def from_json(cls, data: bytes | None) -> Pointer:
        """Parse a pointer. ``data`` is None if nothing was published. Raises SettingsError."""
        if data is None:
            return cls()
        try:
            fields = dict(parse_json(data))
            trials = tuple(Canary.from_fields(each) for each in fields.get("trials", ()))
            return cls(int(fields["release"]), int(fields["latest"]), trials)
        except MALFORMED as error:
            problem = describe_malformed(error)
        raise SettingsError(f"the release pointer cannot be read: {problem}")


def timestamp() -> str:
    """Return the current time, as releases and canary events record it."""
    return environment.utc_now().isoformat(timespec="seconds")


def check_trial(release: int, labels: Mapping[str, str] | None, percent: float) -> Canary:
    """Validate the arguments, and return the canary. Raises InvalidArgument."""
    try:
        wanted = dict(labels or {})
    except TypeError, ValueError:
        raise InvalidArgument(f"labels must map strings to strings; got {labels!r}") from None
    if not all(isinstance(text, str) for pair in wanted.items() for text in pair):
        raise InvalidArgument(f"labels must map strings to strings; got {labels!r}")
    if not isinstance(percent, int | float) or not 0 < percent <= 100:
        raise InvalidArgument(f"percent must be a number above 0 and at most 100; got {percent!r}")
    return Canary(whole_number("number", release, 1), wanted, percent)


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
    def rollouts(self) -> str:
        """The prefix of the canaries' events.

        It sorts after the releases, because listings expect the pointer first, and read everything
        before the releases.
        """
        return f"{self.prefix}rollouts/"

    @property
    def instances(self) -> str:
        return f"{self.prefix}instances/"

    def release(self, number: int) -> str:
        return f"{self.releases}{number:010}"

    def rollout(self, number: int) -> str:
        return f"{self.rollouts}{number:010}"

    def release_number(self, key: bytes) -> int:
        """Return the number in a release's key, or 0 for any other key."""
        name = key.removeprefix(self.releases.encode())
        return int(name) if name.isdigit() and len(name) < 20 else 0

    def __str__(self) -> str:
        return f"{self.app}/{self.env}"


def layers(app: str, env: str, inherits: Iterable[str]) -> tuple[Layer, ...]:
    """Return an application's layers in merge order, lowest priority first.

    Inherited applications come before the application itself. Within each application, the default
    environment comes before ``env``. Raises InvalidArgument.
    """
    names = [*([inherits] if isinstance(inherits, str) else inherits), app]
    for argument, name in (*(("app", each) for each in names), ("env", env)):
        if not is_text(name) or not name or "/" in name:
            raise InvalidArgument(f"{argument} must be a non-empty name without '/'; got {name!r}")
    envs = dict.fromkeys((DEFAULT_ENV, env))
    return tuple(Layer(name, each) for name in dict.fromkeys(names) for each in envs)


def check_size(values: object, max_bytes: int = MAX_RELEASE_BYTES) -> None:
    """Raise InvalidArgument if values are too deep or too large. Call it before traversing them."""
    try:
        check_limits(values, max_bytes)
    except ValueError as error:
        raise InvalidArgument(f"values: {error}") from None


def stored_form(values: Mapping[str, Any]) -> dict[str, Any]:
    """Return values as the readers of a release get them. Raises InvalidArgument."""
    stored: dict[str, Any] = json.loads(to_json(values))
    return stored


def to_json(value: Mapping[str, Any]) -> str:
    """Serialize a value as JSON, with dates and times as strings. Raises InvalidArgument."""
    if problem := same_names(value):
        raise InvalidArgument(f"values: {problem}")
    try:
        text = json.dumps(_plain(value), ensure_ascii=False, allow_nan=False)
        text.encode()
    except (TypeError, ValueError, RecursionError) as error:
        problem = _not_in_json(value) or str(error)
        raise InvalidArgument(f"values must be JSON-serializable: {problem}") from None
    return text


def _plain(value: Any) -> Any:
    if isinstance(value, str | int | float | None):
        return value
    if isinstance(value, Mapping):  # For example, a Section.
        return {as_text(name): _plain(each) for name, each in value.items()}
    return [_plain(each) for each in value] if isinstance(value, list | tuple) else as_text(value)


def _not_in_json(value: Any) -> str:
    """Describe the first value or key that JSON cannot represent, if any."""
    with suppress(RecursionError):
        for path, each in all_values(value):
            if isinstance(each, float) and not math.isfinite(each):
                return f"{path} is {each}"
            if any(isinstance(text, str) and not is_text(text) for text in (path, each)):
                return f"{path!a} contains an unpaired surrogate, which is not valid Unicode"
            if not isinstance(as_text(each), str | int | float | list | tuple | Mapping | None):
                return f"{path} is a {type(each).__name__}"
            for name in each if isinstance(each, Mapping) else ():
                if not isinstance(as_text(name), str | int | float | None):
                    return f"the key {below(path, name)} is a {type(name).__name__}, not a string"
    return ""
