"""The default policy's response to the alarms of a real etcd cluster."""

from collections.abc import Callable, Iterator
from typing import Any

import grpc
import pytest

from etcd_pinwheel.protos.etcdserverpb import CORRUPT, NOSPACE, AlarmRequest
from etcd_pinwheel.protos.rpcs import MAINTENANCE_ALARM
from etcd_pinwheel.server_stub.local import AnyMember, LocalCluster
from tests.support.plugins.servers import QUICK
from tests.support.real_etcds import ETCD
from tests.support.waiting import eventually

pytestmark = pytest.mark.process

Connect = Callable[..., Any]
SETTLED_SECONDS = 30.0


@pytest.fixture(scope="module")
def cluster() -> Iterator[LocalCluster]:
    """Three members with a long election timeout, since an unplanned election fails writes."""
    with LocalCluster(QUICK, "--election-timeout=3000", binary=ETCD) as made:
        yield made


def connected(connect: Connect, cluster: LocalCluster, **settings: Any) -> Any:
    client = connect(cluster.endpoints, timeout=SETTLED_SECONDS, **settings)
    client.put("k", "v")
    eventually(
        lambda: all(view.status.eligible for view in client.endpoints.values()), message="serve"
    )
    return client


def follower(cluster: LocalCluster) -> AnyMember:
    leader = cluster.wait_for_leader()
    return next(member for member in cluster if member is not leader)


def test_only_the_corrupt_member_is_ejected(cluster: LocalCluster, connect: Connect) -> None:
    """All members report the alarm, and one about space, which ejects no member."""
    faulted, other = follower(cluster), cluster.wait_for_leader()
    url = f"http://{faulted.endpoint}"
    options = {"probe_interval": 0.05}
    client = connected(connect, cluster, balancer_options=options)
    ids = {each: client.maintenance.status(each.endpoint).header.member_id for each in cluster}
    with grpc.insecure_channel(other.endpoint) as channel:
        alarm = channel.unary_unary(
            MAINTENANCE_ALARM.path, MAINTENANCE_ALARM.request.SerializeToString
        )
        for member, kind in ((other, NOSPACE), (faulted, CORRUPT)):
            alarm(AlarmRequest(action=AlarmRequest.ACTIVATE, memberID=ids[member], alarm=kind))
    eventually(
        lambda: client.endpoints[url].status.reason == "corrupt", message="the corrupt one is out"
    )
    for view in client.endpoints.values():
        assert view.status.eligible is (view.url != url)
    assert len(client.maintenance.disarm()) == 2
    eventually(lambda: client.endpoints[url].status.eligible, message="back")
