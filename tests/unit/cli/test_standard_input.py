"""Scripts on standard input, as editors and shells write them."""

import io

import pytest
from hypothesis import example, given
from hypothesis import strategies as st

from etcd_pinwheel import Client
from etcd_pinwheel.cli.exits import Failure
from etcd_pinwheel.cli.standard_input import LineReader
from etcd_pinwheel.cli.verbs.watch_prompt import read_watches

ENCODINGS = ["utf-8", "utf-8-sig", "utf-16", "utf-16-le", "utf-16-be", "utf-32"]
# Each of the first three contains the byte 0x0A in UTF-16
LINES = st.lists(st.text("上ਅ\u0a0aĀa é😀\r").map("{}\n".format))


def reader(data):
    return LineReader(io.BufferedReader(io.BytesIO(data)))


@given(LINES, st.sampled_from(["utf-8", "utf-16-le", "utf-16-be", "utf-32-le", "utf-32-be"]))
@example(["上\n", "ਅĀ\n", "Āਅ"], "utf-16-le")
def test_lines_round_trip(lines, encoding):
    assert list(reader("".join(["\ufeff", *lines]).encode(encoding))) == lines


@pytest.mark.parametrize("encoding", ENCODINGS)
def test_blank_first_line(encoding):
    assert list(reader("\nput a b\n".encode(encoding))) == ["\n", "put a b\n"]


def test_binary_data_after_a_short_line_is_left_alone():
    lines = reader(b"a\n\0\0\xff\r\n")
    assert (lines.readline(), lines.read_rest()) == ("a\n", b"\0\0\xff\r\n")


def test_a_decoding_error_holds_no_input():
    with pytest.raises(Failure, match="not UTF-8") as caught:
        reader("s3cret".encode("utf-16")[:-1]).readline()
    assert caught.value.__context__ is None


def test_concatenated_files_each_have_a_byte_order_mark():
    assert list(reader("a\n".encode("utf-8-sig") * 2)) == ["a\n", "a\n"]


def test_transaction_scripts(pinwheel, piped, etcd_member):
    with Client(etcd_member.endpoint) as client:
        for encoding in ENCODINGS:
            piped(f'ver("{encoding}") = "0"\r\n\r\nput {encoding} 上é\r\n\r\n\r\n'.encode(encoding))
            assert pinwheel("txn").code == 0
            assert client.get(encoding).text == "上é"
        piped(b"\nput raw \xff\xfe\n\n\n")
        assert pinwheel("txn").code == 0
        assert client.get("raw").value == b"\xff\xfe"
        piped("\nput cut off\n\n\n".encode("utf-16")[:-1])
        ended = pinwheel("txn")
        assert (ended.code, "standard input is not UTF-8" in ended.err) == (3, True)
        assert client.get("cut") is None


def test_put_stores_its_input_byte_for_byte(pinwheel, piped, etcd_member):
    with Client(etcd_member.endpoint) as client:
        for value in ["é \r\n\n".encode(encoding) for encoding in ENCODINGS]:
            piped(value)
            assert pinwheel("put", "k").code == 0
            assert client.get("k").value == value


@pytest.mark.parametrize("encoding", ENCODINGS)
def test_watch_scripts(piped, encoding):
    piped("watch é\r\nwatch b --prefix\r\n".encode(encoding))
    started = []
    with pytest.raises(Failure, match="EOF"):
        read_watches(lambda words, _: started.append(words))
    assert started == [["é"], ["b", "--prefix"]]
