"""Period names of periodic tasks, across time zones and late machines."""

from datetime import datetime, timedelta
from typing import Any
from zoneinfo import ZoneInfo

import pytest

from etcd_pinwheel import InvalidArgument
from etcd_pinwheel.client.recipes.periods import KINDS, task_for

BERLIN = ZoneInfo("Europe/Berlin")


def period(every: str, now: datetime) -> str:
    return task_for("job", every, None, now).done.decode().removeprefix("job.once/done/")


@pytest.mark.parametrize(
    ("every", "name"),
    [
        ("minute", "2027-01-01T23:30Z"),
        ("hour", "2027-01-01T23Z"),
        ("day", "2027-01-02"),
        ("week", "2026-W53"),
        ("month", "2027-01"),
    ],
)
def test_names(every: str, name: str) -> None:
    assert period(every, datetime(2027, 1, 2, 0, 30, tzinfo=BERLIN)) == name


@pytest.mark.parametrize("every", KINDS)
def test_each_cron_run_gets_a_distinct_period(every: str) -> None:
    """This holds at every hour of the day, and across daylight saving time changes."""
    steps = {"minute": timedelta(minutes=1), "hour": timedelta(hours=1)}
    for month in (3, 10):
        last_sunday = 28 if month == 3 else 25
        begin = datetime(2027 if month == 3 else 2026, month, last_sunday - 1, tzinfo=BERLIN)
        if every in steps:  # at regular times
            stamps = [begin.timestamp() + steps[every].total_seconds() * n for n in range(72)]
            starts = [datetime.fromtimestamp(stamp, BERLIN) for stamp in stamps]
            assert len({period(every, start) for start in starts}) == len(starts)
            continue
        for hour in range(24):  # at the same time of the day
            starts = [begin.replace(hour=hour) + timedelta(days=n) for n in range(3)]
            names = [period(every, start) for start in starts]
            assert names == sorted(names)
            assert every != "day" or len(set(names)) == 3


@pytest.mark.parametrize("every", ["daily", "", 60])
def test_unknown_periods_are_rejected(every: Any) -> None:
    with pytest.raises(InvalidArgument, match="every must be one of 'minute', 'hour', 'day'"):
        task_for("job", every, None, datetime.now(BERLIN))


def test_the_record_of_a_named_period_expires_only_if_its_length_is_given() -> None:
    now = datetime.now(BERLIN)
    assert task_for("job", None, "2027-01", now).kept_seconds is None
    assert task_for("job", "month", "2027-01", now).kept_seconds == 62 * 86400
    assert task_for("job", None, None, now) == task_for("job", "day", None, now)


def test_late_start_across_midnight() -> None:
    """A late machine computes the next day's period, unless the scheduler names the period."""
    planned = datetime(2026, 12, 22, 23, 59, tzinfo=BERLIN)
    late = planned + timedelta(seconds=70)
    assert (period("day", planned), period("day", late)) == ("2026-12-22", "2026-12-23")
    named = [task_for("job", "day", "2026-12-22", now) for now in (planned, late)]
    assert named[0] == named[1] == task_for("job", "day", None, planned)


@pytest.mark.parametrize("wrong", ["", 20261222, b"2026-12-22"])
def test_a_period_is_named_after_its_start(wrong: Any) -> None:
    with pytest.raises(InvalidArgument, match="period must be a name such as '2026-12-22'"):
        task_for("job", "day", wrong, datetime.now(BERLIN))
