"""Results built on the fast path behave like normally constructed frozen dataclasses."""

import copy
import pickle
from dataclasses import FrozenInstanceError, asdict, replace
from typing import Any

import pytest

from etcd_pinwheel.client import results
from etcd_pinwheel.client.results import Header, KeyValue, PutResult, RangeResult
from etcd_pinwheel.protos import etcdserverpb as pb
from etcd_pinwheel.protos import mvccpb

KV = mvccpb.KeyValue(key=b"k", value=b"v", create_revision=2, mod_revision=5, version=3, lease=77)
HEADER = pb.ResponseHeader(cluster_id=1, member_id=2, revision=5, raft_term=4)


def drafted() -> list[Any]:
    return [KeyValue.of(KV), PutResult.of(pb.PutResponse(header=HEADER, prev_kv=KV))]


def constructed() -> list[Any]:
    kv = KeyValue(b"k", b"v", create_revision=2, mod_revision=5, version=3, lease=77)
    return [kv, PutResult(5, HEADER, kv)]


def test_drafted_results_equal_constructed_ones() -> None:
    for made, expected in zip(drafted(), constructed(), strict=True):
        assert type(made) is type(expected)
        assert made == expected
        assert hash(made) == hash(expected)
        assert repr(made) == repr(expected)
    assert drafted()[1].header == Header(1, 2, 5, 4)


@pytest.mark.parametrize("made", drafted(), ids=lambda made: type(made).__name__)
def test_drafted_results_are_frozen(made: Any) -> None:
    for name in type(made).__dataclass_fields__:
        with pytest.raises(FrozenInstanceError):
            setattr(made, name, 0)
        with pytest.raises(FrozenInstanceError):
            delattr(made, name)
    with pytest.raises((AttributeError, TypeError)):
        made.another = 0


def test_drafted_results_support_copy_replace_and_pickle() -> None:
    (kv, _) = drafted()
    assert pickle.loads(pickle.dumps(kv)) == copy.deepcopy(kv) == kv
    assert replace(kv, version=9).version == 9


def test_a_missing_prev_kv_is_none() -> None:
    assert PutResult.of(pb.PutResponse(header=HEADER)) == PutResult(5, HEADER, None)


def test_a_key_has_the_revision_of_the_read() -> None:
    later = pb.ResponseHeader(revision=9)
    read = RangeResult.of(pb.RangeResponse(header=later, kvs=[KV]))
    assert [kv.revision for kv in read] == [9]
    assert read[0] == KeyValue.of(KV), "the revision does not affect equality"
    for unknown in (KeyValue.of(KV), KeyValue(b"k", b"v", 2, 5, 3, 77)):
        assert unknown.revision == 5, "it defaults to mod_revision"


@pytest.fixture
def large_range(monkeypatch):
    """Return a result with unconverted keys, and the same one converted."""
    kvs = [mvccpb.KeyValue(key=b"%d" % n, value=b"v", mod_revision=n, lease=n) for n in (1, 2, 3)]
    response = pb.RangeResponse(header={"revision": 9}, kvs=kvs, count=3)
    converted = RangeResult.of(response)
    monkeypatch.setattr(results, "MIN_DEFERRED_KEYS", 3)
    return RangeResult.of(response), converted


@pytest.mark.parametrize(
    "use",
    [
        len,
        list,
        repr,
        hash,
        copy.copy,
        replace,
        RangeResult.to_dict,
        lambda result: [kv.revision for kv in result],
        lambda result: (result[1], result[-2:], result.kvs),
        lambda result: list(reversed(result)),
        lambda result: asdict(result)["kvs"],
        lambda result: pickle.loads(pickle.dumps(result)),
    ],
)
def test_a_large_range_behaves_like_a_converted_one(large_range, use):
    deferred, converted = large_range
    for _ in range(3):
        assert use(deferred) == use(converted)


def test_a_large_range_keeps_its_keys_only_from_the_second_iteration(large_range):
    deferred, _ = large_range
    first, second, third = (next(iter(deferred)) for _ in range(3))
    assert first is not second is third is deferred.kvs[0]


def test_to_dict_maps_keys_to_values(large_range):
    assert large_range[0].to_dict() == {b"1": b"v", b"2": b"v", b"3": b"v"}
