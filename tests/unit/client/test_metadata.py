"""Metadata cannot inject headers."""

import pytest

from etcd_pinwheel import Client, ConfigError, InvalidArgument
from etcd_pinwheel.client.metadata import MAX_METADATA_BYTES, merge_metadata
from etcd_pinwheel.client.operations import kv
from tests.support.client.harness import A, ClientHarness
from tests.support.client.interceptors import interceptor

INVALID = [
    *({name: "secret"} for name in ("", "a b", "a:b", "a\n", "a\r\nb", "é", "\u212a", 1, b"a")),
    *({name: "secret"} for name in (":path", ":authority", "grpc-timeout", "Content-Type", "TE")),
    *({"a": f"secret{end}"} for end in ("\r\nb: c", "\n", "\0", "\x7f", " ", "é")),
    {"a": b"secret"},
    {"a": None},
    {"a-bin": "secret"},
    {"a": "secret" * MAX_METADATA_BYTES},
    {"a-bin": bytes(MAX_METADATA_BYTES * 3 // 4)},
    {str(number): "" for number in range(MAX_METADATA_BYTES // 32)},
]
each_invalid = pytest.mark.parametrize("metadata", INVALID, ids=lambda each: repr(each)[:40])


@each_invalid
def test_the_setting_is_validated(metadata):
    with pytest.raises(ConfigError, match="metadata") as caught:
        Client(metadata=metadata)
    assert "secret" not in str(caught.value)


@each_invalid
def test_a_view_is_validated(metadata):
    with pytest.raises(InvalidArgument, match="metadata") as caught:
        Client().with_options(metadata=metadata)
    assert "secret" not in str(caught.value)


@each_invalid
@pytest.mark.parametrize(
    "change",
    [lambda call, new: call.metadata.update(new), lambda call, new: setattr(call, "metadata", new)],
    ids=["update", "replace"],
)
def test_an_interceptor_is_validated(metadata, change):
    harness = ClientHarness(
        "round_robin", A, interceptors=[interceptor(before=lambda c: change(c, metadata))]
    )
    with pytest.raises(InvalidArgument, match="metadata"):
        harness.script(kv.put(harness.call, "k"))
    assert harness.sent == []


def test_later_entries_replace_earlier_ones_in_any_case():
    merged = merge_metadata((("a", "1"), ("b", "2")), {"A": "3", "c-bin": b"\r\n", "d": ""})
    assert dict(merged) == {"a": "3", "b": "2", "c-bin": b"\r\n", "d": ""}


def test_values_are_not_shown():
    client = Client(metadata={"authorization": "secret"})
    assert "secret" not in f"{client!r} {client.config!r} {client._caller.options!r}"
