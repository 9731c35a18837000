"""Waiting for a lock while authentication is on: users change, and tokens expire."""

import asyncio
from pathlib import Path
from typing import Any

import pytest

from etcd_pinwheel.protos import rpcs
from etcd_pinwheel.protos.errors import INVALID_AUTH_TOKEN, Refused
from tests.support.server_stub.inprocess.secured import User, secure
from tests.support.server_stub.inprocess.served import WAIT_SECONDS, Served
from tests.support.waiting import eventually_async

DOOR = b"door"


def queued(etcd: Served) -> int:
    """Return how many callers have or want the lock: each has a key with a lease."""
    return sum(len(lease.keys) for lease in etcd.member.lessor.leases())


async def waiting(etcd: Served, user: User) -> asyncio.Task[Any]:
    """Queue for the lock; return the call once its key is there."""
    before = queued(etcd)
    call = asyncio.create_task(user(rpcs.LOCK_LOCK, name=DOOR))
    await eventually_async(lambda: queued(etcd) > before)
    return call


async def test_changes_to_other_users_do_not_end_a_wait(tmp_path: Path) -> None:
    async with Served(tmp_path, bcrypt_cost=4) as etcd:
        log_in = await secure(etcd)
        root, ann = await log_in("root"), await log_in("ann")
        first = await ann(rpcs.LOCK_LOCK, name=DOOR)
        second, third = await waiting(etcd, ann), await waiting(etcd, ann)
        await root(rpcs.AUTH_USER_ADD, name="bob", password="bob")
        second.cancel()
        await eventually_async(lambda: queued(etcd) == 2)
        await ann(rpcs.LOCK_UNLOCK, key=first.key)
        async with asyncio.timeout(WAIT_SECONDS):
            await third


async def test_a_token_expires_while_its_user_waits(tmp_path: Path) -> None:
    """The call ends when its turn might have come, and its key does not stay in the way."""
    async with Served(tmp_path, bcrypt_cost=4) as etcd:
        ann = await (await secure(etcd))("ann")
        await ann(rpcs.LOCK_LOCK, name=DOOR)
        second, third = await waiting(etcd, ann), await waiting(etcd, ann)
        etcd.member.authenticator.store.tokens.clear()
        second.cancel()
        with pytest.raises(Refused) as refused:
            async with asyncio.timeout(WAIT_SECONDS):
                await third
        assert refused.value.refusal.text == INVALID_AUTH_TOKEN.text
        await eventually_async(lambda: queued(etcd) == 1)
