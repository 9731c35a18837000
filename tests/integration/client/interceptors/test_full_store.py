"""A store that fills up under many writes: each caller is told the truth about its own."""

from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import pytest

from etcd_pinwheel import EtcdError, NoSpace, OutcomeUnknown, Refused
from etcd_pinwheel.client.errors import NoSpaceOutcomeUnknown, NoSpaceRefused
from etcd_pinwheel.protos.errors import NO_SPACE
from etcd_pinwheel.server_stub.local import LocalMember
from tests.support.plugins.servers import BINARIES, QUICK

pytestmark = pytest.mark.process

AT_ONCE = 40
QUOTA = "--quota-backend-bytes=2000000"
EACH_WRITE_COUNTS = "--backend-batch-limit=1"
"""The size of the store is known anew after every write, so it is found full among those that were
let in while there was room."""


@pytest.fixture
def small(server_kind: str) -> Iterator[LocalMember]:
    """A member with room for some 20 writes."""
    with LocalMember(QUICK, QUOTA, EACH_WRITE_COUNTS, binary=BINARIES[server_kind]) as member:
        yield member


def fill(etcd: Any, burst: int, **how: Any) -> dict[str, EtcdError | None]:
    """Put many large values at once; return what each key's write was told."""

    def write(key: str) -> EtcdError | None:
        try:
            etcd.put(key, b"x" * 50_000, **how)
        except EtcdError as error:
            return error
        return None

    keys = [f"{burst}/{number}" for number in range(AT_ONCE)]
    with ThreadPoolExecutor(AT_ONCE) as pool:
        return dict(zip(keys, pool.map(write, keys), strict=True))


def bursts(etcd: Any, small: LocalMember, **how: Any) -> Iterator[dict[str, EtcdError | None]]:
    """Fill the store until a write is refused, empty it, and begin again."""
    for burst in range(20):
        told = fill(etcd, burst, **how)
        yield told
        if any(told.values()):
            etcd.delete("", prefix=True, retry="safe")
            etcd.compact(etcd.range("x").revision, physical=True)
            etcd.maintenance.defragment(small.endpoint)
            etcd.maintenance.disarm()


@pytest.mark.parametrize("server_kind", ["etcd"])
def test_a_write_may_be_applied_and_still_raise_no_space(
    small: LocalMember, connect: Callable[..., Any]
) -> None:
    etcd = connect([small.endpoint], timeout=30)
    for told in bursts(etcd, small):
        failed = {key: error for key, error in told.items() if error is not None}
        for error in failed.values():
            assert isinstance(error, NoSpaceOutcomeUnknown)
            assert isinstance(error, NoSpace)
            assert isinstance(error, OutcomeUnknown)
            assert not isinstance(error, Refused)
            assert (error.code, error.text) == (NO_SPACE.code, NO_SPACE.text)
        if failed:
            assert etcd.maintenance.alarms()
        if any(etcd.get(key) for key in failed):
            return
    pytest.fail("no write was both applied and rejected")


def test_exactly_once_determines_which_writes_were_applied(
    small: LocalMember, connect: Callable[..., Any]
) -> None:
    etcd = connect([small.endpoint], timeout=30, retry="exactly_once")
    for told in bursts(etcd, small):
        for key, error in told.items():
            found = etcd.get(key)
            if error is None:
                assert found is not None
                assert found.version == 1
            else:
                assert isinstance(error, NoSpaceRefused)
                assert isinstance(error, Refused)
                assert found is None
        if any(told.values()):
            return
    pytest.fail("the store never ran out of space")
