"""Using ``kv.revision`` in a compare-and-swap warns, and every valid use of it is unchanged."""

import copy
import dataclasses
import pickle

import pytest

from etcd_pinwheel import Client, KeyValue, create_revision, mod_revision
from etcd_pinwheel.protos import mvccpb


def read(modified, store):
    return KeyValue.of(mvccpb.KeyValue(key=b"k", create_revision=2, mod_revision=modified), store)


@pytest.mark.parametrize("store", [9, 90_000])
@pytest.mark.parametrize(
    ("condition", "fix"),
    [
        (lambda kv: mod_revision("k") == kv.revision, "kv.mod_revision"),
        (lambda kv: mod_revision(kv.key) != kv.revision, "kv.mod_revision"),
        (lambda kv: kv.revision == mod_revision("k"), "kv.mod_revision"),
        (lambda kv: create_revision("k") == kv.revision, "kv.create_revision"),
    ],
)
def test_equality_with_the_stores_revision_warns(condition, fix, store):
    with pytest.warns(RuntimeWarning, match=f"compare it with {fix}") as caught:
        assert condition(read(5, store)).operand == store
    assert [warning.filename for warning in caught] == [__file__]


@pytest.mark.filterwarnings("error")
def test_valid_conditions_do_not_warn():
    kv, event = read(5, 90_000), read(7, 0)
    assert (mod_revision("k") < kv.revision + 1).operand == 90_001
    assert (mod_revision("k") > kv.revision).operand == 90_000
    assert (mod_revision("k") == kv.mod_revision).operand == 5
    assert (mod_revision("other") == kv.revision).operand == 90_000
    assert (mod_revision("k") == event.revision).operand == 7
    assert (mod_revision("k") == int("90000")).operand == kv.revision  # as from another namespace


@pytest.mark.filterwarnings("error")
def test_a_new_client_may_have_the_same_revisions():
    assert read(5, 9).revision == 9
    Client("127.0.0.1:1").close()
    assert (mod_revision("k") == 9).operand == 9


def test_the_revision_is_an_ordinary_field():
    kv = read(5, 9)
    for each in (kv, copy.copy(kv), pickle.loads(pickle.dumps(kv)), dataclasses.replace(kv)):
        assert (type(each.revision), each.revision) == (int, 9)
    assert dataclasses.asdict(kv)["revision"] == 9
    with pytest.raises(dataclasses.FrozenInstanceError):
        kv.revision = 1
