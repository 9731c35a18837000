"""The harness detects every changed response, and reports no other difference."""

from collections.abc import Callable
from contextlib import closing, nullcontext
from typing import Any

import pytest
from google.protobuf.message import Message

from etcd_pinwheel.protos import rpcs
from etcd_pinwheel.protos.rpc import Rpc
from tests.support.lockstep.pair import Disagreement, Pair
from tests.support.lockstep.program import Call, KeepAlive, Operation, Rev, Run, Watch, run
from tests.support.lockstep.remote import Outcome, Remote, Stream

PROGRAM: list[Operation] = [
    Call("LeaseGrant", {"ID": 1, "TTL": 1000}),
    Call("Put", {"key": b"a", "value": b"1", "lease": 1}),
    Call("Put", {"key": b"a", "value": b"2", "prev_kv": True, "lease": 1}),
    Watch(0, {"create_request": {"key": b"a", "range_end": b"\0", "prev_kv": True}}),
    Watch(0, {"create_request": {"key": b"a", "start_revision": Rev(1), "watch_id": 7}}),
    Call(
        "Txn",
        {
            "success": [
                {"request_put": {"key": b"b", "value": b"1"}},
                {"request_put": {"key": b"c", "value": b"1"}},
                {"request_txn": {"success": [{"request_range": {"key": b"b"}}]}},
            ]
        },
    ),
    Call("Range", {"key": b"a", "range_end": b"\0", "limit": 2}),
    Call("LeaseTimeToLive", {"ID": 1, "keys": True}),
    KeepAlive(1),
    Call("Range", {"key": b"a", "revision": Rev(99)}),
    Call("DeleteRange", {"key": b"a", "prev_kv": True}),
]

Fault = Callable[[Any], list[Any]]


class FaultyStream(Stream):
    """A stream that changes each response."""

    fault: Fault

    def received(self, reply: Any) -> list[Any]:
        return self.fault(reply)


class FaultyRemote(Remote):
    """Our server with changes to one type of answer."""

    def __init__(self, honest: Remote, name: str, fault: Fault) -> None:
        super().__init__("faulty", honest.endpoint)
        self._name, self._fault = name, fault
        self.is_faulty = False
        """Whether it changes answers now; not while the pair is reset."""

    def call(
        self, rpc: Rpc[Any, Any], request: Message, metadata: tuple[tuple[str, str], ...] = ()
    ) -> Outcome:
        outcome = super().call(rpc, request, metadata)
        return self._fault(outcome)[0] if self._changes(rpc) else outcome

    def stream(self, rpc: Rpc[Any, Any]) -> Stream:
        if not self._changes(rpc):
            return super().stream(rpc)
        return type("Lying", (FaultyStream,), {"fault": staticmethod(self._fault)})(
            self.channel, rpc
        )

    def _changes(self, rpc: Rpc[Any, Any]) -> bool:
        return self.is_faulty and rpc.name == self._name


def changed(**fields: Any) -> Fault:
    """Set fields of every successful reply; ``header__revision`` is a nested field."""

    def fault(answer: Any) -> list[Any]:
        reply = answer.replies[0] if isinstance(answer, Outcome) and answer.replies else answer
        for path, value in fields.items():
            *outer, last = path.split("__")
            target = reply
            for name in outer:
                target = getattr(target, name)
            if hasattr(target, last):
                setattr(target, last, value)
        return [answer]

    return fault


def edited(edit: Callable[[Any], object]) -> Fault:
    """Edit every successful reply."""

    def fault(answer: Any) -> list[Any]:
        if answer.replies:
            edit(answer.replies[0])
        return [answer]

    return fault


def watch_response(edit: Callable[[Any], object]) -> Fault:
    """Edit every watch response that has events."""

    def fault(reply: Any) -> list[Any]:
        if reply.events:
            edit(reply)
        return [reply]

    return fault


def refusal_as(old: str, new: str) -> Fault:
    return lambda answer: [Outcome(answer.status.replace(old, new), answer.replies)]


def _split(reply: Any) -> list[Any]:
    """Split the events of one revision into two responses."""
    if len(reply.events) < 2:
        return [reply]
    first, second = type(reply)(), type(reply)()
    first.CopyFrom(reply)
    second.CopyFrom(reply)
    del first.events[1:]
    del second.events[0]
    return [first, second]


FAULTS: dict[str, tuple[str, Fault]] = {
    "a revision too high": ("Put", changed(header__revision=10**6)),
    "no header": ("Put", edited(lambda reply: reply.ClearField("header"))),
    "another member": ("Range", changed(header__member_id=7)),
    "no previous pair": ("Put", edited(lambda reply: reply.ClearField("prev_kv"))),
    "one key less": ("Range", edited(lambda reply: reply.kvs and reply.kvs.pop())),
    "another version": ("Range", edited(lambda r: r.kvs and setattr(r.kvs[0], "version", 9))),
    "another value": ("Range", edited(lambda r: r.kvs and setattr(r.kvs[0], "value", b"x"))),
    "more when there is none": ("Range", changed(more=False)),
    "a wrong count": ("Range", changed(count=1)),
    "a refusal with another code": ("Range", refusal_as("OUT_OF_RANGE", "UNKNOWN")),
    "a refusal in other words": ("Range", refusal_as("future", "later")),
    "an answer to a refused call": ("Range", refusal_as("OUT_OF_RANGE", "OK")),
    "a nested answer changed": (
        "Txn",
        edited(lambda r: setattr(r.responses[2].response_txn, "succeeded", False)),
    ),
    "an answer of the txn missing": ("Txn", edited(lambda r: r.responses.pop())),
    "a deletion too many": ("DeleteRange", changed(deleted=2)),
    "a lease with another TTL": ("LeaseGrant", changed(TTL=999)),
    "a lease that runs out soon": ("LeaseTimeToLive", changed(TTL=900)),
    "a lease that is gone": ("LeaseTimeToLive", changed(TTL=-1)),
    "a lease without its keys": ("LeaseTimeToLive", edited(lambda r: r.ClearField("keys"))),
    "a renewal of another length": ("LeaseKeepAlive", changed(TTL=999)),
    "another hash": ("HashKV", edited(lambda r: setattr(r, "hash", r.hash ^ 1))),
    "an event lost": ("Watch", watch_response(lambda reply: reply.events.pop())),
    "an event twice": ("Watch", watch_response(lambda reply: reply.events.append(reply.events[0]))),
    "events out of order": ("Watch", watch_response(lambda reply: reply.events.reverse())),
    "an event of another kind": (
        "Watch",
        watch_response(lambda reply: setattr(reply.events[0], "type", 1 - reply.events[0].type)),
    ),
    "events without previous pairs": (
        "Watch",
        watch_response(lambda reply: reply.events[0].ClearField("prev_kv")),
    ),
    "a response twice": ("Watch", lambda reply: [reply, reply]),
    "a cancellation lost": ("Watch", lambda reply: [] if reply.canceled else [reply]),
    "a revision torn apart": ("Watch", _split),
}


def test_the_program_passes(pair: Pair) -> None:
    run(pair, PROGRAM)


@pytest.mark.sampled(cases=2)
@pytest.mark.parametrize("what", FAULTS)
def test_a_changed_response_is_detected(pair: Pair, what: str) -> None:
    name, fault = FAULTS[what]
    faulty = FaultyRemote(pair.bundled, name, fault)
    faulty_pair = Pair(pair.etcd, faulty)
    faulty_pair.settle_seconds = 0.5
    prepared = Run(faulty_pair)
    faulty.is_faulty = True
    try:
        with pytest.raises(Disagreement):
            prepared(PROGRAM, hashes=True)
    finally:
        faulty.close()


@pytest.mark.parametrize("side", ["etcd", "bundled"])
def test_only_etcd_may_omit_prev_kv_from_past_events(pair, side):
    def omit(reply):
        for event in reply.events:
            event.ClearField("prev_kv")

    sides = {"etcd": pair.etcd, "bundled": pair.bundled}
    faulty = sides[side] = FaultyRemote(sides[side], "Watch", watch_response(omit))
    prepared = Run(Pair(**sides))
    faulty.is_faulty = True
    program = [
        *(Call("Put", {"key": b"a", "value": value}) for value in (b"1", b"2")),
        Call("DeleteRange", {"key": b"a"}),
        Watch(0, {"create_request": {"key": b"a", "start_revision": Rev(1), "prev_kv": True}}),
    ]
    expected = pytest.raises(Disagreement, match="prev_kv") if side == "bundled" else nullcontext()
    with closing(faulty), expected:
        prepared(program, hashes=False)


def test_a_missing_write_is_detected(pair: Pair) -> None:
    put = rpcs.KV_PUT.request(key=b"a")
    pair.etcd.call(rpcs.KV_PUT, put)
    with pytest.raises(Disagreement, match=r"header\.revision"):
        pair.call(rpcs.KV_PUT, put)
