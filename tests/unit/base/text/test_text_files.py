"""Decoding of text files."""

from contextlib import suppress

import pytest
from hypothesis import given
from hypothesis import strategies as st

from etcd_pinwheel.base.text.text_files import UndecodableText, decode_text

UNICODE = ["utf-8", "utf-16-le", "utf-16-be", "utf-32-le", "utf-32-be"]
TEXT = st.text(st.characters(codec="utf-8", exclude_characters="\0"))


@given(TEXT, st.sampled_from(UNICODE), st.sampled_from([None, "cp1252", "utf-16"]))
def test_byte_order_mark_selects_the_encoding(text, encoding, fallback):
    assert decode_text(f"\ufeff{text}".encode(encoding), fallback) == text


@pytest.mark.parametrize("encoding", ["utf-8", "utf-16-le", "utf-16-be"])
@pytest.mark.parametrize("text", ["", "a", "é = 1\r\nb = 2\r", "一 = 1\n"])
def test_utf_8_and_utf_16_need_no_byte_order_mark(text, encoding):
    assert decode_text(text.encode(encoding)) == text


def test_explicit_encoding():
    assert decode_text("Zürich".encode("cp1252"), "cp1252") == "Zürich"


@pytest.mark.parametrize(
    ("data", "message"),
    [
        ("a\r\n\r\ns3crét".encode("cp1252"), "line 3 is not UTF-8"),
        ("\ufeff上\nab".encode("utf-16-le")[:-1], "line 2 is not UTF-16LE"),
    ],
)
def test_error_names_the_line_and_holds_no_data(data, message):
    with pytest.raises(UndecodableText) as caught:
        decode_text(data)
    assert caught.value.args == (message,)
    assert caught.value.__context__ is None


@pytest.mark.parametrize("encoding", ["nope", "", "hex", "idna", "undefined", "utf\0"])
@pytest.mark.parametrize("data", [b"", b"a", b"\xef\xbb\xbfa"])
def test_unknown_encoding(data, encoding):
    with pytest.raises(LookupError):
        decode_text(data, encoding)


@given(st.binary(), st.sampled_from([None, "cp1252", "gbk", "utf-16"]))
def test_any_bytes_are_decoded_or_rejected(data, encoding):
    with suppress(UndecodableText):
        decode_text(data, encoding)
