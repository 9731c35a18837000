"""Interceptors see the client's own calls, in the right context, and cannot starve them."""

import asyncio
import re
from contextvars import ContextVar
from types import SimpleNamespace

import pytest

from etcd_pinwheel import Interceptor, NotSent
from etcd_pinwheel.client.interceptors import AttemptFailed, Code, Delivery
from tests.support.faults.simulated import now, outage, simulated
from tests.support.paths import ROOT
from tests.support.secured.simulated import ALICE, enable_auth

pytestmark = simulated

TTL = 3
request_id = ContextVar("request_id")


class RequestId(Interceptor):
    def __init__(self, *, per_attempt=False):
        self.per_attempt, self.calls = per_attempt, []

    def before(self, call):
        call.metadata["x-request-id"] = request_id.get()
        self.calls.append(call)


async def hold_claims(etcd):
    await etcd.queue("jobs").put("x")
    return [
        await etcd.lock("lock", ttl=TTL).open(),
        await etcd.election("election").campaign(ttl=TTL).open(),
        await etcd.queue("jobs").take(ttl=TTL).open(),
    ]


def from_the_manual():
    """Return the names that the page on interceptors defines, with a virtual clock."""
    names, page = {}, (ROOT / "docs/client/interceptors.md").read_text()
    for code in re.findall(r"```python\n(.*?)^with Client", page, re.DOTALL | re.MULTILINE):
        exec(code, names)
    names["time"] = SimpleNamespace(monotonic=now)
    return names


@pytest.mark.parametrize("per_attempt", [False, True])
async def test_each_check_has_the_context_of_its_claim(cluster, connect, per_attempt):
    await enable_auth(cluster)
    hook, locks = RequestId(per_attempt=per_attempt), {}
    login = {"username": "alice", "password_provider": lambda: ALICE["password"]}
    etcd = connect(interceptors=[hook], namespace="a/", **login)
    for name in "xy":
        request_id.set(name)
        locks[name] = await etcd.lock(name, ttl=TTL).open()
    assert not any(call.is_internal for call in hook.calls)
    hook.calls.clear()
    await asyncio.sleep(3 * TTL)
    seen = {(c.is_internal, c.metadata["x-request-id"], c.request.key) for c in hook.calls}
    assert seen == {(True, name, b"a/" + lock.key) for name, lock in locks.items()}
    assert not any(lock.lost for lock in locks.values())


@pytest.mark.sampled(cases=1)
@pytest.mark.parametrize("name", ["Tenant", "Audit", "RateLimit", "FailTwice"])
async def test_claims_outlast_a_load_through_the_manuals_interceptors(connect, name):
    names = from_the_manual()
    etcd = connect(interceptors=[names[name](*([20] if name == "RateLimit" else []))])
    claims = await hold_claims(etcd)
    names["audit_log"].clear()
    gets = []
    for _ in range(3 * TTL):
        gets += [asyncio.create_task(etcd.get("k")) for _ in range(120)]
        await asyncio.sleep(1)
    results = await asyncio.gather(*gets, return_exceptions=True)
    assert any(isinstance(each, NotSent) for each in results) == (name == "RateLimit")
    assert not any(claim.lost for claim in claims)
    assert names["audit_log"] == []


@pytest.mark.sampled(cases=2)
@pytest.mark.parametrize("hook", ["before", "after"])
@pytest.mark.parametrize("error", [RuntimeError("open"), NotSent("shed", code=Code.UNAVAILABLE)])
async def test_only_the_interceptor_that_raises_is_skipped(connect, hook, error):
    def fail(*_):
        raise error

    request_id.set("r")
    breaker, inner = Interceptor(), RequestId()
    etcd = connect(interceptors=[breaker, inner])
    claims = await hold_claims(etcd)
    setattr(breaker, hook, fail)
    await asyncio.sleep(3 * TTL)
    assert not any(claim.lost for claim in claims)
    assert inner.calls[-1].is_internal
    with pytest.raises(type(error)):
        await etcd.get("k")


async def test_an_injected_fault_reaches_internal_calls(connect):
    class Unreachable(Interceptor):
        per_attempt = True

        def before(self, call):
            if call.is_internal:
                raise AttemptFailed(Code.UNAVAILABLE, "injected", Delivery.NOT_SENT)

    lock = await connect(interceptors=[Unreachable()]).lock("lock", ttl=TTL).open()
    assert await lock.lost.wait(TTL + 0.1)


async def test_a_shared_stream_logs_in_without_a_context(cluster, connect):
    await enable_auth(cluster)
    async with connect(interceptors=[RequestId()], **ALICE).watch("a") as watch:
        await connect(**ALICE).put("a", "1")
        assert (await watch.next_event(1)).value == b"1"


async def test_an_interceptor_can_withhold_the_password(cluster, connect):
    class NoLogin(Interceptor):
        def before(self, call):
            raise PermissionError("not on this network")

    await enable_auth(cluster)
    with pytest.raises(NotSent, match="not on this network"):
        await connect(interceptors=[NoLogin()], **ALICE).watch("a").open()


async def test_a_retried_release_keeps_its_context(cluster, connect, direct):
    request_id.set("r")
    lock = await connect(interceptors=[RequestId()]).lock("lock", ttl=100).open()
    with outage(cluster):
        await lock.__aexit__(None, None, None)
    assert await direct.lock("lock").acquire(timeout=10)


async def test_the_checks_of_many_claims_leave_a_rate_limit_to_the_application(connect):
    etcd, locks = connect(interceptors=[RequestId(), from_the_manual()["RateLimit"](20)]), []
    for number in range(60):
        request_id.set(str(number))
        locks.append(await etcd.lock(f"lock{number}", ttl=TTL).open())
    await asyncio.sleep(3 * TTL)
    assert await etcd.get("k", timeout=0.5) is None
    assert not any(lock.lost for lock in locks)


async def test_an_interceptor_that_keeps_sleeping_is_skipped(connect):
    class Throttle(Interceptor):
        def intercept(self, call, proceed):
            while call.rpc.name == "Range":
                yield from call.sleep(0.05)
            return (yield from proceed(call))

    lock = await connect(interceptors=[Throttle()]).lock("lock", ttl=TTL).open()
    assert not await lock.lost.wait(3 * TTL)
