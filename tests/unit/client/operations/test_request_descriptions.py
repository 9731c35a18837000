"""An object that describes a request cannot be mistaken for its result."""

import gc
import warnings
from collections.abc import Callable
from contextlib import nullcontext
from typing import Any

import pytest

from etcd_pinwheel import AsyncClient, Client, NotSent, Txn, delete, get, put, value, version

DESCRIPTIONS: dict[str, tuple[Callable[[], Any], str]] = {
    "txn": (lambda: Client().txn().when(version("k") == 0).then(put("k")), r"\.commit\(\)"),
    "async txn": (lambda: AsyncClient().txn().then(put("k")), r"\.commit\(\)"),
    "txn without a client": (Txn, r"\.commit\(\)"),
    "put": (lambda: put("k", "v"), r"txn\(\)\.then"),
    "get": (lambda: get("k"), r"txn\(\)\.then"),
    "delete": (lambda: delete("k"), r"txn\(\)\.then"),
    "condition": (lambda: value("k") == "v", r"txn\(\)\.when"),
    "incomplete condition": (lambda: version("k"), r"txn\(\)\.when"),
}
each_description = pytest.mark.parametrize(
    ("describe", "advice"), DESCRIPTIONS.values(), ids=DESCRIPTIONS
)


@each_description
def test_a_description_has_no_truth_value(describe: Callable[[], Any], advice: str) -> None:
    with pytest.raises(TypeError, match=advice):
        bool(describe())


@each_description
def test_a_description_cannot_be_iterated_awaited_or_entered(
    describe: Callable[[], Any], advice: str
) -> None:
    for method in ("__iter__", "__getitem__", "__await__", "__enter__", "__aenter__"):
        assert not hasattr(describe(), method)


def warning_of(call: Callable[[AsyncClient], Any]) -> str:
    """Create a coroutine without awaiting it, and return Python's warning."""
    with warnings.catch_warnings(record=True) as caught:
        warnings.simplefilter("always")
        coroutine = call(AsyncClient())
        assert coroutine
        del coroutine
        gc.collect()
    return "\n".join(str(warning.message) for warning in caught)


@pytest.mark.parametrize(
    ("call", "name"),
    [
        (lambda etcd: etcd.put("k", "v"), "AsyncKV.put"),
        (lambda etcd: etcd.range("k"), "AsyncKV.range"),
        (lambda etcd: etcd.txn().then(put("k")).commit(), "AsyncClientTxn.commit"),
        (lambda etcd: etcd.members.list(), "AsyncMembers.list"),
        (lambda etcd: etcd.maintenance.alarms(), "AsyncMaintenance.alarms"),
        (lambda etcd: etcd.leases.revoke(1), "AsyncLeases.revoke"),
        (lambda etcd: etcd.sync_endpoints(), "AsyncClient.sync_endpoints"),
        (lambda etcd: etcd.election("job").leader(), "AsyncElection.leader"),
    ],
)
def test_a_coroutine_that_is_never_awaited_names_the_call(
    call: Callable[[AsyncClient], Any], name: str
) -> None:
    assert f"coroutine '{name}' was never awaited" in warning_of(call)


def test_a_lock_can_be_truth_tested_before_it_is_opened() -> None:
    """As in ``with lock or nullcontext():``."""
    with Client("127.0.0.1:1", timeout=0.01) as client:
        lock = client.lock("job", ttl=10)
        with pytest.raises(NotSent), lock or nullcontext():
            pass
        del lock
