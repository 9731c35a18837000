"""The leases of ``update(ttl=)`` and ``counter(ttl=)`` under conflicts and expiry."""

from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress

import pytest

from etcd_pinwheel import LeaseNotFound

pytestmark = pytest.mark.process

WINDOW = 777


def windows(direct):
    """Return the leases of windows, as opposed to those of exactly-once markers."""
    found = []
    for lease in direct.leases.list():
        with suppress(LeaseNotFound):
            if direct.leases.time_to_live(lease).granted_ttl == WINDOW:
                found.append(lease)
    return found


def interfering(*actions):
    """Return an update function that runs the next action between each read and its commit."""
    remaining = list(actions)

    def append(old):
        if remaining:
            remaining.pop(0)()
        return (old or b"") + b"+"

    return append


def test_concurrent_additions_share_one_lease(etcd, direct):
    counter = etcd.counter("k", ttl=WINDOW)
    with ThreadPoolExecutor(6) as pool:
        assert sorted(pool.map(lambda _: counter.add(timeout=60), range(18))) == [*range(1, 19)]
    assert windows(direct) == [direct.get("k").lease]


def test_conflicts_reuse_the_lease(etcd, direct):
    function = interfering(*[lambda: direct.put("k", "a")] * 3)
    assert etcd.update("k", function, ttl=WINDOW) == b"a+"
    assert windows(direct) == [direct.get("k").lease]


def test_the_loser_of_a_race_revokes_its_lease(etcd, direct):
    function = interfering(lambda: direct.update("k", lambda _: "a", ttl=WINDOW))
    assert etcd.update("k", function, ttl=WINDOW) == b"a+"
    assert windows(direct) == [direct.get("k").lease]


def test_an_exception_revokes_the_lease(etcd, direct):
    with pytest.raises(ZeroDivisionError):
        etcd.update("k", interfering(lambda: direct.put("k", "a"), lambda: 1 / 0), ttl=WINDOW)
    assert windows(direct) == []


def test_the_key_expires_before_the_commit(etcd, direct):
    direct.update("k", lambda _: "a", ttl=WINDOW)
    function = interfering(lambda: direct.leases.revoke(*windows(direct)))
    assert etcd.update("k", function, ttl=WINDOW) == b"+"
    assert windows(direct) == [direct.get("k").lease]


def test_the_new_lease_expires_before_the_commit(etcd, direct):
    function = interfering(
        lambda: direct.put("k", "a"), lambda: direct.leases.revoke(*windows(direct))
    )
    assert etcd.update("k", function, ttl=WINDOW) == b"a+"
    assert windows(direct) == [direct.get("k").lease]


def test_a_lease_that_the_key_has_is_not_revoked(etcd, direct):
    """This is what an update sees when its commit was applied and then repeated."""
    function = interfering(
        lambda: direct.put("k", "a"), lambda: direct.put("k", "b", lease=windows(direct)[0])
    )
    assert etcd.update("k", function, ttl=WINDOW, retry="at_least_once") == b"b+"
    assert direct.get("k").value == b"b+"
