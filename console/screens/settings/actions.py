"""Publishing, rollback and canary actions. None replaces a release that the user has not seen."""

from collections.abc import Mapping
from contextlib import suppress
from typing import Any, TypeAlias

from ....client.aio.recipes.releases import AsyncReleases
from ....client.errors import InvalidArgument, SettingsError
from ....client.recipes.configuration.release import Canary, Layer
from ...fields import Fields
from ...screen import ActionRejected, ActionResult, Writer
from ...sentences import Sentence, say
from ...sources.applications import Active, SettingsKeys
from .described import description_of
from .instances import canary_size, inherits_of, percent_for
from .merging import applications, effective_values, parse_layer
from .preview import read_changes
from .redaction import redact
from .typed import apply_changes

Undo: TypeAlias = tuple[str, Mapping[str, Any]]
"""The name and fields of the action that reverts another."""


class Target:
    """The application and environment that an action changes."""

    def __init__(self, writer: Writer, layer: Layer, keys: SettingsKeys) -> None:
        self.writer = writer
        self.layer = layer
        self._keys = keys
        self.pointer = keys.layers.get(layer, Active()).pointer
        self.instances = keys.instances().get(layer, ())
        self.releases = writer.etcd.releases(
            layer.app,
            writer.models.get(layer.app, dict),
            env=layer.env,
            inherits=inherits_of(self.instances, layer.app),
        )

    @classmethod
    async def of(cls, writer: Writer, fields: Fields) -> Target:
        """Return the target that a request names in its ``thing`` field."""
        return cls(writer, parse_layer(fields.text("thing")), await applications(writer.context))

    async def done(self, message: Sentence, release: int, undo: Undo | None) -> ActionResult:
        """Return the result of an action that succeeded."""
        pointer = await self.writer.etcd.range(self.layer.pointer, keys_only=True)
        revision = pointer[0].mod_revision if pointer.kvs else 0
        if undo is not None:
            undo = undo[0], {"thing": str(self.layer), **undo[1]}
        return ActionResult(message, f"settings {self.layer}, release {release}", undo, revision)

    def back(self, to: int, base: int) -> Undo | None:
        """Return the rollback from release ``base`` to ``to``, which resumes ended canaries."""
        canaries = [_canary_fields(each) for each in self.pointer.trials]
        return ("back", {"to": to, "base": base, "trials": canaries}) if to else None

    async def resume(self, canary: Fields) -> int:
        """Resume a canary that has ended, and return its release number."""
        number, labels = canary.number("release"), canary.mapping("labels")
        await self.releases.widen_trial(number, labels=labels, percent=_percent(canary))
        return number

    async def refused(
        self, error: SettingsError, based_on: int, values: Mapping[str, Any] | None = None
    ) -> ActionRejected:
        """Explain why nothing was published, without quoting a secret of the ``values``."""
        with suppress(SettingsError):
            current = await self.releases.current()
            if current is not None and current.number != based_on:
                return ActionRejected(say("settings.newer", current.number, current.author))
        validated = await effective_values(
            self.writer.context, self._keys, self.layer, values or {}
        )
        description = description_of(self.writer.models.get(self.layer.app))
        return ActionRejected(say("settings.refused", redact(str(error), validated, description)))

    async def canary(self, release: int) -> Canary:
        """Return the canary of a release. Raises ActionRejected if it has ended."""
        for canary in await self.releases.trials():
            if canary.release == release:
                return canary
        raise ActionRejected(say("settings.trial-over", release))


async def publish(writer: Writer, fields: Fields) -> ActionResult:
    """Apply ``changes`` to the release ``base``, and publish the result with a ``comment``.

    A ``count`` above 0 starts a canary on that many instances instead of activating the release.
    """
    base, comment, count = fields.number("base"), fields.text("comment"), fields.number("count", 0)
    if not comment.strip():
        raise ActionRejected(say("settings.say-why"))
    target = await Target.of(writer, fields)
    changes, invalid = read_changes(fields.mapping("changes"))
    if invalid:
        raise ActionRejected(invalid[0].text)
    values = apply_changes(await _readable_values(target.releases, base), changes)
    options: dict[str, Any] = {
        "author": writer.author,
        "comment": comment.strip(),
        "based_on": base,
    }
    try:
        if count:
            return await _start_canary(target, values, count, options)
        release = await target.releases.publish(values, **options)
    except SettingsError as error:
        raise await target.refused(error, base, values) from None
    message = say("settings.did-publish", release.number, len(target.instances))
    return await target.done(message, release.number, target.back(base, release.number))


async def _readable_values(releases: AsyncReleases, number: int) -> Mapping[str, Any]:
    """Return a release's values. An unreadable release counts as empty, so it can be replaced."""
    try:
        return (await releases.get(number)).values if number else {}
    except SettingsError:
        return {}


async def _start_canary(
    target: Target, values: Mapping[str, Any], count: int, options: Mapping[str, Any]
) -> ActionResult:
    # The release number seeds the choice of instances, so the percentage depends on it
    expected = target.pointer.latest + 1
    percent = percent_for(expected, target.instances, count)
    number = (await target.releases.start_trial(values, percent=percent, **options)).number
    if number != expected:  # another client took that number first
        percent = percent_for(number, target.instances, count)
        await target.releases.widen_trial(number, percent=percent)
    size = canary_size(Canary(number, {}, percent), target.instances, target.layer)
    message = say("settings.did-try", number, size)
    return await target.done(message, number, ("end", {"release": number}))


async def roll_back(writer: Writer, fields: Fields) -> ActionResult:
    """Republish the values of the release ``to``, if the release ``base`` is still active.

    ``comment`` is optional. ``trials`` lists the canaries to resume, which ``base`` had ended.
    """
    to, base = fields.number("to"), fields.number("base")
    comment = fields.text("comment", "").strip() or None
    target = await Target.of(writer, fields)
    try:
        release = await target.releases.rollback(
            to, author=writer.author, comment=comment, based_on=base
        )
    except SettingsError as error:
        values = await _readable_values(target.releases, to)
        raise await target.refused(error, base, values) from None
    for canary in fields.list("trials", []):
        await target.resume(Fields(canary if isinstance(canary, dict) else {}))
    message = say("settings.did-back", release.number, to)
    return await target.done(message, release.number, target.back(base, release.number))


async def resize_canary(writer: Writer, fields: Fields) -> ActionResult:
    """Set a ``release``'s canary to ``count`` instances, or to ``percent`` of the eligible ones."""
    number, count = fields.number("release"), fields.number("count", 0)
    target = await Target.of(writer, fields)
    canary = await target.canary(number)
    percent = percent_for(number, target.instances, count) if count else _percent(fields)
    await target.releases.widen_trial(number, labels=canary.labels, percent=percent)
    size = canary_size(Canary(number, canary.labels, percent), target.instances, target.layer)
    message = say("settings.did-widen", number, percent if canary.labels else 0, size)
    undo = "widen", {"release": number, "percent": str(canary.percent)}
    return await target.done(message, number, undo)


def _percent(fields: Fields) -> float:
    text = fields.text("percent")
    try:
        return float(text)
    except ValueError:
        raise InvalidArgument(f"percent must be a number; got {text!r:.40}") from None


async def end_canary(writer: Writer, fields: Fields) -> ActionResult:
    """End the canary of a ``release``, which returns its instances to the active release."""
    number = fields.number("release")
    target = await Target.of(writer, fields)
    canary = await target.canary(number)
    await target.releases.end_trial(number)
    undo = "again", _canary_fields(canary)
    return await target.done(say("settings.did-end", number), number, undo)


def _canary_fields(canary: Canary) -> Mapping[str, Any]:
    labels, percent = dict(canary.labels), str(canary.percent)
    return {"release": canary.release, "labels": labels, "percent": percent}


async def resume_canary(writer: Writer, fields: Fields) -> ActionResult:
    """Resume the canary of a ``release`` with the given ``labels`` and ``percent``."""
    target = await Target.of(writer, fields)
    number = await target.resume(fields)
    message = say("settings.did-again", number)
    return await target.done(message, number, ("end", {"release": number}))


async def promote(writer: Writer, fields: Fields) -> ActionResult:
    """Activate a canary ``release`` for all instances, if the release ``base`` is still active."""
    number, base = fields.number("release"), fields.number("base")
    target = await Target.of(writer, fields)
    await target.canary(number)
    try:
        await target.releases.promote(number, based_on=base)
    except SettingsError as error:
        values = await _readable_values(target.releases, number)
        raise await target.refused(error, base, values) from None
    message = say("settings.did-promote", number, len(target.instances))
    return await target.done(message, number, target.back(base, number))
