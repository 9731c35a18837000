"""Job notes, mirror checkpoints and JSON values with any content cannot stop their readers."""

import json
from datetime import UTC, datetime

import pytest
from hypothesis import example, given
from hypothesis import strategies as st

from etcd_pinwheel.client.arguments import INT64_MAX, INT64_MIN
from etcd_pinwheel.client.errors import InvalidArgument
from etcd_pinwheel.client.recipes.job_keys import JobKeys, Note
from etcd_pinwheel.client.recipes.job_rules import json_value
from etcd_pinwheel.client.recipes.mirroring.contents import MirroredKeys
from etcd_pinwheel.client.recipes.mirroring.decoding import decoder
from etcd_pinwheel.client.recipes.mirroring.progress import MirrorProgress
from etcd_pinwheel.client.results import KeyValue
from etcd_pinwheel.client.stored_json import MAX_STORED_DEPTH
from tests.support.malformed import each_extreme, mutated_json, nested

NOW = datetime(2026, 12, 29, tzinfo=UTC)
NOTE = json.loads(Note(1, 2, "boom", b"order-7", 1.8e9).to_json())
CHECKPOINT = json.loads(
    MirrorProgress(0xC1, b"a/", 7, NOW, 3, b"a/b", NOW, "m", 2, (8, 1), (b"a/c", 6), 2).to_bytes()
)
VALUE = {"a": [1, "b"]}
COUNTS = st.integers(0, 2**62)
TIMES = st.none() | st.integers(0, 2**32).map(lambda at: datetime.fromtimestamp(at, UTC))


def stored(value, revision=2):
    return KeyValue(b"key", value, 2, revision, 1, 0)


def read_note(data):
    note = Note.from_json(data)
    assert isinstance(note.error, str | None)
    assert INT64_MIN <= note.attempts <= INT64_MAX
    JobKeys(b"q.queue/").key_of(b"id", note.due)
    assert Note.from_json(note.to_json().encode()) == note


def read_checkpoint(data):
    if (found := MirrorProgress.of(data)) is None:
        return
    str(found)
    for revision in (found.revision, *(found.part or ()), *(found.witness or ())[1:]):
        assert INT64_MIN <= revision <= INT64_MAX
    for time in filter(None, (found.synced_at, found.read_at)):
        assert (NOW - time).total_seconds() is not None
    assert MirrorProgress.of(found.to_bytes()) is not None


def read_value(data):
    try:
        stored(data).json()
    except ValueError as error:
        problem = str(error)
    else:
        return
    assert problem.startswith("the value of b'key' ")


def read_into_watch_cache(data):
    contents = MirroredKeys(decoder(dict))
    contents.replace([stored(b'{"good": true}')], 2, 0.0)
    contents.replace([stored(data, 3)], 3, 0.0)
    if contents.invalid:
        assert isinstance(contents.invalid["key"], ValueError)
        assert contents.values["key"] == {"good": True}


READERS = pytest.mark.parametrize(
    ("read", "document"),
    [
        (read_note, NOTE),
        (read_checkpoint, CHECKPOINT),
        (read_value, VALUE),
        (read_into_watch_cache, VALUE),
    ],
    ids=["note", "checkpoint", "value", "watch cache"],
)


@READERS
@given(data=st.data())
def test_any_record(read, document, data):
    read(data.draw(mutated_json(document)))


@READERS
def test_extreme_values_in_a_record(read, document):
    for data in each_extreme(document):
        read(data)


@pytest.mark.parametrize("time", ["2026-12-29T00:00:00", "0001-01-01T00:00:00+01:00"])
def test_a_time_that_is_not_a_utc_instant_is_not_a_checkpoint(time):
    assert MirrorProgress.of(json.dumps(CHECKPOINT | {"synced_at": time}).encode()) is None


@given(st.builds(Note, COUNTS, COUNTS, st.none() | st.text(), st.binary(), st.floats(0, 1e308)))
@example(Note(error="\udcff"))
def test_a_note_survives_a_round_trip(note):
    assert Note.from_json(note.to_json().encode()) == note


@given(
    st.builds(
        MirrorProgress,
        cluster_id=st.integers(0, 2**64 - 1),
        prefix=st.binary(),
        revision=COUNTS,
        synced_at=TIMES,
        keys=st.just(-1) | COUNTS,
        next_key=st.none() | st.binary(),
        read_at=TIMES,
        mirror=st.text(),
        part=st.none() | st.tuples(COUNTS, COUNTS),
        witness=st.none() | st.tuples(st.binary(), COUNTS),
    )
)
def test_a_checkpoint_survives_a_round_trip(checkpoint):
    assert MirrorProgress.of(checkpoint.to_bytes()) == checkpoint


@given(mutated_json(VALUE))
@example(json.dumps(nested(MAX_STORED_DEPTH)).encode())
def test_a_job_that_can_be_put_can_be_read(data):
    try:
        value = stored(data).json()
        payload = json_value(value)
    except ValueError:
        return
    assert stored(payload).json() == value


@pytest.mark.parametrize("depth", [MAX_STORED_DEPTH + 1, 900, 100_000])
def test_a_deeply_nested_job_cannot_be_put(depth):
    with pytest.raises(InvalidArgument, match="nesting exceeds"):
        json_value(nested(depth))


def test_a_deep_value_that_is_already_stored_is_still_read():
    data = json.dumps(nested(600)).encode()
    assert stored(data).json() == decoder(list)(data) == nested(600)
