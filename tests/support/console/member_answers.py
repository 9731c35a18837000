"""Members and their answers, for tests of what is decided from them."""

from __future__ import annotations

from etcd_pinwheel.client.operations.maintenance import Status
from etcd_pinwheel.client.operations.members import Member
from etcd_pinwheel.client.results import Header
from etcd_pinwheel.console.standing import Answer, Standing

NAMES = ("alder", "birch", "cedar", "dogwood", "elder")


def member(member_id, name, *, learner=False, urls=None):
    client_urls = (f"http://10.0.0.{member_id}:2379",) if urls is None else urls
    return Member(member_id, name, (f"http://10.0.0.{member_id}:2380",), client_urls, learner)


def status(member_id, applied=100, *, leader=1, term=4, errors=(), size=1, quota=0):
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
        learner=False,
        errors=errors,
        storage_version="",
    )


def answer(of, applied=100, *, is_up=True, trouble="", **more):
    """Return the answer of a member; ``more``: see ``status``."""
    return Answer(of.client_urls[0], status(of.id, applied, **more), is_up, trouble)


def cluster(text):
    """Return members by a letter: leads, follows, behind, Very, down, cut off, learner, ?."""
    kinds = {
        "L": ("leads", False, 0),
        "f": ("follows", False, 5),
        "b": ("behind", False, 2000),
        "V": ("behind", False, 9000),
        "d": ("down", False, 0),
        "c": ("cut-off", False, 0),
        "l": ("learns", True, 0),
        "?": (None, False, 0),
    }
    return [
        Standing(name, *kinds[each], id=n)
        for n, (name, each) in enumerate(zip(NAMES, text, strict=False), 1)
    ]
