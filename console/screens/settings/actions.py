"""What can be done with settings. Nothing replaces a release that the person has not seen."""

from __future__ import annotations

from collections.abc import Mapping
from contextlib import suppress
from typing import Any

from ....client.aio.recipes.releases import AsyncReleases
from ....client.errors import InvalidArgument, SettingsError
from ....client.recipes.configuration.release import Canary, Layer
from ...fields import Fields
from ...screen import ActionRejected, ActionResult, Writer
from ...sentences import Sentence, say
from ...sources.applications import Active, SettingsKeys
from .instances import canary_size, inherits_of, percent_for
from .merging import applications, parse_layer
from .preview import read_changes
from .typed import apply_changes


class _Target:
    """The application that an action is about."""

    def __init__(self, writer: Writer, layer: Layer, keys: SettingsKeys) -> None:
        self.writer = writer
        self.layer = layer
        self.pointer = keys.layers.get(layer, Active()).pointer
        self.users = keys.instances().get(layer, ())
        self.releases = writer.etcd.releases(
            layer.app,
            writer.models.get(layer.app, dict),
            env=layer.env,
            inherits=inherits_of(self.users, layer.app),
        )

    @classmethod
    async def of(cls, writer: Writer, fields: Fields) -> _Target:
        return cls(writer, parse_layer(fields.text("thing")), await applications(writer.context))

    async def done(
        self, said: Sentence, release: int, undo: tuple[str, Mapping[str, Any]] | None
    ) -> ActionResult:
        pointer = await self.writer.etcd.range(self.layer.pointer, keys_only=True)
        revision = pointer[0].mod_revision if pointer.kvs else 0
        if undo is not None:
            undo = undo[0], {"thing": str(self.layer), **undo[1]}
        return ActionResult(said, f"settings {self.layer}, release {release}", undo, revision)

    def back(self, to: int, base: int) -> tuple[str, Mapping[str, Any]] | None:
        """Return how to undo that the release ``base`` has replaced another, and ended trials."""
        trials = [_trial_fields(each) for each in self.pointer.trials]
        return ("back", {"to": to, "base": base, "trials": trials}) if to else None

    async def resume(self, trial: Fields) -> int:
        """Go on with a trial that was ended; return its release."""
        number, labels = trial.number("release"), trial.mapping("labels")
        await self.releases.widen_trial(number, labels=labels, percent=_percent(trial))
        return number

    async def refused(self, error: SettingsError, based_on: int) -> ActionRejected:
        """Return why nothing was published, for people."""
        with suppress(SettingsError):
            current = await self.releases.current()
            if current is not None and current.number != based_on:
                return ActionRejected(say("settings.newer", current.number, current.author))
        return ActionRejected(say("settings.refused", str(error)))

    async def trial(self, release: int) -> Canary:
        """Return the trial of a release. Raises CannotDo if somebody has ended it."""
        for trial in await self.releases.trials():
            if trial.release == release:
                return trial
        raise ActionRejected(say("settings.trial-over", release))


async def publish(writer: Writer, fields: Fields) -> ActionResult:
    """Publish ``changes``, made from the release ``base``, for all.

    ``comment``: the reason. ``count``: how many instances are to try it first; 0: it is for all.
    """
    base, comment, count = fields.number("base"), fields.text("comment"), fields.number("count", 0)
    if not comment.strip():
        raise ActionRejected(say("settings.say-why"))
    target = await _Target.of(writer, fields)
    values = await _changed(target.releases, base, fields)
    about: dict[str, Any] = {"author": writer.author, "comment": comment.strip(), "based_on": base}
    try:
        if count:
            return await _try(target, values, count, about)
        release = await target.releases.publish(values, **about)
    except SettingsError as error:
        raise await target.refused(error, base) from None
    undo = target.back(base, release.number)
    said = say("settings.did-publish", release.number, len(target.users))
    return await target.done(said, release.number, undo)


async def _changed(releases: AsyncReleases, base: int, fields: Fields) -> Mapping[str, Any]:
    """Return the values to publish. Raises CannotDo for what is no value."""
    new, misfits = read_changes(fields.mapping("changes"))
    if misfits:
        raise ActionRejected(misfits[0].text)
    before: Mapping[str, Any] = {}
    with suppress(SettingsError):  # what cannot be read can only be replaced
        before = (await releases.get(base)).values if base else {}
    return apply_changes(before, new)


async def _try(
    target: _Target, values: Mapping[str, Any], count: int, about: Mapping[str, Any]
) -> ActionResult:
    """Publish values for some instances. Which ones follows from the number of the release."""
    expected = target.pointer.latest + 1
    percent = percent_for(expected, target.users, count)
    number = (await target.releases.start_trial(values, percent=percent, **about)).number
    if number != expected:  # somebody else has just got it
        percent = percent_for(number, target.users, count)
        await target.releases.widen_trial(number, percent=percent)
    tried = canary_size(Canary(number, {}, percent), target.users, target.layer)
    said = say("settings.did-try", number, tried)
    return await target.done(said, number, ("end", {"release": number}))


async def back(writer: Writer, fields: Fields) -> ActionResult:
    """Publish the values of the release ``to`` again, unless others than ``base`` are in force.

    ``trials``: those that ``base`` has ended, and that go on now.
    """
    to, base = fields.number("to"), fields.number("base")
    target = await _Target.of(writer, fields)
    try:
        release = await target.releases.rollback(to, author=writer.author, based_on=base)
    except SettingsError as error:
        raise await target.refused(error, base) from None
    for trial in fields.list("trials", []):
        await target.resume(Fields(trial if isinstance(trial, dict) else {}))
    undo = target.back(base, release.number)
    return await target.done(say("settings.did-back", release.number, to), release.number, undo)


async def widen(writer: Writer, fields: Fields) -> ActionResult:
    """Have ``count`` instances try a release, or ``percent`` of those with its labels."""
    number, count = fields.number("release"), fields.number("count", 0)
    target = await _Target.of(writer, fields)
    trial = await target.trial(number)
    percent = percent_for(number, target.users, count) if count else _percent(fields)
    await target.releases.widen_trial(number, labels=trial.labels, percent=percent)
    tried = canary_size(Canary(number, trial.labels, percent), target.users, target.layer)
    said = say("settings.did-widen", number, percent if trial.labels else 0, tried)
    return await target.done(
        said, number, ("widen", {"release": number, "percent": str(trial.percent)})
    )


def _percent(fields: Fields) -> float:
    written = fields.text("percent")
    try:
        return float(written)
    except ValueError:
        raise InvalidArgument(f"percent: a number is needed, not {written!r:.40}") from None


async def end(writer: Writer, fields: Fields) -> ActionResult:
    """End the trial of a ``release``: its instances go back to the one for all."""
    number = fields.number("release")
    target = await _Target.of(writer, fields)
    trial = await target.trial(number)
    await target.releases.end_trial(number)
    undo = "again", _trial_fields(trial)
    return await target.done(say("settings.did-end", number), number, undo)


def _trial_fields(trial: Canary) -> Mapping[str, Any]:
    return {"release": trial.release, "labels": dict(trial.labels), "percent": str(trial.percent)}


async def again(writer: Writer, fields: Fields) -> ActionResult:
    """Go on with a trial that was ended."""
    target = await _Target.of(writer, fields)
    number = await target.resume(fields)
    said = say("settings.did-again", number)
    return await target.done(said, number, ("end", {"release": number}))


async def promote(writer: Writer, fields: Fields) -> ActionResult:
    """Put a ``release`` on trial in force for all, in place of the release ``base``."""
    number, base = fields.number("release"), fields.number("base")
    target = await _Target.of(writer, fields)
    await target.trial(number)
    try:
        await target.releases.promote(number, based_on=base)
    except SettingsError as error:
        raise await target.refused(error, base) from None
    undo = target.back(base, number)
    return await target.done(say("settings.did-promote", number, len(target.users)), number, undo)
