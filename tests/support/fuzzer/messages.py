"""Requests and responses without the validation that Python's protobuf applies."""

from collections.abc import Iterator
from dataclasses import dataclass
from enum import Enum
from functools import cache
from typing import Any

from google.protobuf import descriptor_pb2, descriptor_pool, message_factory, text_format

from etcd_pinwheel.protos import etcdserverpb
from etcd_pinwheel.protos.rpc import Rpc

ROOT = b"root"
PASSWORD = b"secret"
_Field = descriptor_pb2.FieldDescriptorProto
_MAX_PRINTED_CHARACTERS = 700


def _copy_file(pool: Any, file: Any) -> None:
    """Add a proto file to ``pool`` with strings as bytes and enums as integers."""
    for dependency in file.dependencies:
        _copy_file(pool, dependency)
    copy = descriptor_pb2.FileDescriptorProto.FromString(file.serialized_pb)
    for field in (field for message in copy.message_type for field in message.field):
        if field.type == _Field.TYPE_STRING:
            field.type = _Field.TYPE_BYTES
        elif field.type == _Field.TYPE_ENUM:
            field.type = _Field.TYPE_INT32
            field.ClearField("type_name")
    pool.Add(copy)


_POOL = descriptor_pool.DescriptorPool()
_copy_file(_POOL, etcdserverpb.PutRequest.DESCRIPTOR.file)


@cache
def lenient(message_class: Any) -> Any:
    """Return a wire-compatible class that accepts any bytes as a string and any enum value."""
    descriptor = _POOL.FindMessageTypeByName(message_class.DESCRIPTOR.full_name)
    return message_factory.GetMessageClass(descriptor)


class Token(Enum):
    """The token that accompanies a request."""

    VALID = "valid"
    STALE = "stale"
    """The user's previous token."""
    NONE = "no"


@dataclass
class Request:
    """One request, its sender and the member that receives it."""

    rpc: Rpc[Any, Any]
    message: Any
    member: int = 0
    user: bytes = ROOT
    token: Token = Token.VALID
    depth: int = 0
    """The number of transactions around ``message``. Protobuf cannot nest them deeply enough."""
    suffix: bytes = b""
    """Raw fields to append to ``message``."""
    is_concurrent: bool = False
    """Whether the next request is sent without waiting for the response to this one."""
    is_setup: bool = False
    """Whether the request only makes sure that something exists, and so often fails."""

    @property
    def kind(self) -> str:
        """The row of the summary that counts this request."""
        if self.is_setup:
            return "(setup of a round)"
        return f"{self.rpc.name} (deep)" if self.depth else self.rpc.name

    def serialize(self) -> bytes:
        data: bytes = self.message.SerializeToString() + self.suffix
        for _ in range(self.depth):
            data = _embed(2, _embed(4, data))  # TxnRequest.success, RequestOp.request_txn
        return data

    def __str__(self) -> str:
        text = text_format.MessageToString(
            _abbreviated(self.message), as_one_line=True, print_unknown_fields=True
        )
        if len(text) > _MAX_PRINTED_CHARACTERS:
            text = f"{text[:_MAX_PRINTED_CHARACTERS]}..."
        nested = f" inside {self.depth} txns" if self.depth else ""
        nested += f" plus {len(self.suffix)} raw bytes" if self.suffix else ""
        sender = f"{self.user[:20]!r} with {self.token.value} token"
        return f"{self.rpc.name} {{{text}}}{nested} as {sender}"


def request(rpc: Rpc[Any, Any], member: int = 0, /, **fields: Any) -> Request:
    """Build a request that root sends."""
    return Request(rpc, lenient(rpc.request)(**fields), member)


def operations(txn: Any) -> Iterator[Any]:
    """Yield the operations of both branches, including those of nested transactions."""
    for op in (*txn.success, *txn.failure):
        yield op
        if op.HasField("request_txn"):
            yield from operations(op.request_txn)


def _embed(field_number: int, data: bytes) -> bytes:
    prefix, size = bytearray([field_number << 3 | 2]), len(data)
    while size > 0x7F:
        prefix.append(size & 0x7F | 0x80)
        size >>= 7
    return bytes([*prefix, size]) + data


def _abbreviated(message: Any) -> Any:
    """Return a copy whose long top-level fields are shortened to their start and their length."""
    copy = type(message)()
    copy.CopyFrom(message)
    for field, value in message.ListFields():
        if isinstance(value, bytes) and len(value) > 40:
            setattr(copy, field.name, b"%s...(%d bytes)" % (value[:10], len(value)))
    return copy
