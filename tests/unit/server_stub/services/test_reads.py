"""Linearizable reads: the readers that a response releases."""

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from etcd_pinwheel.protos.errors import TIMEOUT, TIMEOUT_APPLIED_INDEX
from etcd_pinwheel.server_stub.services.reads import RETRY_SECONDS, ReadQueue
from tests.support.effort import scaled

TIMEOUT_SECONDS = 7.0


@pytest.fixture
def queue() -> ReadQueue[str]:
    queue: ReadQueue[str] = ReadQueue(100, timeout_seconds=TIMEOUT_SECONDS)
    queue.led_by(1)
    return queue


def asked(queue: ReadQueue[str], now: float) -> bytes:
    context = queue.ask(now)
    assert context is not None
    return context


def join(queue: ReadQueue[str], *tickets: str, now: float = 0.0) -> None:
    for ticket in tickets:
        queue.join(ticket, now)


def test_waiting_readers_share_a_request(queue: ReadQueue[str]) -> None:
    join(queue, "a", "b", "c")
    queue.answered(asked(queue, 0.0), 5)
    assert queue.applied(4) == []
    assert queue.applied(5) == ["a", "b", "c"]
    assert not queue


def test_a_reader_after_the_request_needs_another(queue: ReadQueue[str]) -> None:
    """The rule that makes stale answers impossible."""
    join(queue, "early")
    first = asked(queue, 0.0)
    join(queue, "late", now=0.1)
    assert queue.ask(0.1) is None, "one question at a time"
    queue.answered(first, 5)
    assert queue.applied(5) == ["early"]
    queue.answered(first, 5)
    assert queue.applied(5) == [], "a response counts once"
    second = asked(queue, 0.2)
    assert second != first
    queue.answered(second, 6)
    assert queue.applied(6) == ["late"]


@pytest.mark.parametrize("answered", [0, 1, 2])
def test_a_repeated_request_has_a_new_id_and_either_may_succeed(
    queue: ReadQueue[str], answered: int
) -> None:
    join(queue, "a")
    ids = [asked(queue, RETRY_SECONDS * attempt) for attempt in range(3)]
    assert len(set(ids)) == 3
    queue.answered(ids[answered], 5)
    assert queue.applied(5) == ["a"]


def test_a_repeated_request_covers_later_readers_and_the_first_does_not(
    queue: ReadQueue[str],
) -> None:
    join(queue, "a")
    first = asked(queue, 0.0)
    join(queue, "b", now=0.3)
    second = asked(queue, RETRY_SECONDS)
    join(queue, "c", now=0.6)
    queue.answered(first, 3)
    assert queue.applied(9) == ["a"]
    queue.answered(second, 4)
    assert queue.applied(9) == ["b"]
    assert queue.ask(0.6) is not None, "for c"


def test_the_response_to_a_later_request_settles_earlier_ones(queue: ReadQueue[str]) -> None:
    join(queue, "a")
    first = asked(queue, 0.0)
    join(queue, "b", now=0.3)
    queue.answered(asked(queue, RETRY_SECONDS), 4)
    assert queue.applied(4) == ["a", "b"]
    queue.answered(first, 99)
    join(queue, "c", now=0.6)
    assert queue.applied(99) == []


def test_responses_with_unknown_ids_release_no_reader(queue: ReadQueue[str]) -> None:
    join(queue, "a")
    asked(queue, 0.0)
    queue.answered(b"\0" * 8, 5)
    assert queue.applied(5) == []
    assert len(queue) == 1


def test_a_confirmation_needs_no_applied_entries(queue: ReadQueue[str]) -> None:
    join(queue, "a")
    queue.join("confirmed", 0.0, applied=False)
    join(queue, "b")
    context = asked(queue, 0.0)
    queue.join("late", 0.1, applied=False)
    assert queue.applied(99) == [], "it needs the response"
    queue.answered(context, 5)
    assert queue.applied(4) == ["confirmed"]
    assert queue.applied(5) == ["a", "b"]
    queue.answered(asked(queue, 0.2), 6)
    assert queue.applied(5) == ["late"]


def test_a_request_is_repeated_only_when_it_is_overdue(queue: ReadQueue[str]) -> None:
    join(queue, "a")
    asked(queue, 0.0)
    assert queue.ask(RETRY_SECONDS - 0.01) is None
    assert not queue.is_overdue(RETRY_SECONDS - 0.01)
    assert queue.retry_in(0.1) == pytest.approx(RETRY_SECONDS - 0.1)
    assert queue.is_overdue(RETRY_SECONDS)
    assert queue.ask(RETRY_SECONDS) is not None


def test_the_first_entry_of_a_term_repeats_the_request(queue: ReadQueue[str]) -> None:
    join(queue, "a")
    assert queue.ask_again(0.0) is None, "nothing was asked yet"
    first = asked(queue, 0.0)
    second = queue.ask_again(0.1)
    assert second not in (None, first)


def test_a_new_leader_rejects_the_readers_of_the_old_one(
    queue: ReadQueue[str],
) -> None:
    join(queue, "a", "b")
    late = asked(queue, 0.0)
    join(queue, "c", now=0.1)
    assert queue.led_by(2) == ["a", "b"]
    queue.answered(late, 5)
    assert queue.applied(5) == [], "c joined after that question"
    queue.answered(asked(queue, 0.2), 6)
    assert queue.applied(6) == ["c"]


def test_a_new_leader_is_asked_at_once(queue: ReadQueue[str]) -> None:
    join(queue, "a")
    asked(queue, 0.0)
    join(queue, "b", now=0.1)
    queue.led_by(2)
    assert queue.ask(0.1) is not None


def test_a_reader_after_all_others_timed_out_gets_a_request_immediately() -> None:
    queue: ReadQueue[str] = ReadQueue(1, timeout_seconds=RETRY_SECONDS / 2)
    queue.led_by(1)
    join(queue, "a")
    asked(queue, 0.0)
    assert queue.expired(RETRY_SECONDS / 2) == [("a", TIMEOUT)]
    join(queue, "b", now=RETRY_SECONDS / 2)
    assert queue.ask(RETRY_SECONDS / 2) is not None


def test_a_response_just_before_a_leader_change_counts(queue: ReadQueue[str]) -> None:
    join(queue, "a")
    queue.answered(asked(queue, 0.0), 5)
    assert queue.led_by(2) == []
    assert queue.applied(5) == ["a"]


def test_no_request_is_sent_without_a_leader(queue: ReadQueue[str]) -> None:
    join(queue, "a")
    context = asked(queue, 0.0)
    assert queue.led_by(0) == [], "its response may be in flight"
    join(queue, "b", now=0.1)
    assert queue.ask(5.0) is None
    queue.answered(context, 5)
    assert queue.applied(5) == ["a"]
    assert queue.led_by(1) == [], "b was waiting for any leader"
    assert queue.ask(5.0) is not None


def test_an_overdue_request_without_a_leader_does_not_spin_the_timer(queue):
    join(queue, "a")
    asked(queue, 0.0)
    queue.led_by(0)
    assert queue.ask(RETRY_SECONDS) is None
    assert queue.retry_in(RETRY_SECONDS) == RETRY_SECONDS


def test_the_same_leader_again_is_a_change_after_a_gap(queue: ReadQueue[str]) -> None:
    join(queue, "a")
    asked(queue, 0.0)
    assert queue.led_by(1) == []
    assert queue.led_by(0) == []
    assert queue.led_by(1) == ["a"]


def test_each_reader_has_its_own_timeout(queue: ReadQueue[str]) -> None:
    join(queue, "a", now=0.0)
    asked(queue, 0.0)
    join(queue, "b", now=1.0)
    join(queue, "c", now=2.0)
    assert queue.expired(TIMEOUT_SECONDS - 0.1) == []
    assert queue.expired(TIMEOUT_SECONDS + 1) == [("a", TIMEOUT), ("b", TIMEOUT)]
    queue.answered(asked(queue, 8.0), 5)
    assert queue.applied(5) == ["c"]


def test_a_reader_waiting_for_the_applier_gets_a_different_error(
    queue: ReadQueue[str],
) -> None:
    join(queue, "a", now=0.0)
    join(queue, "b", now=1.0)
    queue.answered(asked(queue, 1.0), 5)
    assert queue.expired(TIMEOUT_SECONDS) == [("a", TIMEOUT_APPLIED_INDEX)]
    assert queue.applied(5) == ["b"]


def test_clearing_returns_all_readers(queue: ReadQueue[str]) -> None:
    join(queue, "a")
    queue.answered(asked(queue, 0.0), 5)
    join(queue, "b", "c")
    asked(queue, 0.1)
    assert queue.clear() == ["a", "b", "c"]
    assert not queue
    assert queue.ask(9.0) is None


def test_ids_wrap_around(queue: ReadQueue[str]) -> None:
    queue = ReadQueue(2**64 - 1, timeout_seconds=TIMEOUT_SECONDS)
    queue.led_by(1)
    join(queue, "a")
    assert asked(queue, 0.0) == b"\xff" * 8
    assert asked(queue, 1.0) == b"\0" * 8


STEPS = st.lists(
    st.tuples(
        st.sampled_from(
            ["join", "confirm", "ask", "answer", "apply", "lead", "expire", "again", "write"]
        ),
        st.integers(0, 5),
    ),
    max_size=60,
)


@settings(max_examples=scaled(25, 400))
@given(STEPS)
def test_no_sequence_of_events_makes_a_stale_read(steps: list[tuple[str, int]]) -> None:
    """Against a cluster that is one number: how much was acknowledged by now.

    A question is noted with a number not below what was acknowledged when it was asked, and may be
    answered at any time later, more than once, in any order, across changes of leader. Those who
    want no more than an answer must see nothing, but it must be to a question after they came.
    """
    queue: ReadQueue[int] = ReadQueue(7, timeout_seconds=TIMEOUT_SECONDS)
    queue.led_by(1)
    now, acknowledged = 0.0, 0
    must_see: list[int] = []
    answers: list[tuple[bytes, int, int]] = []
    """Question, what was acknowledged by then, how many had come by then."""
    left: set[int] = set()

    def leave(readers: list[int]) -> None:
        assert not left & set(readers), "no reader is released twice"
        left.update(readers)

    for step, number in steps:
        now += 0.1 * number
        match step:
            case "join":
                queue.join(len(must_see), now)
                must_see.append(acknowledged)
            case "confirm":
                queue.join(len(must_see), now, applied=False)
                must_see.append(0)
            case "ask" | "again":
                context = queue.ask(now) if step == "ask" else queue.ask_again(now)
                if context is not None:
                    answers.append((context, acknowledged, len(must_see)))
            case "answer" if answers:
                context, index, came = answers[number % len(answers)]
                queue.answered(context, index)
                ready = queue.applied(0)
                leave(ready)
                assert all(must_see[reader] == 0 and reader < came for reader in ready)
            case "apply":
                ready = queue.applied(number)
                leave(ready)
                assert all(must_see[reader] <= number for reader in ready), "a stale read"
            case "lead":
                leave(queue.led_by(number))
            case "expire":
                leave([reader for reader, _ in queue.expired(now)])
            case "write":
                acknowledged += 1
        assert len(queue) == len(must_see) - len(left)
    leave(queue.clear())
    assert left == set(range(len(must_see)))
