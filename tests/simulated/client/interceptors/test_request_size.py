"""Writes that return stored values, above a member's own limit for requests."""

import pytest

from etcd_pinwheel import Interceptor, RequestTooLarge
from tests.support.faults.simulated import simulated

pytestmark = simulated("--max-request-bytes=1000", size=1)


class PerAttempt(Interceptor):
    per_attempt = True


@pytest.mark.parametrize("retry", ["safe", "at_least_once", "exactly_once"])
@pytest.mark.parametrize("interceptors", [[], [PerAttempt()]], ids=["plain", "intercepted"])
async def test_an_oversized_request_is_refused(connect, retry, interceptors):
    etcd, value = connect(retry=retry, interceptors=interceptors), bytes(600_000)
    with pytest.raises(RequestTooLarge, match="larger than max"):
        await etcd.put("k", value, prev_kv=True)
    with pytest.raises(RequestTooLarge, match="larger than max"):
        await etcd.put_if_absent("k", value)
