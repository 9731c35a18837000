"""The cluster grows by a learner, which becomes a voter."""

import time

from failover import has_caught_up, since
from screen import show, title
from traffic import Traffic, wait_until

from etcd_pinwheel.testing import LocalCluster


def walk(cluster: LocalCluster, traffic: Traffic) -> str:
    title("A learner joins. It replicates the log but does not vote")
    began = time.monotonic()
    learner = cluster.add_learner()
    show("cluster.add_learner()", f"{learner.name} serves after {since(began)}")
    leader = cluster.wait_for_leader()
    wait_until(lambda: has_caught_up(learner, leader))
    status = learner.status()
    show("learner.status()", f"is_learner={status.is_learner}, revision {status.revision}")
    began = time.monotonic()
    cluster.promote(learner)
    show("cluster.promote(learner)", f"a voter after {since(began)}, one of {len(cluster)}")
    traffic.wait_for_more()
    return "A learner joined the cluster under load and became a voter."
