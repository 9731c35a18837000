"""Every parameter that takes a function, given one that the client cannot run."""

from functools import partial

import pytest

from etcd_pinwheel import Client, ConfigError, InvalidArgument
from tests.support.contract import DEADLINE, TTL


async def coroutine(*_):
    return "awaited"


def generator(*_):
    yield


class AsyncCallable:
    async def __call__(self, *_): ...


ASYNC = [coroutine, partial(coroutine), AsyncCallable()]


def settings_of(etcd):
    return etcd.settings("app", defaults={"size": 1}, report=False)


AWAITED = {
    "lead": lambda etcd, f: etcd.election("e").lead(f),
    "once": lambda etcd, f: etcd.once("task", f),
    "transact": lambda etcd, f: etcd.transact(f),
    "update": lambda etcd, f: etcd.update("k", f),
    "update with ttl": lambda etcd, f: etcd.update("k", f, ttl=TTL),
    "progress": lambda etcd, f: etcd.put_many({"k": "v"}, progress=f),
    "wait_for keys": lambda etcd, f: etcd.mirror("k").open().wait_for(f, timeout=DEADLINE),
    "wait_for settings": lambda etcd, f: settings_of(etcd).open().wait_for(f, timeout=DEADLINE),
}
"""The calls that run the function before they return."""
STORED = {
    "check": lambda etcd, f: etcd.register("web", "127.0.0.1:80", check=f),
    "resolve": lambda etcd, f: etcd.settings("app", resolve=f),
    "add_callback": lambda etcd, f: etcd.mirror("k").add_callback(f),
    "on_change": lambda etcd, f: settings_of(etcd).on_change()(f),
}
NEVER_AWAITED = {
    "lost": lambda etcd, f: etcd.lease(TTL).open().lost.add_callback(f),
    "retry_delay": lambda etcd, f: etcd.queue("q", retry_delay=f),
    "values": lambda etcd, f: etcd.mirror("k", f),
}


@pytest.mark.parametrize("api", ["sync"])
@pytest.mark.parametrize("name", AWAITED | STORED)
def test_the_blocking_client_rejects_an_async_function(etcd, name):
    for function in ASYNC:
        with pytest.raises(InvalidArgument, match="an async function requires AsyncClient"):
            (AWAITED | STORED)[name](etcd, function)


@pytest.mark.parametrize("api", ["sync"])
@pytest.mark.parametrize("name", [name for name in AWAITED if name != "progress"])
def test_the_blocking_client_rejects_a_function_that_returns_a_coroutine(etcd, name):
    with pytest.raises(InvalidArgument, match="an async function requires AsyncClient"):
        AWAITED[name](etcd, lambda _: coroutine())


@pytest.mark.parametrize("api", ["async"])
@pytest.mark.parametrize("name", AWAITED)
def test_the_asyncio_client_awaits_an_async_function(etcd, name):
    calls = []

    async def record(argument):
        calls.append(argument)
        return "done"

    AWAITED[name](etcd, record)
    assert len(calls) == 1


@pytest.mark.parametrize("name", NEVER_AWAITED)
def test_both_clients_reject_an_async_function_that_neither_awaits(etcd, name):
    for function in ASYNC:
        with pytest.raises(InvalidArgument, match="must be a function that is not async"):
            NEVER_AWAITED[name](etcd, function)


@pytest.mark.parametrize("name", ["lead", "once", "transact", *STORED])
@pytest.mark.parametrize("function", [generator, "not a function"])
def test_a_function_whose_body_would_not_run_is_rejected(etcd, name, function):
    with pytest.raises(InvalidArgument, match="must be a function"):
        (AWAITED | STORED)[name](etcd, function)


@pytest.mark.parametrize("setting", ["token", "srv_resolver"])
def test_a_setting_rejects_an_async_function(setting):
    with pytest.raises(ConfigError, match=f"^{setting}: must be a plain function"):
        Client(**{setting: coroutine})
