"""The results of operations: frozen objects; keys and values are bytes."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass, field
from itertools import repeat
from typing import Any, overload

from ..protos import etcdserverpb as pb
from ..protos import mvccpb

_new = object.__new__


def _draft_of(frozen: type) -> type:
    """Make a twin of a frozen dataclass whose fields can be assigned.

    The constructor of a frozen dataclass calls ``object.__setattr__`` for each field, which takes
    three times as long. So a result that every call makes is filled as a draft, and then gets its
    class assigned. Python allows that if both have the same bases and slots.
    """
    free = {"__setattr__": object.__setattr__, "__delattr__": object.__delattr__}
    own = {"__slots__": frozen.__slots__}  # type: ignore[attr-defined]
    return type(f"{frozen.__name__}Draft", frozen.__bases__, own | free)


def text_of(key: bytes, value: bytes) -> str:
    """Decode a key's value as UTF-8. Raises ValueError, which names the key."""
    try:
        return value.decode()
    except UnicodeDecodeError as error:
        raise ValueError(f"the value of {key!r} is not UTF-8: {error}") from None


def json_of(key: bytes, value: bytes) -> Any:
    """Decode a key's value as JSON. Raises ValueError, which names the key."""
    import json

    try:
        return json.loads(text_of(key, value))
    except json.JSONDecodeError as error:
        raise ValueError(f"the value of {key!r} is not JSON: {error}") from None


@dataclass(frozen=True, slots=True)
class Header:
    """Which member answered, and the store's revision."""

    cluster_id: int
    member_id: int
    revision: int
    """The store's revision when the answer was made."""
    raft_term: int

    @classmethod
    def of(cls, header: pb.ResponseHeader) -> Header:
        return cls(header.cluster_id, header.member_id, header.revision, header.raft_term)


@dataclass(frozen=True, slots=True)
class KeyValue:
    """A key and its value, with the revisions of its creation and last change."""

    key: bytes
    value: bytes
    create_revision: int
    mod_revision: int
    version: int
    """How many times it was changed since its creation, which counts as 1."""
    lease: int
    """The id of its lease; 0: it has none. A read of keys only may leave it out, as etcd does from
    3.7 on: then 0 means nothing."""
    revision: int = field(default=0, repr=False, compare=False)
    """The store's revision when it was read, even when an earlier revision was read; in an event,
    its ``mod_revision``. A watch that starts at the next one misses no later change."""

    def __post_init__(self) -> None:
        if not self.revision:
            object.__setattr__(self, "revision", self.mod_revision)

    @property
    def text(self) -> str:
        """The value as text. Raises ValueError if it is not UTF-8."""
        return text_of(self.key, self.value)

    def json(self) -> Any:
        """Return what the value means as JSON. Raises ValueError if it is none."""
        return json_of(self.key, self.value)

    @staticmethod
    def of(kv: mvccpb.KeyValue, revision: int = 0) -> KeyValue:
        made: Any = _new(_KeyValueDraft)
        made.key = kv.key
        made.value = kv.value
        made.create_revision = kv.create_revision
        made.mod_revision = kv.mod_revision
        made.version = kv.version
        made.lease = kv.lease
        made.revision = revision or kv.mod_revision
        made.__class__ = KeyValue
        result: KeyValue = made
        return result


_KeyValueDraft = _draft_of(KeyValue)


@dataclass(frozen=True, slots=True)
class _Answer:
    """What all results have."""

    revision: int
    """The store's revision when the server answered; for a write, its own revision."""
    _header: pb.ResponseHeader = field(repr=False, compare=False)

    @property
    def header(self) -> Header:
        """Which member answered."""
        return Header.of(self._header)


@dataclass(frozen=True, slots=True)
class PutResult(_Answer):
    """The result of a put."""

    prev_kv: KeyValue | None
    """The previous value, if it was asked for and existed."""

    @staticmethod
    def of(reply: pb.PutResponse) -> PutResult:
        made: Any = _new(_PutResultDraft)
        made._header = header = reply.header
        made.revision = header.revision
        made.prev_kv = KeyValue.of(reply.prev_kv) if reply.HasField("prev_kv") else None
        made.__class__ = PutResult
        result: PutResult = made
        return result


_PutResultDraft = _draft_of(PutResult)


@dataclass(frozen=True, slots=True)
class DeleteResult(_Answer):
    """The result of a delete. Its revision is a new one only if something was deleted."""

    deleted: int
    prev_kvs: tuple[KeyValue, ...]
    """What was deleted, if that was asked for."""

    def __bool__(self) -> bool:
        return self.deleted > 0

    @classmethod
    def of(cls, reply: pb.DeleteRangeResponse) -> DeleteResult:
        header = reply.header
        return cls(header.revision, header, reply.deleted, tuple(map(KeyValue.of, reply.prev_kvs)))


@dataclass(frozen=True, slots=True)
class RangeResult(_Answer):
    """The keys of a range, in order; can be iterated over, indexed, and has a length."""

    kvs: tuple[KeyValue, ...]
    count: int
    """How many keys the range has, regardless of the limit."""
    more: bool
    """Whether the limit left out some keys."""

    def __len__(self) -> int:
        return len(self.kvs)

    def __iter__(self) -> Iterator[KeyValue]:
        return iter(self.kvs)

    @overload
    def __getitem__(self, index: int) -> KeyValue: ...
    @overload
    def __getitem__(self, index: slice) -> tuple[KeyValue, ...]: ...
    def __getitem__(self, index: int | slice) -> KeyValue | tuple[KeyValue, ...]:
        return self.kvs[index]

    @classmethod
    def of(cls, reply: pb.RangeResponse) -> RangeResult:
        header = reply.header
        revision = header.revision
        kvs = tuple(map(KeyValue.of, reply.kvs, repeat(revision)))
        return cls(revision, header, kvs, reply.count, reply.more)


@dataclass(frozen=True, slots=True)
class TxnResult(_Answer):
    """Which branch a transaction took, and the results of its operations."""

    succeeded: bool
    """Whether all conditions held, so that the ``then`` branch was carried out."""
    responses: tuple[PutResult | RangeResult | DeleteResult | TxnResult, ...]
    """In the order of the branch's operations."""

    def __bool__(self) -> bool:
        return self.succeeded

    @classmethod
    def of(cls, reply: pb.TxnResponse) -> TxnResult:
        header = reply.header
        responses = tuple(map(_response_of, reply.responses))
        return cls(header.revision, header, reply.succeeded, responses)


def _response_of(op: pb.ResponseOp) -> PutResult | RangeResult | DeleteResult | TxnResult:
    match op.WhichOneof("response"):
        case "response_range":
            return RangeResult.of(op.response_range)
        case "response_put":
            return PutResult.of(op.response_put)
        case "response_delete_range":
            return DeleteResult.of(op.response_delete_range)
        case _:
            return TxnResult.of(op.response_txn)


@dataclass(frozen=True, slots=True)
class CompactResult(_Answer):
    """The result of a compaction."""

    @classmethod
    def of(cls, reply: pb.CompactionResponse) -> CompactResult:
        return cls(reply.header.revision, reply.header)
