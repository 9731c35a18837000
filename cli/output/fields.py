"""The ``fields`` output format: one line per field, with etcdctl's field names."""

from collections.abc import Callable, Iterable, Iterator
from typing import Any, Final, TypeAlias

from google.protobuf.message import Message

from ...protos import authpb
from ...protos import etcdserverpb as pb
from ...protos.mvccpb import Event, KeyValue
from .quoting import printed, quoted

Field: TypeAlias = tuple[str, object]

BLANK: Final[Field] = ("", "")
"""The empty line that follows each item of some lists."""


class Bare(str):
    """Text that is printed without quotes."""


class Id(int):
    """A cluster or member ID. ``--hex`` prints it in the form that commands accept."""

    digits = 0


class Revision(int):
    """The store revision in a response header. 0 means that the response has none."""


class LeaseId(Id):
    """A lease ID."""

    digits = 16


def supports(response: type[Message]) -> bool:
    """Return whether this format exists for a response type."""
    return response in _FIELDS


def of(message: Message) -> Iterator[Field]:
    """Yield the fields of a response."""
    return _FIELDS[type(message)](message)


def line(field: Field, *, as_hex: bool = False) -> str:
    """Format one field. With ``as_hex``, an ID is hexadecimal."""
    name, value = field
    if as_hex and isinstance(value, Id):
        value = Bare(f"{value:0{value.digits}x}")
    return f'"{name}" : {_format_value(value)}' if name else ""


def _format_value(value: object) -> str:
    if isinstance(value, Bare):
        return value
    return quoted(value) if isinstance(value, bytes | str) else printed(value)


def header(header: pb.ResponseHeader) -> Iterator[Field]:
    """Yield the fields of a response header."""
    yield "ClusterID", Id(header.cluster_id)
    yield "MemberID", Id(header.member_id)
    yield "Revision", Revision(header.revision)
    yield "RaftTerm", header.raft_term


def key_value(kv: KeyValue, prefix: str = "") -> Iterator[Field]:
    """Yield the fields of a key-value pair."""
    yield f"{prefix}Key", kv.key
    yield f"{prefix}CreateRevision", kv.create_revision
    yield f"{prefix}ModRevision", kv.mod_revision
    yield f"{prefix}Version", kv.version
    yield f"{prefix}Value", kv.value
    yield f"{prefix}Lease", LeaseId(kv.lease)


def _range(response: pb.RangeResponse) -> Iterator[Field]:
    yield from header(response.header)
    yield from _key_values(response.kvs)
    yield "More", response.more
    yield "Count", response.count


def _key_values(kvs: Iterable[KeyValue]) -> Iterator[Field]:
    for kv in kvs:
        yield from key_value(kv)


def _put(response: pb.PutResponse) -> Iterator[Field]:
    yield from header(response.header)
    if response.HasField("prev_kv"):
        yield from key_value(response.prev_kv, "Prev")


def _only_header(response: Any) -> Iterator[Field]:
    return header(response.header)


def _members(response: pb.MemberListResponse) -> Iterator[Field]:
    yield from header(response.header)
    for member in response.members:
        yield "ID", Id(member.ID)
        yield "Name", member.name
        yield from (("PeerURL", url) for url in member.peerURLs)
        yield from (("ClientURL", url) for url in member.clientURLs)
        yield "IsLearner", member.isLearner
        yield BLANK


def _alarms(response: pb.AlarmResponse) -> Iterator[Field]:
    yield from header(response.header)
    for alarm in response.alarms:
        yield "MemberID", Id(alarm.memberID)
        yield "AlarmType", Bare(pb.AlarmType.Name(alarm.alarm))
        yield BLANK


def _role(response: pb.AuthRoleGetResponse) -> Iterator[Field]:
    yield from header(response.header)
    for permission in response.perm:
        kind = authpb.Permission.Type.Name(permission.permType)
        yield "PermType", Bare(f" {kind}")  # etcdctl prints two spaces
        yield "Key", permission.key
        yield "RangeEnd", permission.range_end


def _roles(response: pb.AuthRoleListResponse) -> Iterator[Field]:
    yield from header(response.header)
    yield "Roles", Bare(" ".join(map(quoted, response.roles)))


def _delete(response: pb.DeleteRangeResponse) -> Iterator[Field]:
    yield from header(response.header)
    yield "Deleted", response.deleted
    for kv in response.prev_kvs:
        yield from key_value(kv, "Prev")


def _txn(response: pb.TxnResponse) -> Iterator[Field]:
    yield from header(response.header)
    yield "Succeeded", response.succeeded
    for each in response.responses:
        inner = getattr(each, each.WhichOneof("response") or "")
        yield from _FIELDS[type(inner)](inner)


def _watch(response: pb.WatchResponse) -> Iterator[Field]:
    yield from header(response.header)
    for event in response.events:
        yield "Type", Bare(Event.EventType.Name(event.type))
        if event.HasField("prev_kv"):
            yield from key_value(event.prev_kv, "Prev")
        yield from key_value(event.kv)


def _lease(response: pb.LeaseGrantResponse | pb.LeaseKeepAliveResponse) -> Iterator[Field]:
    yield from header(response.header)
    yield "ID", LeaseId(response.ID)
    yield "TTL", response.TTL


def _lease_state(response: pb.LeaseTimeToLiveResponse) -> Iterator[Field]:
    yield from header(response.header)
    yield "ID", LeaseId(response.ID)
    yield "TTL", response.TTL
    yield "GrantedTTL", response.grantedTTL
    for key in response.keys:
        yield "Key", key


def _leases(response: pb.LeaseLeasesResponse) -> Iterator[Field]:
    yield from header(response.header)
    for lease in response.leases:
        yield "ID", LeaseId(lease.ID)


_FIELDS: Final[dict[type[Message], Callable[[Any], Iterator[Field]]]] = {
    pb.RangeResponse: _range,
    pb.PutResponse: _put,
    pb.MemberListResponse: _members,
    pb.AlarmResponse: _alarms,
    pb.AuthRoleGetResponse: _role,
    pb.AuthRoleListResponse: _roles,
    **dict.fromkeys(
        (
            pb.AuthRoleAddResponse,
            pb.AuthRoleDeleteResponse,
            pb.AuthRoleGrantPermissionResponse,
            pb.AuthRoleRevokePermissionResponse,
            pb.AuthUserAddResponse,
            pb.AuthUserChangePasswordResponse,
            pb.AuthUserDeleteResponse,
            pb.AuthUserGrantRoleResponse,
            pb.AuthUserRevokeRoleResponse,
            pb.LeaseRevokeResponse,
        ),
        _only_header,
    ),
    pb.DeleteRangeResponse: _delete,
    pb.TxnResponse: _txn,
    pb.WatchResponse: _watch,
    pb.LeaseGrantResponse: _lease,
    pb.LeaseKeepAliveResponse: _lease,
    pb.LeaseTimeToLiveResponse: _lease_state,
    pb.LeaseLeasesResponse: _leases,
}
