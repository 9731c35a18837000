"""Reversible escaping of keys as names."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from etcd_pinwheel.console.names import BadName, folder_name, key_of, name_of

UNUSUAL_TEXT = st.text(st.sampled_from("aé/\\x2fu0\u202e\0\n \u00a0\u200b\U0001f600"))
KEYS = st.binary(min_size=1) | UNUSUAL_TEXT.filter(bool).map(str.encode)


@given(KEYS)
def test_any_key_survives_a_round_trip(key):
    name = name_of(key)
    assert key_of(name) == key
    assert name.isprintable()
    assert not name.endswith("/")


@given(KEYS)
def test_any_prefix_survives_a_round_trip(prefix):
    assert key_of(folder_name(prefix + b"/")) == prefix + b"/"


@pytest.mark.parametrize(
    ("key", "name"),
    [
        (b"shop/banner.json", "shop/banner.json"),
        ("größe/价格".encode(), "größe/价格"),
        (b"a b", "a b"),
        (b"\xff\xfe", r"\xff\xfe"),
        (b"a\n\0", r"a\u000a\u0000"),
        ("a\u202eb".encode(), r"a\u202eb"),
        ("\U000e0001".encode(), r"\U000e0001"),
        (b"a\\b", r"a\\b"),
        (b"shop/", r"shop\x2f"),
        (b"/", r"\x2f"),
        (b"//a", "//a"),
    ],
)
def test_unprintable_characters_are_escaped(key, name):
    assert name_of(key) == name
    assert key_of(name) == key


@pytest.mark.parametrize("name", ["a\\", r"\n", r"\x2", r"\ud800", r"\U00110000", "\ud800"])
def test_an_invalid_name_is_rejected(name):
    with pytest.raises(BadName):
        key_of(name)


def test_invisible_spaces_are_escaped():
    assert [name_of(key) for key in (b"a b", b"a  b", b"a /b ")] == [
        "a b",
        r"a\x20 b",
        r"a\x20/b\x20",
    ]
