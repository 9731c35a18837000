"""Job values, due times and retry rules."""

import asyncio
import json
import math
from datetime import UTC, date, datetime, timedelta, timezone
from typing import Any

import pytest

from etcd_pinwheel import InvalidArgument
from etcd_pinwheel.client.recipes.job_keys import JobKeys, Note
from etcd_pinwheel.client.recipes.job_rules import (
    MAX_ERROR_CHARS,
    RetryRules,
    due_time,
    error_text,
    job_value,
    json_value,
)

NOON = datetime(2030, 1, 1, 12, tzinfo=UTC)
NOW = NOON.timestamp()
KEYS = JobKeys(b"q.queue/")


@pytest.mark.parametrize(
    ("value", "stored"),
    [("é", "é"), (bytearray(b"x"), "x"), ({"é": [1, None]}, '{"é":[1,null]}'), ([], "[]")],
)
def test_job_value_encoding(value: Any, stored: str) -> None:
    assert job_value(value) == stored.encode()


@pytest.mark.parametrize("value", ["text", 1.5, None, True])
def test_any_json_value_needs_put_json(value: Any) -> None:
    assert json.loads(json_value(value)) == value
    if not isinstance(value, str):
        with pytest.raises(InvalidArgument, match="put_json"):
            job_value(value)


def circular() -> list[Any]:
    made: list[Any] = []
    made.append(made)
    return made


@pytest.mark.parametrize(
    ("value", "problem"),
    [
        ({"a": {1}}, "type set"),
        ([NOON], "type datetime"),
        ([math.nan], "Out of range"),
        ([{"a": ({1: 2},)}], "keys must be str, not int"),
        (["\udc80"], "surrogates"),
        (circular(), "Circular"),
    ],
)
def test_unserializable_values_are_rejected(value: Any, problem: str) -> None:
    with pytest.raises(InvalidArgument, match=f"JSON-serializable: .*{problem}"):
        job_value(value)


@pytest.mark.parametrize(
    ("delay", "at", "due"),
    [
        (None, None, None),
        (0, None, None),
        (1.5, None, NOW + 1.5),
        (None, NOON - timedelta(days=1), None),
        (None, datetime(2030, 1, 1, 21, tzinfo=timezone(timedelta(hours=8))), NOW + 3600),
    ],
)
def test_due_time(delay: float | None, at: datetime | None, due: float | None) -> None:
    assert due_time(delay, at, NOW) == due


@pytest.mark.parametrize(
    ("delay", "at", "problem"),
    [
        (-1, None, "delay.* number of seconds"),
        (math.nan, None, "delay.* number of seconds"),
        (math.inf, None, "delay must be a finite"),
        (1, NOON, "either delay or at"),
        (None, NOON.replace(tzinfo=None), "time zone"),
        (None, date(2030, 1, 2), "time zone"),
    ],
)
def test_invalid_times_are_rejected(delay: Any, at: Any, problem: str) -> None:
    with pytest.raises(InvalidArgument, match=problem):
        due_time(delay, at, NOW)


@pytest.mark.parametrize("due", [NOW, NOW + 0.0004, NOW + 0.123, NOW + 0.9996])
def test_a_job_is_due_within_a_millisecond_and_never_early(due: float) -> None:
    key = KEYS.key_of(b"id", due)
    assert key >= KEYS.due_by(due - 0.00001)[1]
    assert key < KEYS.due_by(due + 0.001)[1]


def test_the_keys_of_later_jobs_sort_by_time() -> None:
    keys = [KEYS.key_of(b"id", due) for due in (9, 10, NOW, 1e308)]
    assert keys == sorted(keys)
    assert len({len(key) for key in keys}) == 1


def test_attempts_and_delays() -> None:
    rules = RetryRules.of(2, lambda attempts: 10**attempts)
    assert [rules.allows(attempt) for attempt in (1, 2, 3)] == [True, True, False]
    assert [rules.seconds_after(attempts) for attempts in (1, 2)] == [10, 100]
    assert RetryRules.of(None, 0).allows(10**9)


@pytest.mark.parametrize(
    ("limit", "delay", "field"),
    [(0, 0, "max_attempts"), (True, 0, "max_attempts"), (1, "1", "retry_delay")],
)
def test_invalid_retry_rules_are_rejected(limit: Any, delay: Any, field: str) -> None:
    with pytest.raises(InvalidArgument, match=field):
        RetryRules.of(limit, delay)


def test_the_default_delay_doubles_up_to_a_cap() -> None:
    delays = map(RetryRules.of(None, None).seconds_after, (1, 2, 3, 10, 11, 10**9))
    assert list(delays) == [1, 2, 4, 512, 600, 600]


def caused(error: BaseException, cause: BaseException) -> BaseException:
    error.__cause__ = cause
    return error


@pytest.mark.parametrize(
    ("error", "text"),
    [
        (ExceptionGroup("tasks", [ExceptionGroup("", [OSError("disk")])]), "OSError: disk"),
        (ExceptionGroup("", [OSError(), OSError(), KeyError(1)]), "OSError; KeyError: 1"),
        (caused(KeyError(1), ExceptionGroup("", [OSError()])), "KeyError: 1; caused by OSError"),
        (caused(TimeoutError(), asyncio.CancelledError()), "TimeoutError"),
        (caused(cycle := OSError(), caused(KeyError(), cycle)), "OSError; caused by KeyError"),
    ],
)
def test_the_text_of_an_error_names_its_real_cause(error: BaseException, text: str) -> None:
    assert error_text(error) == text


def test_the_text_of_an_error() -> None:
    assert error_text(KeyError("user")) == "KeyError: 'user'"
    assert len(error_text("x" * 10**6)) == MAX_ERROR_CHARS
    note = Note(1, 2, error_text(OSError("\udc80")))
    assert Note.from_json(note.to_json().encode()) == note
    assert Note.from_json(b"[") == Note()
