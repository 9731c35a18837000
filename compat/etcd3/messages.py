"""Makes etcd's requests of python-etcd3's arguments, and its results of the replies. No I/O."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import Any, Final, TypeAlias, TypeVar

from ...protos import etcdserverpb as pb
from ...protos.mvccpb import KeyValue
from .utils import lease_to_id, to_bytes

Text: TypeAlias = str | bytes
Choice = TypeVar("Choice")

_ORDERS: Final[Mapping[str | None, pb.RangeRequest.SortOrder]] = {
    None: pb.RangeRequest.NONE,
    "ascend": pb.RangeRequest.ASCEND,
    "descend": pb.RangeRequest.DESCEND,
}
_TARGETS: Final[Mapping[str | None, pb.RangeRequest.SortTarget]] = {
    None: pb.RangeRequest.KEY,
    "key": pb.RangeRequest.KEY,
    "version": pb.RangeRequest.VERSION,
    "create": pb.RangeRequest.CREATE,
    "mod": pb.RangeRequest.MOD,
    "value": pb.RangeRequest.VALUE,
}
_ALARM_TYPES: Final[Mapping[str | None, pb.AlarmType]] = {"none": pb.NONE, "no space": pb.NOSPACE}


class KVMetadata:
    """All about a key except its value."""

    def __init__(self, keyvalue: KeyValue, header: pb.ResponseHeader) -> None:
        self.key = keyvalue.key
        self.create_revision = keyvalue.create_revision
        self.mod_revision = keyvalue.mod_revision
        self.version = keyvalue.version
        self.lease_id = keyvalue.lease
        self.response_header = header


Found: TypeAlias = tuple[bytes, KVMetadata]
"""A key's value, and the rest of it."""


class Alarm:
    """An alarm of a member; 0 stands for all members."""

    def __init__(self, alarm_type: int, member_id: int) -> None:
        self.alarm_type = alarm_type
        self.member_id = member_id


def range_request(
    key: Text,
    range_end: Text | None = None,
    limit: int | None = None,
    revision: int | None = None,
    sort_order: str | None = None,
    sort_target: str | None = "key",
    serializable: bool = False,
    keys_only: bool = False,
    count_only: bool | None = False,
    min_mod_revision: int | None = None,
    max_mod_revision: int | None = None,
    min_create_revision: int | None = None,
    max_create_revision: int | None = None,
) -> pb.RangeRequest:
    """Return the request of a read. Raises ValueError for an order that etcd does not have."""
    return pb.RangeRequest(
        key=to_bytes(key),
        range_end=to_bytes(range_end or b""),
        limit=limit,
        revision=revision,
        sort_order=_choose("sort_order", sort_order, _ORDERS),
        sort_target=_choose("sort_target", sort_target, _TARGETS),
        serializable=bool(serializable),
        keys_only=bool(keys_only),
        count_only=bool(count_only),
        min_mod_revision=min_mod_revision,
        max_mod_revision=max_mod_revision,
        min_create_revision=min_create_revision,
        max_create_revision=max_create_revision,
    )


def put_request(key: Text, value: Text, lease: Any = None, prev_kv: bool = False) -> pb.PutRequest:
    """Return the request of a write."""
    return pb.PutRequest(
        key=to_bytes(key), value=to_bytes(value), lease=lease_to_id(lease), prev_kv=bool(prev_kv)
    )


def delete_request(
    key: Text, range_end: Text | None = None, prev_kv: bool = False
) -> pb.DeleteRangeRequest:
    """Return the request of a deletion."""
    end = to_bytes(range_end or b"")
    return pb.DeleteRangeRequest(key=to_bytes(key), range_end=end, prev_kv=bool(prev_kv))


def alarm_request(
    action: pb.AlarmRequest.AlarmAction, member_id: int, alarm_type: str
) -> pb.AlarmRequest:
    """Return a request about alarms. Raises ValueError for an unknown type."""
    kind = _choose("alarm_type", alarm_type, _ALARM_TYPES)
    return pb.AlarmRequest(action=action, memberID=member_id, alarm=kind)


def found_in(reply: pb.RangeResponse, header: pb.ResponseHeader) -> Iterator[Found]:
    """Iterate over the keys that were read."""
    return ((kv.value, KVMetadata(kv, header)) for kv in reply.kvs)


def results_of(reply: pb.TxnResponse) -> list[Any]:
    """Return the results of a transaction: a list of keys for a read, else etcd's message."""
    return [
        list(found_in(each.response_range, reply.header))
        if each.HasField("response_range")
        else each
        for each in reply.responses
    ]


def _choose(name: str, value: str | None, choices: Mapping[str | None, Choice]) -> Choice:
    if value not in choices:
        raise ValueError(f"{name}: one of {list(choices)} is needed, not {value!r}")
    return choices[value]
