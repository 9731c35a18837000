"""A client with a user name stops acting as its certificate's user once etcd checks users."""

import asyncio

import pytest

from etcd_pinwheel import PermissionDenied, Unauthenticated
from etcd_pinwheel.client.channel import certificate_user
from etcd_pinwheel.client.channel.certificate_user import INTERVAL_SECONDS
from etcd_pinwheel.client.channel.checks import Checks
from etcd_pinwheel.server_stub.auth.user import User
from etcd_pinwheel.server_stub.services.authentication import Authenticator
from tests.support.faults.simulated import simulated
from tests.support.secured.simulated import ALICE, enable_auth

pytestmark = simulated

PROMPTLY_SECONDS = INTERVAL_SECONDS + 1


@pytest.fixture(params=["etcd 3.7", "etcd 3.4.23"])
def is_old(request, monkeypatch):
    """Stand in for TLS, which is not simulated: every connection has root's certificate."""
    is_old, original = request.param == "etcd 3.4.23", Authenticator.user_of

    async def user_of(self, metadata, common_name):
        if "token" not in metadata:
            return User("root", self.store.revision)
        return await original(self, metadata, common_name)

    def always_rejects(requests):
        yield from rejects_token(requests)
        return True

    rejects_token = certificate_user._rejects_token
    if is_old:
        monkeypatch.setattr(certificate_user, "_rejects_token", always_rejects)
    monkeypatch.setattr(Authenticator, "user_of", user_of)
    monkeypatch.setattr(Checks, "has_certificate", lambda *_: True)
    return is_old


@pytest.mark.sampled(cases=1)
async def test_an_idle_client_becomes_its_own_user(cluster, connect, is_old):
    alice = connect(**ALICE, balancer="round_robin")
    await alice.put("payroll", "1")
    await asyncio.sleep(3 * INTERVAL_SECONDS)
    await enable_auth(cluster)
    await asyncio.sleep(PROMPTLY_SECONDS)
    with pytest.raises(PermissionDenied):
        await alice.put("payroll", "2")
    await alice.put("a", "1")


@pytest.mark.sampled(cases=1)
async def test_open_watches_change_their_user(cluster, connect, is_old):
    alice = connect(**ALICE)
    async with alice.watch("a") as own, alice.watch("payroll") as foreign:
        await asyncio.sleep(3 * INTERVAL_SECONDS)
        await enable_auth(cluster)
        with pytest.raises(PermissionDenied):
            await foreign.next_event(PROMPTLY_SECONDS)
        await alice.put("a", "1")
        assert (await own.next_event(1)).text == "1"


async def test_a_wrong_password_does_not_keep_the_certificates_user(cluster, connect, is_old):
    alice = connect(**ALICE | {"password": "wrong"})
    async with alice.watch("payroll") as watch:
        await asyncio.sleep(3 * INTERVAL_SECONDS)
        await enable_auth(cluster)
        with pytest.raises(Unauthenticated):
            await watch.next_event(PROMPTLY_SECONDS)
    with pytest.raises(Unauthenticated):
        await alice.put("payroll", "1")


async def test_only_old_releases_get_the_password_again(cluster, connect, is_old):
    reads = []
    alice = connect(username="alice", password_provider=lambda: reads.append(1) or "alice's")
    async with alice.watch("a"):
        await asyncio.sleep(10.5 * INTERVAL_SECONDS)
    assert len(reads) == (11 if is_old else 1)
