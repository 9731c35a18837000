"""The two formats of streams, as bytes."""

from contextlib import suppress
from itertools import pairwise

import pytest
from hypothesis import given
from hypothesis import strategies as st

from etcd_pinwheel.protos import raftpb
from etcd_pinwheel.server_stub.peers.frames import FORMATS, NUMBER, AppendFormat, MessageFormat
from etcd_pinwheel.server_stub.peers.wire import BadMessage, Encoder
from etcd_pinwheel.server_stub.raft.messages import Message
from tests.support.server_stub.peers import A, B, C, heartbeat, snapshot


def format_of(kind, max_frame_bytes=1 << 20):
    return kind(Encoder(), A, B, max_frame_bytes)


def append(index, count, term=1, log_term=1, kind=raftpb.MsgApp):
    entries = [raftpb.Entry(Term=term, Index=index + 1 + n, Data=b"x" * n) for n in range(count)]
    return Message(kind, B, A, term, log_term, index, entries or (), commit=index)


small = st.integers(0, 2)
appends = st.builds(
    append,
    st.integers(0, 8),
    st.integers(0, 8),
    small,
    small,
    st.sampled_from([raftpb.MsgApp, raftpb.MsgProp]),
)


@pytest.mark.parametrize("kind", FORMATS.values())
@given(sent=st.lists(appends | st.none(), max_size=12), cuts=st.lists(st.integers(0, 900)))
def test_messages_are_read_wherever_the_bytes_are_split(kind, sent, cuts):
    writer, reader = format_of(kind), format_of(kind)
    data = b"".join(b"".join(writer.write(each)) if each else kind.LINK_HEARTBEAT for each in sent)
    pieces = (data[i:j] for i, j in pairwise([0, *sorted(cuts), None]))
    assert [each for piece in pieces for each in reader.read(piece)] == list(filter(None, sent))


def test_a_continuing_append_uses_the_short_encoding():
    writer = format_of(AppendFormat)
    sent = [append(4, 2), append(6, 1), append(7, 0), append(7, 7), append(14, 1, 2), append(9, 1)]
    frames = [b"".join(writer.write(each)) for each in sent]
    assert [frame[0] for frame in frames] == [2, 1, 1, 2, 2, 2]
    entry = sent[1].entries[0].SerializeToString()
    assert frames[1] == b"\1" + NUMBER.pack(1) + NUMBER.pack(len(entry)) + entry + NUMBER.pack(6)
    assert frames[2] == b"\1" + NUMBER.pack(0) + NUMBER.pack(7)


def test_the_link_heartbeat_of_etcd_3_5_is_not_a_message():
    zeros = bytes.fromhex("0808100018002000280030004000" + "4a0a12080a02280010001800" + "50005800")
    assert format_of(MessageFormat).read(NUMBER.pack(len(zeros)) + zeros) == []


def framed(message):
    return b"".join(format_of(MessageFormat).write(message))


@pytest.mark.parametrize(
    ("kind", "data", "text"),
    [
        (MessageFormat, framed(heartbeat(C, B)), "on behalf of member c"),
        (AppendFormat, b"\2" + framed(heartbeat(A, C)), "a message to member c"),
        (MessageFormat, framed(snapshot(A, B)), "a snapshot without its database"),
        (MessageFormat, NUMBER.pack(1) + b"\xff", "not a raft message"),
        (
            MessageFormat,
            NUMBER.pack(1 << 20),
            "over the limit of 1048576: .* same --max-request-bytes",
        ),
        (AppendFormat, b"\1" + NUMBER.pack(1 << 60), "over the limit of 1048576"),
        (AppendFormat, b"\1" + NUMBER.pack(1) + NUMBER.pack(1 << 30), "over the limit of 1048576"),
        (AppendFormat, b"\1" + NUMBER.pack(1) * 2 + b"\xff" + bytes(8), "an invalid entry"),
        (AppendFormat, b"\3", "unknown type 3"),
    ],
)
def test_wrong_frames_are_rejected(kind, data, text):
    with pytest.raises(BadMessage, match=text):
        format_of(kind).read(data)


@pytest.mark.parametrize("kind", FORMATS.values())
@given(pieces=st.lists(st.binary(max_size=12) | st.integers(0, 9).map(NUMBER.pack), max_size=30))
def test_random_bytes_are_rejected_or_kept_within_the_limit(kind, pieces):
    reader = format_of(kind, 40)
    with suppress(BadMessage):
        for piece in pieces:
            reader.read(piece)
            assert len(reader._rest) <= 40
