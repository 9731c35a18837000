"""A python-etcd3 lock has one holder for the whole of a ``with`` block, or the block fails."""

import pytest

from etcd_pinwheel import ClaimLost
from etcd_pinwheel.compat import etcd3

pytestmark = pytest.mark.etcd_simulation(size=1)


@pytest.fixture
def etcd(etcd_cluster):
    with etcd3.client(etcd_cluster[0].endpoint.removeprefix("http://")) as client:
        yield client


def test_a_lock_is_renewed_only_inside_its_block(etcd_cluster, etcd):
    with etcd.lock("door", ttl=2) as lock:
        etcd_cluster.sleep(10)
        assert lock.release()
        assert lock.acquire()
        etcd_cluster.sleep(10)
        assert lock.is_acquired()
    assert lock.acquire()
    etcd_cluster.sleep(10)
    assert not lock.is_acquired()


def test_a_lost_lock_fails_its_block(etcd):
    lock = etcd.lock("door")
    with pytest.raises(ClaimLost, match="'/locks/door' was lost: deleted"), lock:
        etcd.delete(lock.key)
    with pytest.raises(KeyError), lock:  # noqa: PT012
        etcd.delete(lock.key)
        raise KeyError
    with lock:
        lock.release()


def test_a_thread_that_lost_a_shared_object_does_not_release_the_next_holder(etcd_cluster, etcd):
    def follow():
        with lock:
            etcd_cluster.sleep(5)
            return lock.is_acquired()

    lock = etcd.lock("door", ttl=2)
    with pytest.raises(ClaimLost, match="expired"), lock:  # noqa: PT012
        etcd.revoke_lease(lock.lease.id)
        following = etcd_cluster.submit(follow)
        etcd_cluster.sleep(3)
    assert following.result()
