"""Users and roles change while members fail: what a user saw is strictly serializable.

Every change outdates the writes that are in flight. The client sends them again, which must
not apply any of them twice.
"""

import random
import threading
from collections.abc import Callable

import pytest

from etcd_pinwheel import Client, EtcdError
from tests.support.consistency.workload import CALL_SECONDS, PREFIX, TIMEOUT_SECONDS, Workload
from tests.support.secured.etcds import ROOT, Secured, secured
from tests.support.waiting import eventually

pytestmark = pytest.mark.process

USER = {"username": "history", "password": "history's"}
FAULT_SECONDS = 2.0
CHANGE_SECONDS = 0.05


def kill_the_leader(cluster: Secured, wait: Callable[[float], object]) -> None:
    for _ in range(2):
        leader = cluster.cluster.wait_for_leader()
        leader.kill()
        wait(FAULT_SECONDS)
        leader.restart()
        wait(FAULT_SECONDS / 2)


def isolate_the_leader(cluster: Secured, wait: Callable[[float], object]) -> None:
    cluster.cluster.isolate(cluster.cluster.wait_for_leader())
    wait(2 * FAULT_SECONDS)
    cluster.cluster.heal()
    wait(FAULT_SECONDS)


def change_users(endpoints: list[str], enough: threading.Event, done: list[str]) -> None:
    """Give another user more and more rights, and log the user of the history out now and then."""
    name, password = ROOT.split(":", 1)
    with Client(endpoints, username=name, password=password, timeout=CALL_SECONDS) as root:
        while not enough.wait(CHANGE_SECONDS):
            try:
                root.auth.grant_permission("of-a", f"a{len(done)}")
                if len(done) % 10 == 0:
                    root.auth.set_password(USER["username"], USER["password"])
            except EtcdError:
                continue
            done.append("change")


@pytest.mark.parametrize("inject", [kill_the_leader, isolate_the_leader])
def test_histories_stay_consistent_while_users_change(
    inject: Callable[[Secured, Callable[[float], object]], None],
) -> None:
    seed = random.randrange(2**32)
    print(f"seed {seed}")
    fast = ("--heartbeat-interval=50", "--election-timeout=500")
    with secured(*fast, size=3, partitions=True, server_kind="bundled") as cluster:
        name, password = ROOT.split(":", 1)
        with Client(
            cluster.endpoints, username=name, password=password, timeout=TIMEOUT_SECONDS
        ) as root:
            root.auth.add_role("history")
            root.auth.grant_permission("history", PREFIX, prefix=True)
            root.auth.add_user(USER["username"], USER["password"])
            root.auth.grant_role("history", "history")
        enough, changes = threading.Event(), list[str]()
        changing = threading.Thread(target=change_users, args=(cluster.endpoints, enough, changes))
        workload = Workload(cluster.endpoints, seed=seed, **USER)
        with workload:
            changing.start()
            try:
                inject(cluster, enough.wait)
                workload.wait_for_enough_operations()
                eventually(lambda: len(changes) > 10, TIMEOUT_SECONDS)
            finally:
                enough.set()
                changing.join()
        timeline = workload.check()
    known = workload.known
    print(
        f"{known} of {len(workload.operations)} known, {len(changes)} changes, to {timeline.last}"
    )
