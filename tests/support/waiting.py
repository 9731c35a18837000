"""Polling for background work, and checks for leftover connections."""

import asyncio
import inspect
import time
from typing import Any

import psutil

from etcd_pinwheel.base.environment import monotonic
from etcd_pinwheel.client.channel.endpoint_view import ConnectivityState

TIMEOUT_SECONDS = 30.0


def eventually(
    condition, timeout_seconds=TIMEOUT_SECONDS, *, message="", ignoring=(), interval_seconds=0.01
):
    """Poll ``condition`` until its result is truthy, and return that result.

    Args:
        condition: A function without arguments.
        timeout_seconds: How long to poll. The last poll starts after the deadline, so a stall of
            this process alone cannot cause a timeout.
        message: Extra text for the failure, or a function that computes it after the timeout.
        ignoring: The exception types that count as a falsy result.
        interval_seconds: The delay between polls.

    Raises:
        AssertionError: The timeout expired.
    """
    __tracebackhide__ = True
    for _ in _polls(timeout_seconds):
        try:
            outcome = condition()
        except ignoring as error:
            outcome = error
        else:
            if inspect.isawaitable(outcome):  # always truthy
                raise TypeError("the condition returned an awaitable; use eventually_async")
            if outcome:
                return outcome
        time.sleep(interval_seconds)
    raise _timeout_error(condition, timeout_seconds, outcome, message)


async def eventually_async(
    condition, timeout_seconds=TIMEOUT_SECONDS, *, message="", ignoring=(), interval_seconds=0.001
):
    """Poll like ``eventually`` without blocking the loop. ``condition`` may return a coroutine."""
    __tracebackhide__ = True
    for _ in _polls(timeout_seconds):
        try:
            outcome = condition()
            if inspect.isawaitable(outcome):
                outcome = await outcome
        except ignoring as error:
            outcome = error
        else:
            if outcome:
                return outcome
        await asyncio.sleep(interval_seconds)
    raise _timeout_error(condition, timeout_seconds, outcome, message)


def _polls(timeout_seconds):
    """Yield until the deadline, and once more after it. A simulation's time is virtual."""
    deadline = monotonic() + timeout_seconds
    while monotonic() < deadline:
        yield
    yield


def _timeout_error(condition, timeout_seconds, outcome, message):
    name = getattr(condition, "__qualname__", condition)
    text = f"{name} was not true within {timeout_seconds:g} s; last result: {outcome!r}"
    if message:
        text += f"\n{message() if callable(message) else message}"
    error = AssertionError(text)
    if isinstance(outcome, BaseException):
        error.__cause__ = outcome
    return error


def wait_for_output(member, text):
    """Wait until a member has logged ``text``. Fail at once if it exits without doing so."""
    eventually(
        lambda: text in member.output or not member.is_alive, 100, message=lambda: member.output
    )
    assert text in member.output


def sockets() -> set[Any]:
    """Return this process's network connections, which can include those of other tests."""
    return {(c.fd, c.laddr, c.raddr) for c in psutil.Process().net_connections("all")}


def wait_until_disconnected(client: Any) -> None:
    """Wait until a client has noticed that its connections are gone.

    Before that, a request may still be written to a dead connection and fail with
    ``ConnectionLost`` instead of ``NotSent``.
    """

    def is_disconnected() -> bool:
        return all(view.state is not ConnectivityState.READY for view in client.endpoints.values())

    eventually(is_disconnected, message=lambda: client.endpoints)
