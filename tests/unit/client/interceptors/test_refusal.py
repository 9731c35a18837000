"""A program may refuse single requests; the operation that wants to send one can clean up."""

from __future__ import annotations

from typing import Any

import pytest

from etcd_pinwheel.client.interceptors.refusal import run_checked
from etcd_pinwheel.client.runtime.flow import Flow, Send, Sleep
from etcd_pinwheel.protos.etcdserverpb import PutRequest
from etcd_pinwheel.protos.rpcs import KV_PUT


class TooLarge(Exception):
    pass


def check(request: Any) -> None:
    if request.ByteSize() > 10:
        raise TooLarge


def operation(subchannel: Any, keys: list[bytes]) -> Flow[str]:
    """Put keys; after an error, put "undo"."""
    try:
        for key in keys:
            yield Send(subchannel, KV_PUT, PutRequest(key=key), None, None)
            yield Sleep(1)
    except Exception:
        yield Send(subchannel, KV_PUT, PutRequest(key=b"undo"), None, None)
        raise
    return "done"


@pytest.fixture
def sent() -> list[bytes]:
    return []


@pytest.fixture
def run(sent: list[bytes]) -> Any:
    """Run a flow as a client does; the key "lost" gets an error from the network."""

    def run_it(flow: Flow[Any]) -> Any:
        try:
            step = next(flow)
            while True:
                if isinstance(step, Send):
                    sent.append(step.request.key)  # type: ignore[attr-defined]
                step = flow.throw(OSError()) if sent[-1] == b"lost" else flow.send(None)
        except StopIteration as stop:
            return stop.value

    return run_it


@pytest.mark.parametrize(
    ("keys", "error", "expected"),
    [
        ([b"a", b"b"], None, [b"a", b"b"]),
        ([b"a", b"a" * 20, b"b"], TooLarge, [b"a", b"undo"]),
        ([b"lost", b"b"], OSError, [b"lost", b"undo"]),
    ],
)
def test_what_is_sent(
    run: Any, sent: list[bytes], keys: list[bytes], error: Any, expected: list[bytes]
) -> None:
    if error is None:
        assert run_checked(run, check, operation(None, keys)) == "done"
    else:
        with pytest.raises(error):
            run_checked(run, check, operation(None, keys))
    assert sent == expected
