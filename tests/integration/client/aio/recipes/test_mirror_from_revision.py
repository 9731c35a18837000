"""Mirrors that begin with a revision of the source, not with all of its keys."""

from collections.abc import Callable
from typing import Any

import pytest

from etcd_pinwheel import Client, Compacted, FutureRevision, MirrorConflict, delete, put
from etcd_pinwheel.server_stub.local import FaultProxy, LocalMember
from tests.support.contract import mirrored_contents

pytestmark = pytest.mark.process

WAIT_SECONDS = 30.0
KEY = "__etcd_pinwheel/mirrors/"


def test_a_mirror_may_begin_with_a_revision(
    etcd: Any, direct: Client, destination: Any, copy: Client
) -> None:
    """This is how to follow a snapshot restore. The mirror then resumes like any other."""
    direct.put("old", "1")
    direct.put("both", "1")
    start = direct.put("both", "2").revision
    copy.put("there", "1")
    with etcd.make_mirror(destination, start_revision=start, max_txn_ops=2) as mirror:
        mirror.sync(timeout=WAIT_SECONDS)
        assert mirrored_contents(copy) == {"there": "1", "both": "2"}
    direct.txn().then(put("new", "1"), delete("both"), put("old", "2")).commit()
    with etcd.make_mirror(destination, start_revision=start) as mirror:
        mirror.sync(timeout=WAIT_SECONDS)
        assert mirrored_contents(copy) == {"there": "1", "new": "1", "old": "2"}


def test_a_mirror_cannot_start_from_a_compacted_revision(
    etcd: Any, direct: Client, destination: Any, copy: Client
) -> None:
    """It must not compare all keys instead, and delete what only the destination has."""
    copy.put("there", "1")
    start = direct.put("a", "1").revision
    latest = direct.put("a", "2").revision
    with pytest.raises(FutureRevision):
        etcd.make_mirror(destination, start_revision=latest + 2).open()
    with etcd.make_mirror(destination, start_revision=start) as mirror:
        mirror.sync(timeout=WAIT_SECONDS)
    direct.put("a", "3")
    direct.compact(direct.put("a", "4").revision)
    for again, how in ({}, ""), ({"start_revision": start}, " and omit start_revision"):
        expected = f"compacted .* Use overwrite=True{how} to make the destination match"
        with pytest.raises(MirrorConflict, match=expected):
            etcd.make_mirror(destination, **again).open()
    copy.delete(KEY)
    with pytest.raises(Compacted):
        etcd.make_mirror(destination, start_revision=start).open()
    assert mirrored_contents(copy) == {"there": "1", "a": "2"}


@pytest.mark.parametrize("begins_with_a_revision", [False, True])
def test_overwrite_recovers_a_mirror_whose_next_changes_are_compacted(
    etcd: Any, direct: Client, destination: Any, copy: Client, begins_with_a_revision: bool
) -> None:
    copy.put("there", "1")
    start = direct.put("a", "1").revision
    with etcd.make_mirror(destination, start_revision=start) as mirror:
        mirror.sync(timeout=WAIT_SECONDS)
    direct.put("missed", "1")
    direct.compact(direct.put("a", "2").revision)
    newer = direct.put("b", "1").revision
    again = {"start_revision": newer} if begins_with_a_revision else {}
    with etcd.make_mirror(destination, overwrite=True, **again) as mirror:
        mirror.sync(timeout=WAIT_SECONDS)
        if begins_with_a_revision:
            assert mirrored_contents(copy) == {"there": "1", "a": "1", "b": "1"}
        else:
            assert mirrored_contents(copy) == {"missed": "1", "a": "2", "b": "1"}
    direct.put("b", "2")
    with etcd.make_mirror(destination) as mirror:
        mirror.sync(timeout=WAIT_SECONDS)
        assert mirrored_contents(copy)["b"] == "2"


def test_a_compaction_that_ends_a_mirror_names_the_fix(
    server: LocalMember, direct: Client, destination: Any, copy: Client, connect: Callable[..., Any]
) -> None:
    start = direct.put("a", "1").revision
    with FaultProxy(server.endpoint) as proxy:
        source = connect([proxy.endpoint])
        with source.make_mirror(destination, start_revision=start) as mirror:
            mirror.sync(timeout=WAIT_SECONDS)
            proxy.refuse()
            proxy.cut()
            direct.put("a", "2")
            direct.compact(direct.put("a", "3").revision)
            proxy.heal()
            expected = "compacted .* Use overwrite=True and omit start_revision"
            with pytest.raises(MirrorConflict, match=expected):
                mirror.wait(WAIT_SECONDS)
    assert mirrored_contents(copy) == {"a": "1"}
