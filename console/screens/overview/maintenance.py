"""The actions that reclaim space: compact, defragment and disarm.

Each action polls the members again and checks the plan, so the order does not depend on the page.
A step runs in a background task, which outlives the request and the page that started it.
"""

import asyncio
import logging
from collections.abc import Awaitable, Callable, Sequence
from contextlib import suppress
from time import monotonic
from typing import Final
from weakref import WeakKeyDictionary

from ....base.text.escaping import escape_line
from ....client.errors import Compacted, OutcomeUnknown
from ....client.operations.maintenance import AlarmType
from ...errors import EXPECTED, error_json
from ...fields import Fields
from ...member_state import MemberState, live_statuses
from ...notes import Notes
from ...screen import ActionRejected, ActionResult, Writer
from ...sentences import Sentence, say
from ...sources.members import Members
from .actions import client_for_members
from .alarms import alarms_of
from .maintenance_plan import (
    STEP_TIMEOUT_SECONDS,
    Failure,
    Plan,
    Progress,
    Step,
    latest_revision,
    plan,
)

STATUS_TIMEOUT_SECONDS: Final = 3.0
RESPONSE_SECONDS: Final = 5.0
"""The time that a request waits for its step. The page follows a longer step in the view."""
IDLE_SECONDS: Final = 3600.0
"""A run is forgotten after this long without a step, because new history has accumulated."""

_log: Final = logging.getLogger("etcd_pinwheel.console")


class Maintenance:
    """The run that all users of a console share, so that only one step executes at a time."""

    def __init__(self) -> None:
        self._progress = Progress()
        self._last_step_at = monotonic()
        self._task: asyncio.Task[Sentence | Exception] | None = None
        """The running step. The event loop itself keeps only a weak reference to a task."""

    @property
    def progress(self) -> Progress:
        if not self._progress.running and monotonic() - self._last_step_at > IDLE_SECONDS:
            self._progress = Progress()
        return self._progress

    @property
    def defragmenting(self) -> str:
        """The name of the member that is being defragmented. Empty if there is none."""
        return self._progress.running.member if self._progress.running else ""

    def restart(self, *, under_alarm: bool) -> Progress:
        """Forget the completed steps, and return the progress of the new run."""
        self._progress, self._last_step_at = Progress(under_alarm), monotonic()
        return self._progress

    async def run(self, step: Step, execute: Callable[[], Awaitable[Sentence]]) -> Sentence:
        """Start a step. Return its result or raise its error, unless it takes too long."""
        progress = self.progress
        progress.running, progress.failure = step, None
        self._task = task = asyncio.create_task(self._execute(step, execute, progress))
        await asyncio.wait([task], timeout=RESPONSE_SECONDS)
        outcome = task.result() if task.done() else say("overview.step-continues")
        if isinstance(outcome, Exception):
            raise outcome
        return outcome

    async def _execute(
        self, step: Step, execute: Callable[[], Awaitable[Sentence]], progress: Progress
    ) -> Sentence | Exception:
        """Return the error instead of raising it, because the request may no longer be waiting."""
        try:
            return await execute()
        except EXPECTED as error:
            subject = escape_line(f"{step.name} {step.member}".rstrip())
            _log.warning("%s failed: %s", subject, escape_line(str(error)))
            may_be_running = isinstance(error, OutcomeUnknown)
            progress.failure = Failure(step, error_json(error), may_be_running)
            return error
        finally:
            progress.running, self._task, self._last_step_at = None, None, monotonic()


_by_console: Final[WeakKeyDictionary[Notes, Maintenance]] = WeakKeyDictionary()


def maintenance_of(notes: Notes) -> Maintenance:
    """Return a console's run. Its notes identify it, because all of its users share them."""
    return _by_console.setdefault(notes, Maintenance())


async def compact(writer: Writer, fields: Fields) -> ActionResult:
    """Start a new run by compacting to the current revision. Production requires ``word``."""
    writer.require_word(fields, "overview.word")
    maintenance, source, current = await _prepare(writer)
    revision = latest_revision(source.states)
    progress = maintenance.restart(under_alarm=current.has_alarm)

    async def execute() -> Sentence:
        with suppress(Compacted):  # the history is already gone, which was the goal
            await writer.etcd.compact(revision, physical=True, timeout=STEP_TIMEOUT_SECONDS)
        progress.compaction, progress.compacted_revision = "done", revision
        return say("overview.did-compact", revision)

    result = await maintenance.run(Step("compact"), execute)
    return ActionResult(result, "history", revision=revision)


async def skip_compaction(writer: Writer, _: Fields) -> ActionResult:
    """Start a new run that keeps the history, for a cluster that is compacted by other means."""
    maintenance, _source, current = await _prepare(writer)
    maintenance.restart(under_alarm=current.has_alarm).compaction = "skipped"
    return ActionResult(say("overview.did-skip-compaction"), "history")


async def defragment(writer: Writer, fields: Fields) -> ActionResult:
    """Defragment ``member``, which must be next in the plan.

    If that endangers quorum, ``risk`` must name the plan's risk, and production requires ``word``.
    """
    name, accepted_risk = fields.text("member"), fields.text("risk", "")
    maintenance, source, current = await _prepare(writer)
    if current.compaction == "pending":
        raise ActionRejected(say("overview.defragment-too-early"))
    due = next((each for each in current.defragmentations if each.state == "next"), None)
    if due is None or due.member != name:
        raise ActionRejected(say("overview.defragment-not-next", name, due.member if due else ""))
    if due.risk:
        if accepted_risk != due.risk:
            raise ActionRejected(say("overview.defragment-unconfirmed", name))
        writer.require_word(fields, "overview.word")
    member, progress = _named(source.states, name), maintenance.progress
    if member.status is None:
        raise ActionRejected(say("overview.defragment-no-response", name))
    before = member.status.db_size_bytes

    async def execute() -> Sentence:
        async with client_for_members(writer, source) as etcd:
            await etcd.maintenance.defragment(member.url, timeout=STEP_TIMEOUT_SECONDS)
            progress.sizes[name] = before, None
            with suppress(*EXPECTED):  # the step succeeded even if the new size cannot be read
                status = await etcd.maintenance.status(member.url)
                progress.sizes[name] = before, status.db_size_bytes
                await source.refresh(STATUS_TIMEOUT_SECONDS)
        return say("overview.did-defragment", name)

    result = await maintenance.run(Step("defragment", name), execute)
    return ActionResult(result, f"member {name}")


async def disarm(writer: Writer, _: Fields) -> ActionResult:
    """Disarm the NOSPACE alarms of all members. A CORRUPT alarm is never disarmed."""
    maintenance, source, current = await _prepare(writer)
    if current.disarm_blocker:
        raise ActionRejected(current.disarm_blocker)
    progress = maintenance.progress

    async def execute() -> Sentence:
        for alarm in await writer.etcd.maintenance.alarms():
            if alarm.type is AlarmType.NOSPACE:
                await writer.etcd.maintenance.disarm(alarm)
        progress.is_disarmed = True
        with suppress(*EXPECTED):
            await source.refresh(STATUS_TIMEOUT_SECONDS)
        return say("overview.did-disarm")

    return ActionResult(await maintenance.run(Step("disarm"), execute), "alarm NOSPACE")


async def _prepare(writer: Writer) -> tuple[Maintenance, Members, Plan]:
    """Poll the members and return the current plan, or raise ActionRejected if no step may run.

    The caller must start its step before it awaits anything else, or two steps could overlap.
    """
    source = await writer.context.use(Members)
    await source.refresh(STATUS_TIMEOUT_SECONDS)
    maintenance = maintenance_of(writer.context.notes)
    alarms = alarms_of(live_statuses(source.reports.values()))
    current = plan(source.states, alarms, maintenance.progress)
    if current.running:
        raise ActionRejected(say("overview.step-busy"))
    if current.blocker:
        raise ActionRejected(current.blocker)
    return maintenance, source, current


def _named(members: Sequence[MemberState], name: str) -> MemberState:
    return next(each for each in members if each.name == name)
