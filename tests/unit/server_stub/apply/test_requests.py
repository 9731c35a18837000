"""The requests in entries, as each release writes them."""

import pytest

from etcd_pinwheel.protos.etcdserverpb import InternalRaftRequest
from etcd_pinwheel.server_stub.apply.requests import (
    UnknownRequest,
    is_bundled,
    parse_request,
    publish_request,
)


def v2(method: bytes, path: bytes = b"", value: bytes = b"") -> bytes:
    """Return a request as etcd 3.5 writes it, with fields that are empty."""
    texts = zip(b"\x12\x1a\x22", (method, path, value), strict=True)
    return b"\x08\x07" + b"".join(bytes([tag, len(text)]) + text for tag, text in texts) + b"\x28\0"


def test_etcd_3_5_writes_names_and_versions_as_v2_requests():
    assert parse_request(v2(b"PUT", b"/0/version", b"3.5.0")).cluster_version_set.ver == "3.5.0"
    said = b'{"name":"a","clientURLs":["http://a:1"]}'
    named = parse_request(v2(b"PUT", b"/0/members/1f/attributes", said)).cluster_member_attr_set
    attributes = named.member_attributes
    assert (named.member_ID, attributes.name, attributes.client_urls) == (31, "a", ["http://a:1"])
    assert not is_bundled(attributes)


@pytest.mark.parametrize("data", [v2(b"SYNC"), v2(b"PUT", b"/1/key", b"v"), v2(b"QGET", b"/1")])
def test_other_v2_requests_are_reads(data):
    """The first would also parse as a put."""
    assert parse_request(data) == InternalRaftRequest(range={})


def test_a_bundled_member_identifies_itself():
    read = parse_request(publish_request(1, "a", ()).SerializeToString())
    assert is_bundled(read.cluster_member_attr_set.member_attributes)


def test_an_invalid_request_is_named():
    with pytest.raises(UnknownRequest, match="an entry of 2 bytes in an unknown format"):
        parse_request(b"\xff\xff")
