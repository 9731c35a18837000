"""The ``simple`` output format for KV and watch responses: one line per key and per value."""

from collections.abc import Iterable
from typing import Protocol

from google.protobuf.message import Message

from ...protos import etcdserverpb as pb
from ...protos.mvccpb import Event, KeyValue


class Lines(Protocol):
    """The methods of ``Output`` that this format uses."""

    def line(self, text: str = "") -> None: ...

    def key(self, key: bytes) -> None: ...

    def data(self, data: bytes) -> None: ...


def write(out: Lines, reply: Message, *, only_values: bool = False) -> None:
    """Write the response to a read, a write, a transaction or a watch."""
    match reply:
        case pb.RangeResponse():
            _key_values(out, reply.kvs, only_values)
        case pb.PutResponse():
            out.line("OK")
            _key_values(out, [reply.prev_kv] if reply.HasField("prev_kv") else ())
        case pb.DeleteRangeResponse():
            out.line(str(reply.deleted))
            _key_values(out, reply.prev_kvs)
        case pb.TxnResponse():
            out.line("SUCCESS" if reply.succeeded else "FAILURE")
            for each in reply.responses:
                out.line()
                write(out, getattr(each, each.WhichOneof("response") or ""))
        case pb.WatchResponse():
            for event in reply.events:
                out.line(Event.EventType.Name(event.type))
                _key_values(out, [event.prev_kv] if event.HasField("prev_kv") else ())
                _key_values(out, [event.kv])
        case _:
            raise TypeError(f"{type(reply).__name__} is not a KV or watch response")


def _key_values(out: Lines, kvs: Iterable[KeyValue], only_values: bool = False) -> None:
    for kv in kvs:
        if not only_values:
            out.key(kv.key)
        out.data(kv.value)
