"""Publishing, rollback and canary actions.

Each request has ``based_on``, the token of the state that the user saw, and each Undo has the token
of the state that its action produced. So none replaces a release or ends a canary unseen.
"""

from collections.abc import AsyncIterator, Mapping
from contextlib import asynccontextmanager, suppress
from dataclasses import replace
from typing import Any, Self

from ....client.errors import (
    CanaryRejected,
    InvalidArgument,
    SettingsConflict,
    SettingsError,
)
from ....client.recipes.configuration.reach import Reach
from ....client.recipes.configuration.release import Canary, Layer
from ....client.recipes.configuration.release_state import Head
from ...fields import Fields
from ...screen import ActionRejected, ActionResult, Writer
from ...sentences import Sentence, say
from ...sources.applications import SettingsKeys
from .described import description_of
from .instances import inherits_of, percent_for
from .merging import applications, effective_values, parse_layer
from .preview import read_changes
from .redaction import masked_messages, redact
from .typed import apply_changes


class Target:
    """The application and environment that an action changes, in the state that the user saw."""

    def __init__(self, writer: Writer, head: Head, keys: SettingsKeys) -> None:
        self.writer = writer
        self.layer, self.pointer, self.token = head.layer, head.pointer, head.token
        self._keys = keys
        self.instances = keys.instances().get(self.layer, ())
        self.releases = writer.etcd.releases(
            self.layer.app,
            writer.models.get(self.layer.app, dict),
            env=self.layer.env,
            inherits=inherits_of(self.instances, self.layer.app),
        )

    @classmethod
    async def of(
        cls, writer: Writer, fields: Fields, layer: Layer | None = None, *, base: int | None = None
    ) -> Self:
        """Return the target of a request. Raises ActionRejected if the user saw another state.

        ``layer`` defaults to the field ``thing``. ``base`` is the release from which the new
        values derive, which may be older than the user's view of the state.
        """
        layer, based_on = layer or parse_layer(fields.text("thing")), fields.text("based_on")
        try:
            head = Head.parse(layer, await writer.etcd.get(layer.pointer))
        except SettingsError as error:
            raise ActionRejected(say("manage.unreadable", str(layer), str(error))) from None
        target = cls(writer, head, await applications(writer.context))
        async with target.explaining_refusals():
            head.check(based_on)
            head.check(base)
        return target

    @asynccontextmanager
    async def explaining_refusals(
        self, number: int = 0, values: Mapping[str, Any] | None = None
    ) -> AsyncIterator[None]:
        """Turn the library's refusal of a change to release ``number`` into ActionRejected.

        A validation error is shown without the secrets in ``values``, or else in that release.
        """
        try:
            yield
        except SettingsConflict:
            raise ActionRejected(await self._describe_conflict()) from None
        except SettingsError as error:
            values = await self.values_of(number) if values is None else values
            validated = await effective_values(self.writer.context, self._keys, self.layer, values)
            description = description_of(self.writer.models.get(self.layer.app))
            if isinstance(error, CanaryRejected):  # It quotes the error of an instance.
                text = str(error)
                reason = masked_messages([text], validated, description).get(text, text)
                raise ActionRejected(say("settings.not-promoted", reason)) from None
            reason = redact(str(error), validated, description)
            raise ActionRejected(say("settings.refused", reason)) from None

    async def _describe_conflict(self) -> Sentence:
        with suppress(SettingsError):
            state = await self.releases.state()
            active = state.release
            number, author = (active.number, active.author) if active else (0, "")
            return say("settings.changed", number, author, [each.release for each in state.trials])
        return say("settings.changed", 0, "", [])

    def canary(self, number: int) -> Canary:
        """Return the canary of a release. Raises ActionRejected if it is not running."""
        if canary := self.pointer.canary(number):
            return canary
        raise ActionRejected(say("settings.trial-over", number))

    async def values_of(self, number: int) -> Mapping[str, Any]:
        """Return a release's values. An unreadable one counts as empty, so it can be replaced."""
        try:
            return (await self.releases.get(number)).values if number else {}
        except SettingsError:
            return {}

    async def done(
        self, message: Sentence, release: int, token: str, undo: str, **undo_fields: object
    ) -> ActionResult:
        """Return the result of an action that produced ``token``. ``undo`` names its reverse."""
        pointer = await self.writer.etcd.range(self.layer.pointer, keys_only=True)
        revision = pointer[0].mod_revision if pointer.kvs else 0
        fields = {"thing": str(self.layer), "release": release, "based_on": token, **undo_fields}
        about = f"settings {self.layer}, release {release}"
        return ActionResult(message, about, (undo, fields), revision)

    async def activated(self, message: Sentence, release: int, token: str) -> ActionResult:
        """Return the result of an action that activated a release. A first one has no Undo."""
        result = await self.done(message, release, token, "undo", to=self.pointer.release)
        return result if self.pointer.release else replace(result, undo=None)

    async def percent_for(self, number: int | None, count: int) -> float:
        """Return the percentage at which a canary selects ``count`` instances. None is a new one.

        Raises ActionRejected if it would select another number than the user asked for.
        """
        percent = percent_for(number or self.pointer.latest + 1, self.instances, count)
        reach = await self.releases.reach(number, percent=percent)
        if reach.selected > count or (reach.selected < count and not reach.unknown):
            raise ActionRejected(say("settings.other-size", count, reach.selected, reach.total))
        return percent


async def publish(writer: Writer, fields: Fields) -> ActionResult:
    """Apply ``changes`` to the release ``base``, and publish the result with a ``comment``.

    A ``count`` above 0 starts a canary on that many instances instead of activating the release.
    """
    base, comment, count = fields.number("base"), fields.text("comment"), fields.number("count", 0)
    if not comment.strip():
        raise ActionRejected(say("settings.say-why"))
    target = await Target.of(writer, fields, base=base)
    changes, invalid = read_changes(fields.mapping("changes"))
    if invalid:
        raise ActionRejected(invalid[0].text)
    values = apply_changes(await target.values_of(base), changes)
    options: dict[str, Any] = {
        "author": writer.author,
        "comment": comment.strip(),
        "based_on": target.token,
    }
    async with target.explaining_refusals(values=values):
        if count:
            percent = await target.percent_for(None, count)
            release = await target.releases.start_trial(values, percent=percent, **options)
            message = _selects("settings.did-try", release.number, release.reach)
            return await target.done(message, release.number, release.token, "end")
        release = await target.releases.publish(values, **options)
    message = say("settings.did-publish", release.number, len(target.instances))
    return await target.activated(message, release.number, release.token)


async def roll_back(writer: Writer, fields: Fields) -> ActionResult:
    """Republish the values of the release ``to`` in place of ``base``. ``comment`` is optional."""
    to, comment = fields.number("to"), fields.text("comment", "").strip() or None
    target = await Target.of(writer, fields, base=fields.number("base"))
    async with target.explaining_refusals(to):
        release = await target.releases.rollback(
            to, author=writer.author, comment=comment, based_on=target.token
        )
    message = say("settings.did-back", release.number, to)
    return await target.activated(message, release.number, release.token)


async def undo(writer: Writer, fields: Fields) -> ActionResult:
    """Return from a ``release`` to the release ``to`` and the canaries that it replaced."""
    number, to = fields.number("release"), fields.number("to")
    target = await Target.of(writer, fields)
    async with target.explaining_refusals(to):
        release = await target.releases.undo(number, author=writer.author, based_on=target.token)
    message = say("settings.did-back", release.number, to)
    return await target.activated(message, release.number, release.token)


async def resize_canary(writer: Writer, fields: Fields) -> ActionResult:
    """Set a ``release``'s canary to ``count`` instances, or to ``percent`` of the eligible ones."""
    number, count = fields.number("release"), fields.number("count", 0)
    target = await Target.of(writer, fields)
    before = target.canary(number)
    async with target.explaining_refusals(number):
        percent = await target.percent_for(number, count) if count else _percent(fields)
        change = await target.releases.widen_trial(
            number, percent=percent, force=bool(fields.number("force", 0)), based_on=target.token
        )
    message = _selects("settings.did-widen", number, change.reach)
    # Undo only restores the limits that were in effect, so it needs no check.
    return await target.done(
        message, number, change.token, "widen", percent=str(before.percent), force=1
    )


def _percent(fields: Fields) -> float:
    text = fields.text("percent")
    try:
        return float(text)
    except ValueError:
        raise InvalidArgument(f"percent must be a number; got {text!r:.40}") from None


def _selects(key: str, number: int, reach: Reach | None) -> Sentence:
    assert reach is not None
    return say(key, number, reach.selected, reach.total, bool(reach.unknown))


async def end_canary(writer: Writer, fields: Fields) -> ActionResult:
    """Abort the canary of a ``release``, which returns its instances to the active release."""
    number = fields.number("release")
    target = await Target.of(writer, fields)
    target.canary(number)
    async with target.explaining_refusals(number):
        change = await target.releases.end_trial(
            number, author=writer.author, based_on=target.token
        )
    return await target.done(say("settings.did-end", number), number, change.token, "again")


async def resume_canary(writer: Writer, fields: Fields) -> ActionResult:
    """Resume the canary of a ``release`` that has just been aborted."""
    number = fields.number("release")
    target = await Target.of(writer, fields)
    async with target.explaining_refusals(number):
        change = await target.releases.resume_trial(
            number, author=writer.author, based_on=target.token
        )
    message = _selects("settings.did-again", number, change.reach)
    return await target.done(message, number, change.token, "end")


async def promote(writer: Writer, fields: Fields) -> ActionResult:
    """Activate a canary ``release`` for all instances. ``force`` skips the library's checks."""
    number, force = fields.number("release"), bool(fields.number("force", 0))
    target = await Target.of(writer, fields)
    target.canary(number)
    async with target.explaining_refusals(number):
        change = await target.releases.promote(
            number, force=force, author=writer.author, based_on=target.token
        )
    ended = [each.release for each in change.ended_trials]
    message = say(
        "settings.did-promote", number, ended, bool(change.reach and change.reach.unknown)
    )
    return await target.activated(message, number, change.token)
