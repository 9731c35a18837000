"""Locks can be released in a store that is full."""

from collections.abc import Callable
from itertools import count
from typing import Any

import pytest

from etcd_pinwheel import NoSpace
from etcd_pinwheel.server_stub.local import LocalMember
from tests.support.plugins.servers import BINARIES, QUICK

pytestmark = pytest.mark.process

QUOTA = "--quota-backend-bytes=2000000"


def fill(etcd: Any) -> None:
    """Write until a put is rejected. The quota is checked against the last committed size."""
    for number in count():
        etcd.put(f"large/{number}", b"x" * 50_000)


def test_a_lock_in_a_full_store_is_released(server_kind: str, connect: Callable[..., Any]) -> None:
    """Before etcd 3.5.7, a full store rejects all transactions but accepts a plain delete."""
    with LocalMember(QUICK, QUOTA, binary=BINARIES[server_kind]) as member:
        etcd = connect([member.endpoint], timeout=30)
        lease = etcd.lease(ttl=60).open()
        with etcd.lock("job", lease=getattr(lease, "_inner", lease)):
            with pytest.raises(NoSpace):
                fill(etcd)
            assert etcd.maintenance.alarms()
            assert etcd.count("job/", prefix=True) == 1
        assert etcd.count("job/", prefix=True) == 0
        with pytest.raises(NoSpace):
            etcd.lock("job", lease=getattr(lease, "_inner", lease)).open()
        assert etcd.count("job/", prefix=True) == 0
