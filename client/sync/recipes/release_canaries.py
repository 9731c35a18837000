# Generated from client/aio/recipes/release_canaries.py by client/regenerate.py: edit that file.
"""The methods that start, change and end canary releases."""

from collections.abc import Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from typing import Any, Literal

from ...arguments import flag, whole_number
from ...errors import CanaryEnded, InvalidArgument, SettingsConflict, SettingsError
from ...operations.txn import Txn, put
from ...recipes.configuration.canary_history import Rollout
from ...recipes.configuration.model import Values
from ...recipes.configuration.promotion import (
    adds_instances,
    check_promotion,
    check_widening,
    overwritten,
)
from ...recipes.configuration.reach import Reach
from ...recipes.configuration.release import (
    Canary,
    CanaryEvent,
    Pointer,
    Release,
    check_trial,
    timestamp,
)
from ...recipes.configuration.release_state import BasedOn, CanaryChange, Head
from ...recipes.configuration.reports import Audience
from ...recipes.configuration.resolved_secrets import RESOLVED
from ...runtime import events
from .release_reports import AudienceSearch
from .release_writer import ReleaseWriter, author_name, comment_text


class ReleaseCanaries(ReleaseWriter):
    """The part of :class:`Releases` that manages canaries."""

    def reach(
        self,
        number: int | None = None,
        *,
        labels: Mapping[str, str] | None = None,
        percent: float | None = None,
    ) -> Reach:
        """Count the running instances that a canary selects, or would select. Changes nothing.

        Args:
            number: The release number of a running canary. None stands for the canary that
                :meth:`start_trial` would start next.
            labels: Labels to assume. None keeps those of the canary, or matches every instance.
            percent: A percentage to assume. None keeps that of the canary, or is 100.

        Returns:
            The counts. They are exact only with permission to read all of ``settings/``.

        Raises:
            CanaryEnded: The release is not a running canary.
            InvalidArgument: ``labels`` or ``percent`` is invalid.
        """
        head = self._head()
        if number is None:
            canary = Canary(head.pointer.latest + 1, {}, 100)
        else:
            canary = self._running(head, whole_number("number", number, 1))
        canary = _with_limits(canary, labels, percent)
        audience = self._audience(head)
        return audience.reach(head.pointer.start_trial(canary), canary.release)

    def start_trial(
        self,
        values: Values,
        *,
        labels: Mapping[str, str] | None = None,
        percent: float = 100,
        author: str | None = None,
        comment: str = "",
        based_on: BasedOn = None,
    ) -> Release:
        """Publish a canary release, which only some instances use.

        Args:
            values: The complete settings for this application and environment, as a mapping or
                an instance of the model. See :meth:`publish`.
            labels: Labels that an instance must all have to take part. None matches every instance.
            percent: The percentage of matching instances that take part, above 0 and up to 100.
                The selection is deterministic.
            author: The author to record. None uses this process's user name.
            comment: A description of the change.
            based_on: A token from :meth:`state`, or the number of the release that must be active.
                None skips the check.

        Returns:
            The new release. Its ``reach`` counts the selected instances, and is also logged.

        Raises:
            SettingsConflict: The state does not match ``based_on``.
            SettingsError: The values fail validation.
            InvalidArgument: ``values``, ``labels`` or ``percent`` is invalid.
        """
        limits = check_trial(1, labels, percent)
        RESOLVED.check_arguments(labels=labels)
        stored = self._validated(values)
        # Reports are read first, so that no read can fail once the canary is running.
        audience = self._audience(self._head(based_on))

        def move(pointer: Pointer, number: int) -> Pointer:
            moved = pointer.start_trial(replace(limits, release=number))
            self._check_reach(audience.reach(moved, number), number)
            return moved

        release, pointer = self._add(stored, author, comment_text(comment), based_on, move)
        reach = audience.reach(pointer, release.number)
        self._log_reach(reach, release.number)
        return replace(release, reach=reach)

    def widen_trial(
        self,
        number: int,
        *,
        labels: Mapping[str, str] | None = None,
        percent: float | None = None,
        force: bool = False,
        based_on: BasedOn = None,
    ) -> CanaryChange:
        """Change which instances use a running canary. A limit that is not passed stays.

        Args:
            number: The canary's release number.
            labels: Labels that replace the current ones. ``{}`` removes them, and None keeps them.
            percent: The percentage of matching instances that take part. Raising it keeps the
                instances that were already selected. None keeps the current one.
            force: Whether to add instances although the release lacks a change that became active
                after the canary started.
            based_on: A token from :meth:`state`, or the number of the release that must be active.
                None skips the check.

        Returns:
            The new limits. Their ``reach`` counts the selected instances, and is also logged.

        Raises:
            CanaryEnded: The release is not a running canary.
            SettingsConflict: The state does not match ``based_on``.
            SettingsError: The release does not exist, or lacks a later change.
            InvalidArgument: ``labels`` or ``percent`` is invalid, or neither is passed.
        """
        if labels is None and percent is None:
            raise InvalidArgument(
                "labels or percent is required; labels={}, percent=100 selects all instances"
            )
        RESOLVED.check_arguments(labels=labels)
        flag("force", force)
        release = self.get(whole_number("number", number, 1))
        while True:
            head = self._head(based_on)
            before = self._running(head, number)
            canary = _with_limits(before, labels, percent)
            if not force and adds_instances(before, canary):
                check_widening(self._layer, number, self._overwritten(head, release))
            moved = head.pointer.start_trial(canary)
            reach = (self._audience(head)).reach(moved, number)
            self._check_reach(reach, number)
            if after := self._move(head, moved, Txn()):
                self._log_reach(reach, number)
                return CanaryChange(canary, after.token, reach)

    def promote(
        self,
        number: int,
        *,
        force: bool = False,
        author: str | None = None,
        based_on: BasedOn = None,
    ) -> CanaryChange:
        """Activate a running canary's release for all instances, and record that in the history.

        This also ends the canaries of earlier releases.

        Args:
            number: The canary's release number. If that release is active, nothing changes.
            force: Whether to promote in spite of the reasons for ``CanaryRejected``.
            author: The author to record. None uses this process's user name.
            based_on: A token from :meth:`state`, or the number of the release that must be active.
                None skips the check.

        Returns:
            The canary, and the other canaries that ended. Its ``reach`` counts the instances
            whose reports were checked, and is also logged.

        Raises:
            CanaryRejected: A selected instance reports that it could not apply the release, or
                the release lacks a change that became active after the canary started.
            CanaryEnded: The release is not a running canary. Use :meth:`rollback` instead.
            SettingsConflict: The state does not match ``based_on``.
            SettingsError: The release does not exist.
        """
        flag("force", force)
        release = self.get(whole_number("number", number, 1))
        while True:
            head = self._head(based_on)
            if head.pointer.release == number and not head.pointer.canary(number):
                return CanaryChange(None, head.token)
            canary = self._running(head, number)
            reach = (self._audience(head)).reach(head.pointer, number)
            if not force:
                check_promotion(self._layer, number, reach, self._overwritten(head, release))
                self._check_reach(reach, number)
            moved = head.pointer.publish(number)
            ended = tuple(each for each in head.pointer.trials_until(moved) if each != canary)
            record = self._record(head, "promoted", canary, author, ended)
            if after := self._move(head, moved, Txn().then(put(*record))):
                self._log_reach(reach, number)
                self._log_ended(number, ended)
                return CanaryChange(canary, after.token, reach, ended)

    def end_trial(
        self, number: int, *, author: str | None = None, based_on: BasedOn = None
    ) -> CanaryChange:
        """Abort a canary, and record that in the history.

        Its instances return to the active release, unless they are in another canary.

        Args:
            number: The canary's release number. If it is neither running nor active, nothing
                changes.
            author: The author to record. None uses this process's user name.
            based_on: A token from :meth:`state`, or the number of the release that must be active.
                None skips the check.

        Returns:
            The canary, which is None if it was not running.

        Raises:
            CanaryEnded: The release is active, for example because it has just been promoted. Use
                :meth:`rollback` instead.
            SettingsConflict: The state does not match ``based_on``.
        """
        whole_number("number", number, 1)
        while True:
            head = self._head(based_on)
            if (canary := head.pointer.canary(number)) is None:
                if number == head.pointer.release:  # The caller may believe that it is gone.
                    promotion = (self._rollout(number)).last("promoted")
                    previous = promotion.previous if promotion else 0
                    target = f"release {previous}" if previous else "an earlier release"
                    raise CanaryEnded(
                        f"release {number} of {self._layer} is active on all instances, not a"
                        f" canary; to withdraw it, use rollback with {target}"
                    )
                return CanaryChange(None, head.token)
            record = self._record(head, "aborted", canary, author)
            moved = head.pointer.end_trial(number)
            if after := self._move(head, moved, Txn().then(put(*record))):
                return CanaryChange(canary, after.token)

    def resume_trial(
        self, number: int, *, author: str | None = None, based_on: BasedOn = None
    ) -> CanaryChange:
        """Undo :meth:`end_trial`, if nothing has changed since. The canary gets its limits back.

        A canary holds complete settings, so on top of a later release it would revert that release
        on its instances.

        Args:
            number: The canary's release number.
            author: The author to record. None uses this process's user name.
            based_on: A token from :meth:`state`, or the number of the release that must be active.
                None skips the check.

        Returns:
            The canary. Its ``reach`` counts the selected instances, and is also logged.

        Raises:
            SettingsConflict: Anything has changed since the canary was aborted, or the state does
                not match ``based_on``.
            SettingsError: The release does not exist, or the history records no abort of it.
        """
        self.get(whole_number("number", number, 1))
        while True:
            head = self._head(based_on)
            rollout = self._rollout(number)
            refusal = f"cannot resume canary {number} of {self._layer}"
            if head.pointer.canary(number):
                raise SettingsError(f"{refusal}: it is running")
            abort = rollout.last("aborted")
            if abort is None and number > head.pointer.release:
                raise SettingsError(f"{refusal}: no abort is recorded; start a new canary")
            # Keys that were copied from another cluster share a revision, so contents must match.
            is_latest = rollout.revision == head.revision
            if abort is None or not is_latest or abort.previous != head.pointer.release:
                raise SettingsConflict(
                    f"{refusal}: the releases have changed since it last ran"
                    f" ({head.describe()}); start a new canary"
                )
            moved = head.pointer.resume([abort.canary])
            reach = (self._audience(head)).reach(moved, number)
            self._check_reach(reach, number)
            record = self._record(head, "resumed", abort.canary, author)
            if after := self._move(head, moved, Txn().then(put(*record))):
                self._log_reach(reach, number)
                return CanaryChange(abort.canary, after.token, reach)

    def _running(self, head: Head, number: int) -> Canary:
        """Return a running canary. Raises CanaryEnded."""
        if canary := head.pointer.canary(number):
            return canary
        abort = (self._rollout(number)).last("aborted")
        why = f"{abort.author} aborted it" if abort else head.describe()
        raise CanaryEnded(
            f"release {number} of {self._layer} is not a running canary ({why});"
            " start a new canary, or roll back to that release to activate its values"
        )

    def _overwritten(self, head: Head, release: Release) -> list[str]:
        """Return the settings whose later changes a canary's release would discard."""
        if release.previous is None or release.previous == head.pointer.release:
            return []  # Versions before 2.0 record no base.
        base, active = (
            self._values(release.previous),
            self._values(head.pointer.release),
        )
        return overwritten(base, active, release.values)

    def _values(self, number: int) -> Mapping[str, Any]:
        """Return the values of a release, which are empty if it is missing or unreadable."""
        with suppress(SettingsError):
            return (self.get(number)).values if number else {}
        return {}

    def _audience(self, head: Head) -> Audience:
        return AudienceSearch(self._kv, self._layer).run(head.pointer)

    def _check_reach(self, reach: Reach, number: int) -> None:
        """Warn, before a change is written, of a canary without instances. The CLI fails here."""
        if reach.selects_none:
            reason = f"it {reach}; check its labels and percentage"
            events.settings_doubtful(f"canary {number} of {self._layer}", reason)

    def _log_reach(self, reach: Reach, number: int) -> None:
        events.settings_canary(self._layer.app, self._layer.env, number, str(reach))

    def _rollout(self, number: int) -> Rollout:
        return Rollout.parse(self._kv.get(self._layer.rollout(number)))

    def _record(
        self,
        head: Head,
        action: Literal["promoted", "aborted", "resumed"],
        canary: Canary,
        author: str | None,
        ended: Sequence[Canary] = (),
    ) -> tuple[str, str]:
        """Return the key and value that add an event to a canary's record.

        The record changes only with the pointer, so the comparison with ``head`` also guards it.
        """
        RESOLVED.check_arguments(author=author)
        previous = head.pointer.release
        event = CanaryEvent(action, canary, author_name(author), timestamp(), previous, (*ended,))
        rollout = self._rollout(canary.release)
        return self._layer.rollout(canary.release), rollout.json_with(event)


def _with_limits(canary: Canary, labels: Mapping[str, str] | None, percent: float | None) -> Canary:
    """Replace the limits that are not None. Raises InvalidArgument."""
    return check_trial(
        canary.release,
        canary.labels if labels is None else labels,
        canary.percent if percent is None else percent,
    )


__generated__ = True  # for process/reentrancy.py
