"""The leader is killed, and rejoins as a follower."""

import time

from screen import show
from traffic import Traffic, wait_until

from etcd_pinwheel.testing import AnyMember, LocalCluster


def walk(cluster: LocalCluster, traffic: Traffic) -> str:
    traffic.wait_for_more()
    leader = cluster.wait_for_leader()
    killed = time.monotonic()
    leader.kill()
    successor = cluster.wait_for_leader()
    show(f"{leader.name}, the leader, is killed", f"{successor.name} leads after {since(killed)}")
    traffic.wait_for_more()
    pause = traffic.longest_pause(killed)
    show("the client fails over", f"longest gap between puts: {pause:.1f} s")
    started = time.monotonic()
    leader.restart()
    wait_until(lambda: has_caught_up(leader, successor))
    show(f"{leader.name} is restarted", f"a follower, up to date after {since(started)}")
    return f"The leader was killed: writes resumed after {pause:.1f} s."


def has_caught_up(member: AnyMember, leader: AnyMember) -> bool:
    """Return whether the member has reached the leader's current revision."""
    wanted = leader.status().revision
    return member.status().revision >= wanted


def since(moment: float) -> str:
    return f"{time.monotonic() - moment:.1f} s"
