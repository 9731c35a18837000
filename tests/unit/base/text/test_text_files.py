"""Decoding of text files."""

from contextlib import suppress

import pytest
from hypothesis import given
from hypothesis import strategies as st

from etcd_pinwheel.base.text.text_files import UndecodableText, decode_text, encoding_of

UNICODE = ["utf-8", "utf-16-le", "utf-16-be", "utf-32-le", "utf-32-be"]
TEXT = st.text(st.characters(codec="utf-8", exclude_characters="\0\ufeff"))


@given(TEXT, st.sampled_from(UNICODE))
def test_byte_order_mark_selects_the_encoding(text, encoding):
    assert decode_text(f"\ufeff{text}".encode(encoding)) == text


@pytest.mark.parametrize("encoding", ["utf-8", "utf-16-le", "utf-16-be"])
@pytest.mark.parametrize("text", ["", "a", "é = 1\r\nb = 2\r"])
def test_utf_8_and_utf_16_need_no_byte_order_mark(text, encoding):
    assert decode_text(text.encode(encoding)) == text


def test_explicit_encoding():
    assert decode_text("Zürich".encode("cp1252"), "cp1252") == "Zürich"


@pytest.mark.parametrize("encoding", UNICODE)
def test_a_byte_order_mark_is_removed_if_the_encoding_is_named(encoding):
    assert decode_text("\ufeffa = 1".encode(encoding), encoding) == "a = 1"


@pytest.mark.parametrize("encoding", UNICODE)
def test_a_byte_order_mark_overrides_the_named_encoding(encoding):
    """Otherwise, a file that an editor saved again would be misread without an error."""
    assert decode_text("\ufeffcity=Zürich".encode(encoding), "latin-1") == "city=Zürich"


def test_a_marked_utf_8_file_needs_no_codec_that_python_imports():
    assert encoding_of("\ufeffs3cret".encode()) == "utf-8"


@pytest.mark.parametrize(
    ("data", "encoding", "message"),
    [
        ("s3crét".encode("cp1252"), None, "the file is not UTF-8"),
        ("s3cret".encode("utf-16")[:-1], None, "the file is not UTF-16"),
        (b"s3cr\x81t", "cp1252", "the file is not cp1252"),
    ],
)
def test_error_holds_no_data(data, encoding, message):
    with pytest.raises(UndecodableText) as caught:
        decode_text(data, encoding)
    assert caught.value.args == (message,)
    assert caught.value.__context__ is None


@pytest.mark.parametrize("encoding", ["nope", "hex"])
def test_unknown_encoding(encoding):
    with pytest.raises(LookupError):
        decode_text(b"a", encoding)


@given(st.binary(), st.sampled_from([None, "cp1252", "gbk", "utf-16"]))
def test_any_bytes_are_decoded_or_rejected(data, encoding):
    with suppress(UndecodableText):
        decode_text(data, encoding)
