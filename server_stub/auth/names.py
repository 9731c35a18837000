"""User and role names, which are arbitrary bytes in etcd 3.5 and 3.6.

The protocol declares names as strings, but those releases do not validate UTF-8, and Python's
protobuf can neither parse nor build a string field that is not UTF-8. So each message that carries
names has a *raw* variant here, with the same wire format and ``bytes`` in place of ``string``.

In memory a name is a ``str``, with undecodable bytes as lone surrogates (PEP 383).
"""

from typing import Any, Final, cast

from google.protobuf.descriptor_pb2 import FieldDescriptorProto, FileDescriptorProto
from google.protobuf.message import DecodeError, Message
from google.protobuf.message_factory import GetMessageClass

from ...protos import authpb, etcdserverpb, membershippb

_RAW_PACKAGE: Final = "rawnames"
_RAW_MESSAGES: Final = frozenset(
    {"InternalRaftRequest", "RequestHeader", "InternalAuthenticateRequest", "User"}
    | {"ClusterMemberAttrSetRequest", "Attributes"}
)
"""The messages that have a raw variant, besides those of the Auth service."""


def decode_name(name: str | bytes) -> str:
    """Return the in-memory form of a name from a regular or a raw message."""
    return name if isinstance(name, str) else name.decode(errors="surrogateescape")


def encode_name(name: str | bytes) -> bytes:
    """Return the bytes of a name, which also define the sort order of names."""
    return name.encode(errors="surrogateescape") if isinstance(name, str) else name


def is_utf8(name: str | bytes) -> bool:
    """Return whether a name fits in a string field."""
    if name.isascii():
        return True
    try:
        encode_name(name).decode()
    except UnicodeDecodeError:
        return False
    return True


def raw_type(regular: type[Message]) -> Any:
    """Return the raw variant of a message class."""
    return _RAW_TYPES[regular.DESCRIPTOR.name]


def parse_raw[M: Message](regular: type[M], data: bytes) -> M:
    """Parse a message as its raw variant. Read its names with :func:`decode_name`.

    Raises:
        DecodeError: The data is malformed for a reason other than the encoding of a name.
    """
    return cast("M", raw_type(regular).FromString(data))


def parse_either[M: Message](regular: type[M], data: bytes) -> M:
    """Parse a message, as its raw variant only if it has a string that is not UTF-8."""
    try:
        return regular.FromString(data)
    except DecodeError, UnicodeDecodeError:  # the latter from protobuf's pure Python parser
        return parse_raw(regular, data)


def is_raw(message: Message) -> bool:
    """Return whether a message is a raw variant."""
    return message.DESCRIPTOR.file.package == _RAW_PACKAGE


def build[M: Message](regular: type[M], **fields: str | list[str]) -> M:
    """Return a message with these string fields. It is raw only if one of them is not UTF-8."""
    values = [each if isinstance(each, list) else [each] for each in fields.values()]
    if all(is_utf8(name) for names in values for name in names):
        return regular(**fields)
    encoded = {
        field: [*map(encode_name, value)] if isinstance(value, list) else encode_name(value)
        for field, value in fields.items()
    }
    return cast("M", raw_type(regular)(**encoded))


def entry_for(field: str, request: Message) -> etcdserverpb.InternalRaftRequest:
    """Return a log entry with `request` in `field`. It is raw if the request is."""
    regular: Any = etcdserverpb.InternalRaftRequest
    entry_type = raw_type(regular) if is_raw(request) else regular
    return cast("etcdserverpb.InternalRaftRequest", entry_type(**{field: request}))


def strings_of(request: Message) -> list[str]:
    """Return the values of the string fields of an Auth request, regular or raw."""
    regular = getattr(etcdserverpb, request.DESCRIPTOR.name).DESCRIPTOR
    fields = (each.name for each in regular.fields if each.type == each.TYPE_STRING)
    return [decode_name(getattr(request, name)) for name in fields]


def as_text(message: Any) -> Any:
    """Return a response that JSON can represent, with U+FFFD for the undecodable bytes of names."""
    if not is_raw(message):
        return message
    fields = {
        field.name: [name.decode(errors="replace") for name in value]
        if field.type == field.TYPE_BYTES
        else value
        for field, value in message.ListFields()
    }
    return getattr(etcdserverpb, message.DESCRIPTOR.name)(**fields)


def _build_raw_types() -> dict[str, Any]:
    """Add the raw variants to the descriptor pool, so that they can contain regular messages."""
    samples = (etcdserverpb.RequestHeader, authpb.User, membershippb.Attributes)
    sources: list[Any] = [each.DESCRIPTOR.file for each in samples]
    imports = {each.name for source in sources for each in (source, *source.dependencies)}
    file = FileDescriptorProto(
        name=f"{_RAW_PACKAGE}.proto",
        package=_RAW_PACKAGE,
        syntax="proto3",
        dependency=sorted(imports),
    )
    renamed: dict[str, str] = {}
    for source in sources:
        for message in FileDescriptorProto.FromString(source.serialized_pb).message_type:
            if message.name in _RAW_MESSAGES or message.name.startswith("Auth"):
                renamed[f".{source.package}.{message.name}"] = f".{_RAW_PACKAGE}.{message.name}"
                file.message_type.append(message)
    for message in file.message_type:
        for field in message.field:
            if field.type == FieldDescriptorProto.TYPE_STRING:
                field.type = FieldDescriptorProto.TYPE_BYTES
            elif field.type_name in renamed:
                field.type_name = renamed[field.type_name]
    pool = sources[0].pool
    pool.AddSerializedFile(file.SerializeToString())
    added = pool.FindFileByName(file.name).message_types_by_name
    return {name: GetMessageClass(descriptor) for name, descriptor in added.items()}


_RAW_TYPES: Final = _build_raw_types()
