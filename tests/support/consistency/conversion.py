"""Conversions between the client's types and the model's."""

from etcd_pinwheel import KeyValue, WatchBatch, delete, get, put

from .history import WatchedRevision
from .model import Change, Delete, Get, Put, State, Step, Stored


def to_op(step: Step) -> object:
    match step:
        case Put(key, value):
            return put(key, value, prev_kv=True)
        case Delete(key):
            return delete(key, prev_kv=True)
        case Get(key):
            return get(key)


def to_outcome(response: object) -> Stored | None:
    kvs = getattr(response, "kvs", None) or getattr(response, "prev_kvs", None)
    return to_stored(kvs[0] if kvs else getattr(response, "prev_kv", None))


def to_state(kvs: object) -> State:
    return {kv.key: stored for kv in kvs if (stored := to_stored(kv)) is not None}  # type: ignore[attr-defined]


def to_stored(kv: KeyValue | None) -> Stored | None:
    return Stored(kv.value, kv.create_revision, kv.mod_revision, kv.version) if kv else None


def to_watched(batch: WatchBatch) -> WatchedRevision:
    changes = (
        Change(event.key, to_stored(event.prev_kv), to_stored(event.kv) if event.value else None)
        for event in batch.events
    )
    return WatchedRevision(batch.revision, tuple(changes))
