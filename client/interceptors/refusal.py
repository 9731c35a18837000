"""Requests that the program refuses to send, e.g. because they are too large."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any, TypeVar

from google.protobuf.message import Message

from ..runtime.flow import Flow, Send

T = TypeVar("T")


def run_checked(
    run: Callable[[Flow[Any]], Any], check: Callable[[Message], None], flow: Flow[T]
) -> T:
    """Run a flow that gets the error of ``check`` in place of sending a request that has one.

    ``check`` must not call the client.
    """
    result: T = run(_checked(flow, check))
    return result


def _checked(flow: Flow[T], check: Callable[[Message], None]) -> Flow[T]:
    try:
        step = next(flow)
        while True:
            try:
                if isinstance(step, Send):
                    check(step.request)
                outcome = yield step
            except BaseException as error:
                step = flow.throw(error)
            else:
                step = flow.send(outcome)
    except StopIteration as stop:
        result: T = stop.value
        return result
