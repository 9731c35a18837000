"""Users and roles that change while a call is served."""

from collections.abc import Awaitable, Callable
from pathlib import Path
from typing import Any

import pytest

from etcd_pinwheel.protos import rpcs
from etcd_pinwheel.protos.errors import PERMISSION_DENIED, Refused
from tests.support.server_stub.inprocess.secured import ALL_KEYS, secure
from tests.support.server_stub.inprocess.served import Served


def first(change: Callable[[], Awaitable[Any]], owner: Any, method: str) -> None:
    """Let the next call of a method wait for a change."""
    call = getattr(owner, method)

    async def changed(*args: Any) -> Any:
        setattr(owner, method, call)
        await change()
        return await call(*args)

    setattr(owner, method, changed)


@pytest.mark.parametrize("is_txn", [False, True])
async def test_a_read_continues_while_users_change(tmp_path: Path, is_txn: bool) -> None:
    """It waits for the leader first, and until then nothing has been read."""
    async with Served(tmp_path, bcrypt_cost=4) as etcd:
        log_in = await secure(etcd)
        root, ann = await log_in("root"), await log_in("ann")
        first(lambda: root(rpcs.AUTH_ROLE_ADD, name="other"), etcd.member.reads, "barrier")
        if is_txn:
            await ann(rpcs.KV_TXN, success=[{"request_range": {"key": b"a"}}])
        else:
            await ann(rpcs.KV_RANGE, key=b"a")


async def test_a_revoked_permission_no_longer_applies(tmp_path: Path) -> None:
    async with Served(tmp_path, bcrypt_cost=4) as etcd:
        log_in = await secure(etcd)
        root, ann = await log_in("root"), await log_in("ann")
        revoke = rpcs.AUTH_ROLE_REVOKE_PERMISSION
        first(lambda: root(revoke, role="keys", **ALL_KEYS), etcd.member.reads, "barrier")
        with pytest.raises(Refused) as refused:
            await ann(rpcs.KV_RANGE, key=b"a")
        assert refused.value.refusal is PERMISSION_DENIED


async def test_a_key_attached_to_a_lease_is_not_disclosed_to_other_users(tmp_path: Path) -> None:
    async with Served(tmp_path, bcrypt_cost=4) as etcd:
        log_in = await secure(etcd)
        root, ann = await log_in("root"), await log_in("ann")
        await root(rpcs.AUTH_ROLE_REVOKE_PERMISSION, role="keys", **ALL_KEYS)
        await root(rpcs.LEASE_LEASE_GRANT, ID=7, TTL=600)
        renewal = etcd.member.lease_renewal
        first(lambda: root(rpcs.KV_PUT, key=b"secret", lease=7), renewal, "time_to_live")
        with pytest.raises(Refused) as refused:
            await ann(rpcs.LEASE_LEASE_TIME_TO_LIVE, ID=7, keys=True)
        assert refused.value.refusal is PERMISSION_DENIED
