"""Builders for members, their status responses and their states."""

from dataclasses import replace

from etcd_pinwheel.client.operations.maintenance import Status
from etcd_pinwheel.client.operations.members import Member
from etcd_pinwheel.client.results import Header
from etcd_pinwheel.console.member_state import MemberState, StatusReport

NAMES = ("alder", "birch", "cedar", "dogwood", "elder", "fir")
STATES = {
    "L": MemberState("", "leads"),
    "f": MemberState("", "follows", lag=5),
    "b": MemberState("", "behind", lag=2000),
    "B": MemberState("", "behind", lag=9000),
    "d": MemberState("", "down", reason="unreachable"),
    "p": MemberState("", "cut-off"),
    "l": MemberState("", "learns", is_learner=True),
    "c": MemberState("", "learns", is_learner=True, lag=2000),
    "x": MemberState("", "down", is_learner=True, reason="unreachable"),
    "n": MemberState("", "down", reason="not-started"),
    "U": MemberState("", "leads", reason="unreachable"),
    "?": MemberState("", reason="pending"),
    "u": MemberState("", reason="unlisted"),
    "r": MemberState("", reason="denied"),
    "t": MemberState("", reason="no-token"),
}
"""One letter for each state, so that a test can describe a cluster as a string such as "Lfd"."""


def member(member_id, name, *, learner=False, urls=None):
    client_urls = (f"http://10.0.0.{member_id}:2379",) if urls is None else urls
    return Member(member_id, name, (f"http://10.0.0.{member_id}:2380",), client_urls, learner)


def status(member_id, applied=100, *, leader=1, term=4, errors=(), size=1, quota=0, learner=False):
    return Status(
        header=Header(0xC1, member_id, 7, term),
        version="3.7.0",
        db_size_bytes=size,
        db_size_in_use_bytes=size,
        db_size_quota_bytes=quota,
        leader=leader,
        raft_term=term,
        raft_index=applied,
        raft_applied_index=applied,
        learner=learner,
        errors=errors,
        storage_version="",
    )


def report(of, applied=100, *, reason="", **options):
    """Return a member's status report. The ``options`` are those of ``status``."""
    return StatusReport(
        of.client_urls[0], status(of.id, applied, learner=of.learner, **options), reason
    )


def refused(of):
    """Return the report of a member that has never accepted a connection."""
    return StatusReport(of.client_urls[0], reason="unreachable", error="Connection refused")


def cluster(letters, *, sizes=(), quota=100):
    """Return one state for each letter in ``STATES``. ``sizes`` are the database sizes in bytes."""
    return [
        replace(
            STATES[letter],
            name=NAMES[n - 1],
            id=n,
            url=f"http://10.0.0.{n}:2379",
            status=None
            if STATES[letter].reason
            else status(n, size=sizes[n - 1] if sizes else 1, quota=quota),
        )
        for n, letter in enumerate(letters, 1)
    ]
