"""The planted bugs in leaders' functions and in the handling of a full store."""

import asyncio
from contextlib import suppress
from functools import partial

from etcd_pinwheel import NoSpace
from etcd_pinwheel.client.error_handler.retry_modes import is_temporary
from etcd_pinwheel.client.lease.renewal import LossReason

from .planting import (
    LEADER_SEEDS,
    Bug,
    all_of,
    returning,
    suffers,
    uses,
    with_limit,
    wrapping,
    writes_often,
)

_Bug = partial(Bug, seeds=LEADER_SEEDS)
is_full = suffers("full_store", seconds=8)


def closes_leaders(_, app):
    return app.closes_leaders


async def resigning_first(original, task):
    if task._term is not None:
        await task._term.leadership.__aexit__(None, None, None)
    await original(task)


def resigning_first_on_a_thread(original, task):
    if task._term is not None:
        task._term.leadership.__exit__(None, None, None)
    original(task)


def without_renewals(original, term, *args):
    original(term, *args)
    term.leadership._lease._keeper._stop(LossReason.CLOSED)


def ending_the_task(original, task, error):
    original(task, error)
    task._is_closed = True


async def once_more_after_an_alarm(original, *args, **kwargs):
    with suppress(NoSpace):
        return await original(*args, **kwargs)
    await asyncio.sleep(2)
    return await original(*args, **kwargs)


def giving_up_on_alarms(name):
    return wrapping(f"client.aio.{name}", lambda _, error, *__: is_temporary(error))


BUGS = {
    "two_tasks_lead": _Bug("safety.leader_overlap", uses("leader_task"), with_limit(2)),
    "successor_starts_during_the_cleanup": _Bug(
        "safety.leader_overlap",
        uses("leader_task"),
        wrapping("AsyncLeaderTask.close", resigning_first),
    ),
    "task_resigns_before_its_function_ends": _Bug(
        "safety.resignation",
        uses("leader_task"),
        wrapping("AsyncLeaderTask.close", resigning_first),
    ),
    "blocking_task_resigns_before_its_function_ends": _Bug(
        "safety.resignation",
        uses("leader_task"),
        wrapping("LeaderTask.close", resigning_first_on_a_thread),
        is_blocking=True,
    ),
    "lease_expires_during_the_cleanup": _Bug(
        "safety.resignation",
        uses("leader_task"),
        wrapping("client.aio.term.AsyncTerm.stop", without_renewals),
    ),
    "close_revokes_under_a_function": _Bug(
        "safety.resignation",
        closes_leaders,
        returning("client.aio.hold.AsyncHold.keep"),
    ),
    "blocking_close_revokes_under_a_function": _Bug(
        "safety.resignation",
        closes_leaders,
        returning("client.sync.hold.Hold.keep"),
        is_blocking=True,
    ),
    "task_ends_after_an_error": _Bug(
        "recovery.leader_task",
        uses("lasting_task"),
        wrapping("AsyncLeaderTask._on_work_failed", ending_the_task),
    ),
    "once_gives_up_on_an_alarm": _Bug(
        "safety.finished_job",
        all_of(uses("slow_job"), is_full),
        giving_up_on_alarms("recipes.once.waits_out"),
    ),
    "campaign_gives_up_on_an_alarm": _Bug(
        "safety.alarm",
        all_of(uses("slow_lead"), is_full),
        giving_up_on_alarms("election.waits_out"),
    ),
    "take_gives_up_on_an_alarm": _Bug(
        "safety.alarm",
        all_of(uses("waiting_take"), is_full),
        giving_up_on_alarms("recipes.job_claim.waits_out"),
    ),
    "registration_gives_up_on_an_alarm": _Bug(
        "safety.alarm",
        all_of(uses("waiting_instance"), is_full),
        giving_up_on_alarms("recipes.presence.is_outage"),
    ),
    "put_waits_for_space": _Bug(
        "safety.no_space",
        all_of(writes_often, is_full),
        wrapping("AsyncNamespace.put", once_more_after_an_alarm),
    ),
}
