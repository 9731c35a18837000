"""The requests in the entries of the log, as this server and each release of etcd write them."""

from __future__ import annotations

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
from ..auth.names import is_raw, parse_either, raw_type
from .lenient_parser import merge_leniently
from .rules import RulesMarker

WITHOUT_EFFECT: Final = frozenset(
    {"range", "auth_status", "auth_user_get", "auth_user_list", "auth_role_get", "auth_role_list"}
    | {"downgrade_version_test"}
)
"""Reads that etcd sends through the log, and a request of its tests."""

_BUNDLED_FIELD: Final = 1000
_BUNDLED: Final = b"\xc0\x3e\x01"
"""That field, set to 1: a bundled member adds it to its attributes, and etcd skips it."""
_RULES_FIELD: Final = 1001
_RULES_TAG: Final = b"\xca\x3e\x01"
"""The tag and length of that field, which holds a :class:`.RulesMarker` in one byte."""

_V2_BEGINS: Final = 0x08
"""The tag of field 1, which a v2 request always has, and no other."""
_V2_METHOD, _V2_PATH, _V2_VALUE = 2, 3, 4
_V2_METHODS: Final = (b"PUT", b"POST", b"DELETE", b"QGET", b"SYNC")
_V2_ATTRIBUTES: Final = re.compile(rb"/0/members/([0-9a-f]+)/attributes")


class UnknownRequest(Exception):
    """An entry that this server cannot apply. To skip it would make the stores differ."""

    def __init__(self, what: str) -> None:
        super().__init__(
            f"the log has {what}, which this server cannot apply: replace this member by an etcd,"
            " or by a newer version"
        )


def parse_request(data: bytes) -> InternalRaftRequest:
    """Return the request in the data of an entry. Raises ``UnknownRequest``."""
    try:
        if data[0] == _V2_BEGINS:
            fields = _fields(EmptyResponse.FromString(data))
            if fields.get(_V2_METHOD) in _V2_METHODS:
                return _from_v2(fields)
        try:
            request = parse_either(InternalRaftRequest, data)
        except DecodeError:
            request = _parse_leniently(data)
        return _from_raw(request) if is_raw(request) else request
    except (DecodeError, ValueError):
        raise UnknownRequest(f"an entry of {len(data)} bytes in an unknown format") from None


def unknown(request: InternalRaftRequest) -> UnknownRequest:
    """Return the error for a request that has none of the known fields."""
    return UnknownRequest(f"a request with the fields {sorted(_fields(request))}")


def publishing(
    member_id: int, name: str, client_urls: tuple[str, ...], marker: RulesMarker = RulesMarker.KEEP
) -> InternalRaftRequest:
    """Return the request that publishes a bundled member's kind, name and client URLs."""
    attributes = Attributes(name=name, client_urls=client_urls)
    attributes.MergeFromString(_BUNDLED + _RULES_TAG + bytes([marker]))
    return _setting(member_id, attributes)


def is_bundled(attributes: Attributes) -> bool:
    """Return whether a bundled member has published these attributes."""
    return _BUNDLED_FIELD in _fields(attributes)


def rules_marker(attributes: Attributes) -> RulesMarker:
    """Return the effect of published attributes on the apply rules."""
    fields = _fields(attributes)
    if _RULES_FIELD in fields:
        return RulesMarker(fields[_RULES_FIELD][0])
    return RulesMarker.USE_LEGACY if _BUNDLED_FIELD in fields else RulesMarker.KEEP


def _from_v2(fields: dict[int, bytes]) -> InternalRaftRequest:
    """Translate a request of the v2 API, in which etcd 3.5 writes names and the version."""
    path, value = fields.get(_V2_PATH, b""), fields.get(_V2_VALUE, b"")
    if fields[_V2_METHOD] == b"PUT" and path == b"/0/version":
        return InternalRaftRequest(cluster_version_set=ClusterVersionSetRequest(ver=value.decode()))
    if fields[_V2_METHOD] == b"PUT" and (of_member := _V2_ATTRIBUTES.fullmatch(path)):
        said = json.loads(value)
        attributes = Attributes(name=said.get("name"), client_urls=said.get("clientURLs"))
        return _setting(int(of_member[1], 16), attributes)
    return InternalRaftRequest(range=RangeRequest())  # keys of that API are in another store


def _parse_leniently(data: bytes) -> InternalRaftRequest:
    request = InternalRaftRequest()
    try:
        merge_leniently(request, data)
    except (DecodeError, UnicodeDecodeError):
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
    return _setting(request.cluster_member_attr_set.member_ID, attributes)


def _setting(member_id: int, attributes: Attributes) -> InternalRaftRequest:
    request = ClusterMemberAttrSetRequest(member_ID=member_id, member_attributes=attributes)
    return InternalRaftRequest(cluster_member_attr_set=request)


def _fields(message: Message) -> dict[int, bytes]:
    """Return the fields that a message's type does not have; those that are numbers are empty."""
    fields: Any = UnknownFieldSet(message)
    return {
        each.field_number: each.data if isinstance(each.data, bytes) else b"" for each in fields
    }
