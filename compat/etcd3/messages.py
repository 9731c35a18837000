"""Sans-I/O conversion of python-etcd3's arguments to requests, and of responses to results."""

from collections.abc import Iterator, Mapping
from typing import Any, Final, TypeAlias

from ...protos import etcdserverpb as pb
from ...protos.mvccpb import KeyValue
from .utils import lease_to_id, to_bytes

Text: TypeAlias = str | bytes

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
    """A key's name, revisions, version and lease, and the header of the response."""

    def __init__(self, keyvalue: KeyValue, header: pb.ResponseHeader) -> None:
        self.key = keyvalue.key
        self.create_revision = keyvalue.create_revision
        self.mod_revision = keyvalue.mod_revision
        self.version = keyvalue.version
        self.lease_id = keyvalue.lease
        self.response_header = header


Entry: TypeAlias = tuple[bytes, KVMetadata]
"""A key's value and metadata."""


class Alarm:
    """An active alarm. A ``member_id`` of 0 means the whole cluster."""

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
    """Build a range request. The arguments are the options of the client's read methods.

    Args:
        key: The key, or the first key of the range.
        range_end: The exclusive end of the range.
        limit: The maximum number of keys to return.
        revision: The revision to read at. The default is the latest.
        sort_order: ``"ascend"``, ``"descend"`` or None.
        sort_target: ``"key"``, ``"version"``, ``"create"``, ``"mod"`` or ``"value"``.
        serializable: Read the member's local state, which may be stale.
        keys_only: Omit the values.
        count_only: Return only the number of keys.
        min_mod_revision: Omit keys that were last modified before this revision.
        max_mod_revision: Omit keys that were last modified after this revision.
        min_create_revision: Omit keys that were created before this revision.
        max_create_revision: Omit keys that were created after this revision.

    Returns:
        The request message.

    Raises:
        ValueError: ``sort_order`` or ``sort_target`` is unknown.
    """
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
    """Build a put request."""
    return pb.PutRequest(
        key=to_bytes(key), value=to_bytes(value), lease=lease_to_id(lease), prev_kv=bool(prev_kv)
    )


def delete_request(
    key: Text, range_end: Text | None = None, prev_kv: bool = False
) -> pb.DeleteRangeRequest:
    """Build a delete request for a key or a range."""
    end = to_bytes(range_end or b"")
    return pb.DeleteRangeRequest(key=to_bytes(key), range_end=end, prev_kv=bool(prev_kv))


def alarm_request(
    action: pb.AlarmRequest.AlarmAction, member_id: int, alarm_type: str
) -> pb.AlarmRequest:
    """Build an alarm request.

    Raises:
        ValueError: ``alarm_type`` is unknown.
    """
    kind = _choose("alarm_type", alarm_type, _ALARM_TYPES)
    return pb.AlarmRequest(action=action, memberID=member_id, alarm=kind)


def entries_of(response: pb.RangeResponse, header: pb.ResponseHeader) -> Iterator[Entry]:
    """Iterate over the ``(value, metadata)`` pairs of a range response."""
    return ((kv.value, KVMetadata(kv, header)) for kv in response.kvs)


def results_of(response: pb.TxnResponse) -> list[Any]:
    """Return a transaction's results: a list of entries per read, else etcd's ``ResponseOp``."""
    return [
        list(entries_of(each.response_range, response.header))
        if each.HasField("response_range")
        else each
        for each in response.responses
    ]


def _choose[Choice](name: str, value: str | None, choices: Mapping[str | None, Choice]) -> Choice:
    if value not in choices:
        allowed = ", ".join(map(repr, choices))
        raise ValueError(f"{name} must be one of {allowed}; got {value!r}")
    return choices[value]
