"""Immutable results of key-value operations. Keys and values are bytes."""

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, field
from typing import Any, Final, overload

from ..protos import etcdserverpb as pb
from ..protos import mvccpb
lazy from .stored_json import load_json

MIN_DEFERRED_KEYS: Final = 10_000
"""A range of this size is converted while the application iterates over it. Keeping an object for
each key would make the garbage collector scan them all several times."""

_new = object.__new__


def draft_of(frozen: type) -> type:
    """Create a mutable class with the same layout as a frozen dataclass.

    A frozen dataclass's constructor calls ``object.__setattr__`` for each field, which is three
    times slower than plain assignment. Results on the hot path are therefore filled in as a draft,
    and then ``__class__`` is reassigned. Python allows this if the bases and slots match.
    """
    setters = {"__setattr__": object.__setattr__, "__delattr__": object.__delattr__}
    slots = {"__slots__": frozen.__slots__}  # type: ignore[attr-defined]
    return type(f"{frozen.__name__}Draft", frozen.__bases__, slots | setters)


def text_of(key: bytes, value: bytes) -> str:
    """Decode a value as UTF-8, or raise a ValueError that names the key."""
    try:
        return value.decode()
    except UnicodeDecodeError as error:
        raise ValueError(f"the value of {key!r} is not UTF-8: {error}") from None


def json_of(key: bytes, value: bytes) -> Any:
    """Parse a value as JSON, or raise a ValueError that names the key."""
    text = text_of(key, value)
    try:
        return load_json(text)
    except ValueError as error:
        raise ValueError(f"the value of {key!r} is not JSON: {error}") from None


@dataclass(frozen=True, slots=True)
class Header:
    """A response header, which identifies the responding member and the store's revision."""

    cluster_id: int
    """The ID of the cluster."""
    member_id: int
    """The ID of the member that responded."""
    revision: int
    """The store's revision when the response was generated."""
    raft_term: int
    """The Raft term when the response was generated."""

    @classmethod
    def of(cls, header: pb.ResponseHeader) -> Header:
        """Convert from the protobuf message.

        :meta private:
        """
        return cls(header.cluster_id, header.member_id, header.revision, header.raft_term)


@dataclass(frozen=True, slots=True)
class KeyValue:
    """A key with its value, revisions, version and lease."""

    key: bytes
    """The key."""
    value: bytes
    """The value."""
    create_revision: int
    """The revision at which the key was created."""
    mod_revision: int
    """The revision at which the key was last modified."""
    version: int
    """The number of writes to the key, starting at 1 when it is created."""
    lease: int
    """The ID of the key's lease, or 0 if it has none. etcd 3.7 and later omit the lease from
    keys-only reads, so 0 is not meaningful there."""
    revision: int = field(default=0, repr=False, compare=False)
    """The store's revision at the time of the read, even for a historical read. In a watch event,
    it equals ``mod_revision``. A watch that starts at ``revision + 1`` misses no later change.
    For a compare-and-swap, use ``mod_revision`` instead."""

    def __post_init__(self) -> None:
        if not self.revision:
            object.__setattr__(self, "revision", self.mod_revision)

    @property
    def text(self) -> str:
        """The value decoded as UTF-8.

        Raises:
            ValueError: The value is not valid UTF-8.
        """
        return text_of(self.key, self.value)

    def json(self) -> Any:
        """Parse the value as JSON.

        Returns:
            The parsed value, as from ``json.loads``.

        Raises:
            ValueError: The value is not valid UTF-8 or not valid JSON.
        """
        return json_of(self.key, self.value)

    @staticmethod
    def of(kv: mvccpb.KeyValue, revision: int = 0) -> KeyValue:
        """Convert from the protobuf message.

        :meta private:
        """
        draft = _KeyValueDraft()
        draft.key = kv.key
        draft.value = kv.value
        draft.create_revision = kv.create_revision
        draft.mod_revision = mod_revision = kv.mod_revision
        draft.version = kv.version
        draft.lease = kv.lease
        draft.revision = revision or mod_revision
        draft.__class__ = KeyValue
        result: KeyValue = draft
        return result


_KeyValueDraft = draft_of(KeyValue)


def _convert(kvs: Iterable[mvccpb.KeyValue], revision: int) -> Iterator[KeyValue]:
    """Yield :meth:`KeyValue.of` each key, without the cost of a call."""
    for kv in kvs:
        draft = _KeyValueDraft()
        draft.key = kv.key
        draft.value = kv.value
        draft.create_revision = kv.create_revision
        draft.mod_revision = kv.mod_revision
        draft.version = kv.version
        draft.lease = kv.lease
        draft.revision = revision or kv.mod_revision
        draft.__class__ = KeyValue
        yield draft


def to_key_values(kvs: Iterable[mvccpb.KeyValue], revision: int) -> tuple[KeyValue, ...]:
    """Convert the keys of a range that was read at a revision."""
    return tuple(_convert(kvs, revision))


class _Unconverted:
    """The keys of a large range, in the place of :attr:`RangeResult.kvs` until that is read."""

    def __init__(self, kvs: Sequence[mvccpb.KeyValue]) -> None:
        self.kvs = kvs
        self.was_iterated = False

    def __len__(self) -> int:
        return len(self.kvs)


@dataclass(frozen=True, slots=True)
class _Result:
    """The fields that all results share."""

    revision: int
    """The store's revision when the server responded. For a write, the revision of that write."""
    _header: pb.ResponseHeader = field(repr=False, compare=False)

    @property
    def header(self) -> Header:
        """The response header, which identifies the member that responded."""
        return Header.of(self._header)


@dataclass(frozen=True, slots=True)
class PutResult(_Result):
    """The result of a put."""

    prev_kv: KeyValue | None
    """The previous key-value pair, or None if it was not requested or the key did not exist."""

    @staticmethod
    def of(reply: pb.PutResponse) -> PutResult:
        """Convert from the protobuf message.

        :meta private:
        """
        draft: Any = _new(_PutResultDraft)  # skips the constructor that it inherits
        draft._header = header = reply.header
        draft.revision = header.revision
        draft.prev_kv = KeyValue.of(reply.prev_kv) if reply.HasField("prev_kv") else None
        draft.__class__ = PutResult
        result: PutResult = draft
        return result


_PutResultDraft = draft_of(PutResult)


@dataclass(frozen=True, slots=True)
class DeleteResult(_Result):
    """The result of a delete. It is truthy, and has a new revision, only if a key was deleted."""

    deleted: int
    """The number of keys deleted."""
    prev_kvs: tuple[KeyValue, ...]
    """The deleted key-value pairs, if they were requested."""

    def __bool__(self) -> bool:
        return self.deleted > 0

    @classmethod
    def of(cls, reply: pb.DeleteRangeResponse) -> DeleteResult:
        """Convert from the protobuf message.

        :meta private:
        """
        header = reply.header
        return cls(header.revision, header, reply.deleted, tuple(map(KeyValue.of, reply.prev_kvs)))


@dataclass(frozen=True, slots=True)
class RangeResult(_Result):
    """The result of a range read. It supports iteration, indexing and ``len()``."""

    kvs: tuple[KeyValue, ...]
    """The key-value pairs, in the requested order."""
    count: int
    """The total number of keys in the range, regardless of the limit."""
    more: bool
    """Whether the limit truncated the result."""

    def __len__(self) -> int:
        return len(_KVS_SLOT.__get__(self))

    def __iter__(self) -> Iterator[KeyValue]:
        stored = _KVS_SLOT.__get__(self)
        if type(stored) is not _Unconverted or stored.was_iterated:
            return iter(self.kvs)
        stored.was_iterated = True
        return _convert(stored.kvs, self.revision)

    @overload
    def __getitem__(self, index: int) -> KeyValue: ...
    @overload
    def __getitem__(self, index: slice) -> tuple[KeyValue, ...]: ...
    def __getitem__(self, index: int | slice) -> KeyValue | tuple[KeyValue, ...]:
        return self.kvs[index]

    def to_dict(self) -> dict[bytes, bytes]:
        """Return the value of each key. For a large range, this is much faster than iterating.

        Returns:
            A new dictionary, in the order of the result.
        """
        stored = _KVS_SLOT.__get__(self)
        return {kv.key: kv.value for kv in (stored.kvs if type(stored) is _Unconverted else stored)}

    @classmethod
    def of(cls, reply: pb.RangeResponse) -> RangeResult:
        """Convert from the protobuf message.

        :meta private:
        """
        header, found = reply.header, reply.kvs
        revision, is_large = header.revision, len(found) >= MIN_DEFERRED_KEYS
        kvs: Any = _Unconverted(found) if is_large else to_key_values(found, revision)
        return cls(revision, header, kvs, reply.count, reply.more)


def _converted_kvs(result: RangeResult) -> Any:
    stored = _KVS_SLOT.__get__(result)
    if type(stored) is _Unconverted:
        _KVS_SLOT.__set__(result, stored := to_key_values(stored.kvs, result.revision))
    return stored


_KVS_SLOT: Final = vars(RangeResult)["kvs"]
setattr(RangeResult, "kvs", property(_converted_kvs, _KVS_SLOT.__set__))  # noqa: B010


@dataclass(frozen=True, slots=True)
class TxnResult(_Result):
    """The result of a transaction. It is truthy if the transaction succeeded."""

    succeeded: bool
    """Whether all conditions were true, so that the ``then`` branch was executed."""
    responses: tuple[PutResult | RangeResult | DeleteResult | TxnResult, ...]
    """The result of each operation in the executed branch, in order."""

    def __bool__(self) -> bool:
        return self.succeeded

    @classmethod
    def of(cls, reply: pb.TxnResponse) -> TxnResult:
        """Convert from the protobuf message.

        :meta private:
        """
        header = reply.header
        responses = tuple(map(_response_of, reply.responses))
        return cls(header.revision, header, reply.succeeded, responses)


@dataclass(frozen=True, slots=True)
class SwapResult(_Result):
    """The result of ``put_if_absent`` or ``compare_and_swap``. It is truthy if it succeeded."""

    succeeded: bool
    """Whether the condition held, so that the key was written."""
    current: KeyValue | None
    """The key as it was when the condition failed. None after a success, or if it did not exist."""

    def __bool__(self) -> bool:
        return self.succeeded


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
class CompactResult(_Result):
    """The result of a compaction."""

    @classmethod
    def of(cls, reply: pb.CompactionResponse) -> CompactResult:
        """Convert from the protobuf message.

        :meta private:
        """
        return cls(reply.header.revision, reply.header)
