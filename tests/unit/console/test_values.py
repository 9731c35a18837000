"""Readable forms of stored values."""

import json
from base64 import b64decode

import pytest

from etcd_pinwheel.client.recipes.configuration.masking import DOTS, mask
from etcd_pinwheel.console.values import (
    SHOWN_BYTES,
    hex_dump,
    is_kubernetes,
    json_in,
    masked_short,
    short,
    shown_value,
    with_line_ends_of,
)

CONFIG_MAP = b64decode(
    "azhzAAoPCgJ2MRIJQ29uZmlnTWFwEloKRwoEc2hvcBIAGgdkZWZhdWx0IgAqJDVkMWM2YjFlLTNiMWYtNGM1NS05YTM4"
    "LTljMWYxYzdmM2ExMDIAOABCCAiA/bnYBhAAEg8KCGN1cnJlbmN5EgNFVVIaACIA"
)
"""A ConfigMap, as Kubernetes 1.37 stores it."""
DEEP = '{"a":' * 900 + "1" + "}" * 900


@pytest.mark.parametrize(
    ("value", "form", "text"),
    [
        (b"", "text", ""),
        (b"EUR\n\t", "text", "EUR\n\t"),
        (b'{"a": 1}', "json", '{"a": 1}'),
        (b"[1, 2]", "json", "[1, 2]"),
        (b"12", "text", "12"),
        (b'{"a": ', "text", '{"a": '),
        (DEEP.encode(), "text", DEEP),
        (b"\0\x01A", "binary", "0000  00 01 41                                         ··A"),
        (b"\xff", "binary", "0000  ff                                               ·"),
        (CONFIG_MAP, "kubernetes", "v1 ConfigMap"),
        (b"k8s\0\x0a\xff", "kubernetes", "Kubernetes"),
        (b"k8s\0", "kubernetes", "Kubernetes"),
    ],
)
def test_a_value_has_a_form_and_a_text(value, form, text):
    shown = shown_value(value)
    assert (shown.form, shown.text, shown.size, shown.is_cut) == (form, text, len(value), False)


@pytest.mark.parametrize("character", ["a", "é", "价", "😀"])
@pytest.mark.parametrize("shift", range(4))
def test_a_long_text_is_truncated_between_characters(character, shift):
    text = "x" * shift + character * (SHOWN_BYTES + 1)
    shown = shown_value(text.encode())
    assert shown.is_cut
    assert text.startswith(shown.text)
    assert SHOWN_BYTES - 4 < len(shown.text.encode()) <= SHOWN_BYTES
    assert not shown.is_editable


def test_a_text_that_ends_inside_a_character_is_binary():
    assert shown_value("é".encode()[:1]).form == "binary"


def test_a_large_binary_value_shows_its_beginning():
    shown = shown_value(bytes(1 << 20))
    assert shown.is_cut
    assert shown.size == 1 << 20
    assert len(shown.text) < 100_000


@pytest.mark.parametrize(
    ("text", "is_editable"),
    [
        ("a\nb", True),
        ("a\r\nb\r\n", True),
        ("a\r\nb\n", False),  # A textarea normalizes line endings.
        ("a\rb", False),
        ("\0", False),
    ],
)
def test_only_text_that_survives_a_textarea_is_editable(text, is_editable):
    assert shown_value(text.encode()).is_editable == is_editable


def test_a_text_keeps_its_line_endings():
    assert with_line_ends_of("a\r\nb", "a\nc\n") == "a\r\nc\r\n"
    assert with_line_ends_of("a\nb", "a\r\nc") == "a\nc"


def test_json_that_is_too_deep_counts_as_text():
    assert json_in('{"a": {"b": [1]}}') == {"a": {"b": [1]}}
    assert json_in(DEEP) is None
    assert json_in("[" * 100_000) is None
    assert json_in("[" + "9" * 10_000 + "]") is None


@pytest.mark.parametrize(
    ("value", "text"),
    [
        (b'{"text": "Sale", "n": [1, null]}', "text: Sale\nn: [1, null]"),
        (b"{}", "{}"),
        (b"x" * 300, "x" * 200 + "…"),
        (b"\0" * 20, "00 " * 15 + "00"),
        ("é".encode() * 99 + b"\xc3", "é" * 99),
        (CONFIG_MAP, "v1 ConfigMap"),
    ],
)
def test_a_value_is_summarized(value, text):
    assert short(value) == text


@pytest.mark.parametrize(
    ("key", "value", "text"),
    [
        (b"db/host", b"db.example", "db.example"),
        (b"db/password", b"hunter2", DOTS),
        (b"db/password", b"\0\xff", DOTS),
        (b"db", b'{"user": "a", "password": "b"}', f"user: a\npassword: {DOTS}"),
        (b"db", b'{"password": "' + b"x" * 10_000 + b'"}', f'{{"password": "{DOTS}'),
    ],
)
def test_a_summary_masks_secrets(key, value, text):
    assert masked_short(key, value, mask) == text


OBJECT = json.dumps({"apiVersion": "v1", "kind": "Thing"}).encode()


@pytest.mark.parametrize(
    ("key", "value", "is_owned"),
    [
        (b"/registry/configmaps/default/shop", CONFIG_MAP, True),
        (b"/elsewhere/shop", CONFIG_MAP, True),
        (b"/registry/secrets/default/key", b"k8s:enc:aescbc:v1:key1:\xff", True),
        (b"/registry/example.com/things/a", OBJECT, True),
        (b"manifests/thing.json", OBJECT, False),
        (b"/registry/unrelated", b"text", False),
    ],
)
def test_kubernetes_keys_are_recognized(key, value, is_owned):
    assert is_kubernetes(key, value) == is_owned


def test_a_hex_dump_has_an_ascii_column():
    assert hex_dump(b"0123456789abcdefg").splitlines() == [
        "0000  30 31 32 33 34 35 36 37 38 39 61 62 63 64 65 66  0123456789abcdef",
        "0010  67                                               g",
    ]
