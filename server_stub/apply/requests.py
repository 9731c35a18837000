"""The format of requests in the log, as written by the bundled server and each etcd release."""

import json
import re
from typing import Any, Final, cast

from google.protobuf.message import DecodeError, Message
from google.protobuf.unknown_fields import UnknownFieldSet

from ...protos.etcdserverpb import EmptyResponse, InternalRaftRequest, RangeRequest
from ...protos.membershippb import (
    Attributes,
    ClusterMemberAttrSetRequest,
    ClusterVersionSetRequest,
)
from ..auth.names import is_raw, raw_type
from .lenient_parser import merge_leniently
from .rules import RulesMarker

WITHOUT_EFFECT: Final = frozenset(
    {"range", "auth_status", "auth_user_get", "auth_user_list", "auth_role_get", "auth_role_list"}
    | {"downgrade_version_test"}
)
"""The reads that etcd sends through the log, and a request that only its tests use."""

_BUNDLED_FIELD: Final = 1000
_BUNDLED: Final = b"\xc0\x3e\x01"
"""That field, set to 1. A bundled member adds it to its attributes, and etcd ignores it."""
_RULES_FIELD: Final = 1001
_RULES_TAG: Final = b"\xca\x3e\x01"
"""The tag and length of that field, which holds a :class:`.RulesMarker` in one byte."""

_V2_FIRST_TAG: Final = 0x08
"""The tag of field 1. Every v2 request starts with it, and no v3 request does."""
_V2_METHOD, _V2_PATH, _V2_VALUE = 2, 3, 4
_V2_METHODS: Final = (b"PUT", b"POST", b"DELETE", b"QGET", b"SYNC")
_V2_ATTRIBUTES: Final = re.compile(rb"/0/members/([0-9a-f]+)/attributes")


class UnknownRequest(Exception):
    """An entry that this server cannot apply. Skipping it would make the members diverge."""

    def __init__(self, what: str) -> None:
        super().__init__(
            f"the log contains {what}, which this server cannot apply; upgrade this member or"
            " replace it with an etcd"
        )


def parse_request(data: bytes) -> InternalRaftRequest:
    """Parse the data of a log entry. Raises ``UnknownRequest``."""
    try:
        if data[0] == _V2_FIRST_TAG:
            fields = _unknown_fields(EmptyResponse.FromString(data))
            if fields.get(_V2_METHOD) in _V2_METHODS:
                return _from_v2(fields)
        try:
            return InternalRaftRequest.FromString(data)
        except DecodeError, UnicodeDecodeError:
            request = _parse_leniently(data)
        return _from_raw(request) if is_raw(request) else request
    except DecodeError, ValueError:
        raise UnknownRequest(f"an entry of {len(data)} bytes in an unknown format") from None


def unknown_request_error(request: InternalRaftRequest) -> UnknownRequest:
    """Return the error for a request that has none of the known fields."""
    return UnknownRequest(f"a request with the fields {sorted(_unknown_fields(request))}")


def publish_request(member_id: int, name: str, client_urls: tuple[str, ...]) -> InternalRaftRequest:
    """Return the request that publishes a bundled member's kind, name and client URLs.

    The entry also ends the legacy apply rules, if the cluster's data still selects them.
    """
    attributes = Attributes(name=name, client_urls=client_urls)
    attributes.MergeFromString(_BUNDLED + _RULES_TAG + bytes([RulesMarker.USE_ETCD]))
    return _attributes_request(member_id, attributes)


def is_bundled(attributes: Attributes) -> bool:
    """Return whether a bundled member has published these attributes."""
    return _BUNDLED_FIELD in _unknown_fields(attributes)


def rules_marker(attributes: Attributes) -> RulesMarker:
    """Return the effect of published attributes on the apply rules."""
    fields = _unknown_fields(attributes)
    if _RULES_FIELD in fields:
        return RulesMarker(fields[_RULES_FIELD][0])
    return RulesMarker.ABSENT if _BUNDLED_FIELD in fields else RulesMarker.KEEP


def _from_v2(fields: dict[int, bytes]) -> InternalRaftRequest:
    """Translate a v2 request. etcd 3.5 uses them for member attributes and the cluster version."""
    path, value = fields.get(_V2_PATH, b""), fields.get(_V2_VALUE, b"")
    if fields[_V2_METHOD] == b"PUT" and path == b"/0/version":
        return InternalRaftRequest(cluster_version_set=ClusterVersionSetRequest(ver=value.decode()))
    if fields[_V2_METHOD] == b"PUT" and (match := _V2_ATTRIBUTES.fullmatch(path)):
        published = json.loads(value)
        attributes = Attributes(name=published.get("name"), client_urls=published.get("clientURLs"))
        return _attributes_request(int(match[1], 16), attributes)
    return InternalRaftRequest(range=RangeRequest())  # v2 keys are in a separate store


def _parse_leniently(data: bytes) -> InternalRaftRequest:
    request = InternalRaftRequest()
    try:
        merge_leniently(request, data)
    except DecodeError, UnicodeDecodeError:
        request = raw_type(InternalRaftRequest)()
        merge_leniently(request, data)
    return request


def _from_raw(request: Any) -> InternalRaftRequest:
    """Adapt a request with a name that is not UTF-8, which etcd 3.5 and 3.6 accept."""
    if not request.HasField("cluster_member_attr_set"):
        return cast("InternalRaftRequest", request)
    # etcd stores a member's attributes as JSON, which replaces undecodable bytes.
    published = request.cluster_member_attr_set.member_attributes
    name, *urls = (
        each.decode(errors="replace") for each in (published.name, *published.client_urls)
    )
    attributes = Attributes(name=name, client_urls=urls)
    return _attributes_request(request.cluster_member_attr_set.member_ID, attributes)


def _attributes_request(member_id: int, attributes: Attributes) -> InternalRaftRequest:
    request = ClusterMemberAttrSetRequest(member_ID=member_id, member_attributes=attributes)
    return InternalRaftRequest(cluster_member_attr_set=request)


def _unknown_fields(message: Message) -> dict[int, bytes]:
    """Return a message's unknown fields by number. Numeric values are returned as empty bytes."""
    fields: Any = UnknownFieldSet(message)
    return {
        each.field_number: each.data if isinstance(each.data, bytes) else b"" for each in fields
    }
