"""The contents of a watch cache after reads and events, without a server."""

import json
import math
from dataclasses import dataclass
from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from etcd_pinwheel import InvalidArgument, KeyValue
from etcd_pinwheel.client.recipes.mirroring.changes import Change, PendingChanges
from etcd_pinwheel.client.recipes.mirroring.contents import MirroredKeys
from etcd_pinwheel.client.recipes.mirroring.decoding import decoder
from etcd_pinwheel.client.watch.watch import EventType, WatchBatch, WatchEvent


def kv(key: str, value: str, revision: int) -> KeyValue:
    return KeyValue(key.encode(), value.encode(), revision, revision, 1, 0)


def batch(revision: int, **values: str | None) -> WatchBatch:
    """Return the events of a revision; None stands for a deletion."""
    return WatchBatch(
        revision,
        tuple(
            WatchEvent(
                EventType.DELETE if value is None else EventType.PUT,
                kv(key, value or "", revision),
                None,
            )
            for key, value in values.items()
        ),
    )


def test_changes_are_reported_except_for_the_first_read() -> None:
    keys = MirroredKeys(int)
    assert keys.replace([kv("a", "1", 2), kv("b", "2", 3)], 5, 0.0) == []
    assert (keys.values, keys.revision) == ({"a": 1, "b": 2}, 5)
    assert keys.apply(batch(6, a="3", b=None, c="4"), 0.0) == [
        Change("changed", "a", 3, 1),
        Change("deleted", "b", None, 2),
        Change("created", "c", 4, None),
    ]
    assert (keys.values, keys.revision) == ({"a": 3, "c": 4}, 6)


def test_reload_reports_the_difference() -> None:
    keys = MirroredKeys(int)
    keys.replace([kv("a", "1", 2), kv("b", "2", 3), kv("c", "3", 4)], 5, 0.0)
    restored = [kv("a", "1", 2), kv("b", "9", 3)]
    assert keys.replace(restored, 3, 0.0) == [
        Change("deleted", "c", None, 3),
        Change("changed", "b", 9, 2),
    ], "b has another value at the same revision: a restored store may go another way"
    assert keys.revision == 3


def test_a_value_that_cannot_be_decoded_keeps_the_last_good_one() -> None:
    keys = MirroredKeys(int)
    keys.replace([kv("a", "1", 2), kv("b", "x", 3)], 5, 0.0)
    assert (keys.values, list(keys.invalid)) == ({"a": 1}, ["b"])
    assert keys.apply(batch(6, a="y"), 0.0) == []
    assert (keys.values, list(keys.invalid)) == ({"a": 1}, ["b", "a"])
    assert keys.apply(batch(7, a=None, b="2"), 0.0) == [
        Change("deleted", "a", None, 1),
        Change("created", "b", 2, None),
    ]
    assert not keys.invalid


def test_keys_that_are_not_text_have_names() -> None:
    keys = MirroredKeys(bytes)
    keys.replace([KeyValue(b"\xff", b"1", 2, 2, 1, 0)], 5, 0.0)
    (name,) = keys.values
    assert name.encode(errors="surrogateescape") == b"\xff"
    assert keys.wake_at == math.inf


@given(st.lists(st.tuples(st.sampled_from("abc"), st.none() | st.integers(0, 3)), max_size=20))
def test_pending_changes_lead_to_the_present_state(writes: list[tuple[str, int | None]]) -> None:
    keys: MirroredKeys[int] = MirroredKeys(int)
    keys.replace([kv("a", "0", 1)], 1, 0.0)
    seen, pending = dict(keys.values), PendingChanges[int]()
    for revision, (key, value) in enumerate(writes, 2):
        text = None if value is None else str(value)
        pending.add(keys.apply(batch(revision, **{key: text}), 0.0))
    changed = []
    while change := pending.take():
        changed.append(change.key)
        assert seen.get(change.key) == change.previous
        assert (change.kind == "created") is (change.key not in seen)
        if change.kind == "deleted":
            del seen[change.key]
        else:
            seen[change.key] = change.value  # type: ignore[assignment]
    assert seen == keys.values
    assert len(changed) == len(set(changed))


def test_a_change_that_was_not_received_is_the_next_one() -> None:
    pending = PendingChanges[int]()
    pending.add([Change("created", "a", 1, None), Change("created", "b", 2, None)])
    first = pending.take()
    assert first is not None
    pending.add([Change("changed", "a", 3, 1)])
    pending.take_back(first)
    assert pending.take() == Change("created", "a", 3, None)
    assert pending.take() == Change("created", "b", 2, None)
    assert pending.take() is None


@dataclass
class Job:
    name: str
    size: int = 1


@pytest.mark.parametrize(
    ("wanted", "value", "expected"),
    [
        (bytes, b"x", b"x"),
        (str, b"x", "x"),
        (int, b"42", 42),
        (dict, b'{"a": 1}', {"a": 1}),
        (json.loads, b"[1]", [1]),
        (Job, b'{"name": "a"}', Job("a")),
        (list[int], b"[1, 2]", [1, 2]),
    ],
)
def test_decoders(wanted: Any, value: bytes, expected: object) -> None:
    assert decoder(wanted)(value) == expected


@pytest.mark.parametrize(("wanted", "value"), [(dict, b"[]"), (Job, b"{}"), (str, b"\xff")])
def test_mismatched_values_are_rejected(wanted: Any, value: bytes) -> None:
    with pytest.raises(ValueError):
        decoder(wanted)(value)


def test_invalid_decoder_is_rejected() -> None:
    with pytest.raises(InvalidArgument, match="cannot decode values as 'json'"):
        decoder("json")  # type: ignore[arg-type]
