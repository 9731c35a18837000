"""Pre-issued tokens, and the functions that return them."""

import asyncio
import threading
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import pytest

from etcd_pinwheel import AsyncClient, Client, ClientClosed, NotSent, Unauthenticated
from etcd_pinwheel.client.auth.sources import PREISSUED_REPLICATION_SECONDS, PreissuedToken
from etcd_pinwheel.client.auth.token import MAX_REJECTION_SECONDS, Token
from etcd_pinwheel.protos.errors import Code
from tests.support.client.harness import run_flow

NOW = 1000.0
SIMPLE = "abcdefghijklmnop.12"


def received(source: PreissuedToken, now: float = NOW) -> Token:
    return source.accept(run_flow(source.read(), lambda step: step.function()), now)


def test_the_same_token_is_retried_once_and_then_rejected_until_the_next_call() -> None:
    source = PreissuedToken("a.b.c")
    for start in (NOW, NOW + 1):
        for _ in range(2 if start == NOW else 1):
            token = received(source, start)
            assert token.metadata == (("token", "a.b.c"),)
        with pytest.raises(Unauthenticated, match="invalid auth token"):
            received(source, start)


def test_a_token_that_has_worked_since_is_retried() -> None:
    source = PreissuedToken("a.b.c")
    for _ in range(5):
        token = received(source)
        token.known_to.add("a")
    source = PreissuedToken("a.b.c")
    for later in range(5):  # streams do not say that they were served
        assert received(source, NOW + later * (MAX_REJECTION_SECONDS + 1))


def test_the_function_is_called_for_each_token() -> None:
    tokens = iter(["a.b.1", " a.b.2\n", "\ufeffa.b.3\r\n"])
    source = PreissuedToken(lambda: next(tokens))
    for number in (1, 2, 3):
        token = received(source)
        assert token.metadata == (("token", f"a.b.{number}"),)


def test_only_a_simple_token_may_be_unreplicated() -> None:
    simple = received(PreissuedToken(SIMPLE))
    assert simple.may_be_unknown_to("a", NOW)
    assert not simple.may_be_unknown_to("a", NOW + PREISSUED_REPLICATION_SECONDS)
    assert not received(PreissuedToken("a.b.c")).may_be_unknown_to("a", NOW)


@pytest.mark.parametrize(
    ("value", "told"),
    [
        (None, "a value of type NoneType"),
        (b"a.b.c", "a value of type bytes"),
        (" \n", "an empty string"),
        ("Bearer secret", "a string with invalid characters"),
        ("secret\x00", "a string with invalid characters"),
    ],
)
def test_a_function_that_returns_no_token_raises(value: Any, told: str) -> None:
    with pytest.raises(NotSent, match=f"the function 'token' returned {told}") as caught:
        received(PreissuedToken(lambda: value))
    assert "secret" not in str(caught.value)


def test_a_token_functions_error_is_raised_by_the_call() -> None:
    def fail() -> str:
        raise FileNotFoundError("/run/secrets/etcd-token")

    told = "nothing was sent: no token: the function 'token' failed: FileNotFoundError: /run"
    with Client("127.0.0.1:1", token=fail) as etcd, pytest.raises(NotSent, match=told):
        etcd.get("k")

    async def get() -> None:
        async with AsyncClient("127.0.0.1:1", token=fail) as etcd:
            await etcd.get("k")

    with pytest.raises(NotSent, match=told) as caught:
        asyncio.run(get())
    assert isinstance(caught.value.__cause__, NotSent)
    assert isinstance(caught.value.__cause__.__cause__, FileNotFoundError)


class Slow:
    """A function that returns its token when it is told to."""

    def __init__(self) -> None:
        self.began, self.may_return = threading.Event(), threading.Event()
        self.asked = self.returned = 0

    def __call__(self) -> str:
        self.asked += 1
        self.began.set()
        self.may_return.wait(20)
        self.returned += 1
        return "a.b.c"


def test_a_slow_function_delays_neither_the_end_of_a_call_nor_closing() -> None:
    """What it returns later is for the next call, so it is not called again meanwhile."""
    slow, told = Slow(), "nothing was sent: no token: the function 'token' has not returned yet"
    try:
        with Client("127.0.0.1:1", token=slow) as etcd:
            for _ in range(3):
                with pytest.raises(NotSent, match=told) as caught:
                    etcd.get("k", timeout=0.05)
                assert caught.value.code is Code.DEADLINE_EXCEEDED
            assert slow.began.wait(20)
        assert (slow.asked, slow.returned) == (1, 0)
    finally:
        slow.may_return.set()


async def test_a_slow_function_delays_neither_an_async_call_nor_closing() -> None:
    slow = Slow()
    try:
        async with AsyncClient("127.0.0.1:1", token=slow) as etcd:
            for _ in range(3):
                with pytest.raises(NotSent, match="the function 'token' has not returned yet"):
                    await etcd.get("k", timeout=0.05)
            assert await asyncio.to_thread(slow.began.wait, 20)
        assert (slow.asked, slow.returned) == (1, 0)
    finally:
        slow.may_return.set()


def test_closing_ends_a_call_that_waits_for_the_function() -> None:
    slow = Slow()
    with ThreadPoolExecutor(1) as pool:
        try:
            with Client("127.0.0.1:1", token=slow) as etcd:
                waiting = pool.submit(etcd.get, "k", timeout=20)
                assert slow.began.wait(20)
            with pytest.raises(ClientClosed):
                waiting.result()
            assert slow.returned == 0
        finally:
            slow.may_return.set()


async def test_closing_ends_an_async_call_that_waits_for_the_function() -> None:
    slow = Slow()
    try:
        async with AsyncClient("127.0.0.1:1", token=slow) as etcd:
            waiting = asyncio.ensure_future(etcd.get("k", timeout=20))
            assert await asyncio.to_thread(slow.began.wait, 20)
        with pytest.raises(ClientClosed):
            await waiting
        assert slow.returned == 0
    finally:
        slow.may_return.set()


def test_system_exit_from_the_function_is_raised_by_the_call() -> None:
    def leave() -> str:
        raise SystemExit(3)

    with Client("127.0.0.1:1", token=leave) as etcd, pytest.raises(SystemExit):
        etcd.get("k")
