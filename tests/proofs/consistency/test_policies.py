"""The clients' histories with each policy, under faults, are strictly serializable.

So no acknowledged write is lost, no write is applied twice (with ``retry="safe"``, the default), no
linearizable read is stale, and watches report every event once and in order. The checker detects
all these errors (test_checker_sensitivity.py), whether the client or the server causes them.
"""

import random
import time
from itertools import product

import pytest

from etcd_pinwheel.server_stub.local import AnyMember, LocalCluster
from tests.support.consistency.workload import Workload
from tests.support.faults.live_cluster import POLICIES, new_cluster

pytestmark = pytest.mark.process

FAULT_SECONDS = 1.0
CALM_SECONDS = 0.2


def kill(_: LocalCluster, member: AnyMember) -> None:
    member.kill()
    time.sleep(FAULT_SECONDS)
    member.start()


def stop(_: LocalCluster, member: AnyMember) -> None:
    member.stop()
    time.sleep(FAULT_SECONDS / 2)
    member.start()


def hang(_: LocalCluster, member: AnyMember) -> None:
    member.pause()
    time.sleep(FAULT_SECONDS)
    member.resume()


def cut_off(cluster: LocalCluster, member: AnyMember) -> None:
    cluster.isolate(member)
    time.sleep(FAULT_SECONDS)
    cluster.heal()


FAULTS = {"killed": (kill,), "stopped, hung, or cut off": (stop, hang, cut_off)}


@pytest.mark.parametrize(("faults", "policy"), [*product(FAULTS, POLICIES)])
def test_members_fail_one_after_the_other(faults: str, policy: str) -> None:
    seed = random.randrange(2**32)
    print(f"seed {seed}")
    with new_cluster() as cluster:
        workload = Workload(cluster.endpoints, seed=seed, policy=policy)
        with workload:
            for number, member in enumerate(cluster):  # one of them is the leader
                time.sleep(CALM_SECONDS)
                cluster.wait_for_leader()
                fail = FAULTS[faults][number % len(FAULTS[faults])]
                fail(cluster, member)
            cluster.wait_for_leader()
            workload.wait_for_enough_operations()
        timeline = workload.check()
    print(f"{workload.known} of {len(workload.operations)} known, up to revision {timeline.last}")
