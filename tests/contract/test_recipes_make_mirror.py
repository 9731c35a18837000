"""Replication to another cluster with ``make_mirror()``."""

import pytest

from etcd_pinwheel import MirrorConflict, put
from tests.support.contract import BRIEF, DEADLINE, TTL, contents, fill, granted_ttls


@pytest.fixture
def destination(connect, second_server):
    return connect([second_server.endpoint])


def revisions(client):
    return {kv.mod_revision for kv in client.get_prefix("m/")}


def test_copies_and_follows(etcd, destination):
    fill(etcd, "m/a", "m/b", "other")
    with etcd.make_mirror(destination, prefix="m/", dest_prefix="copy/") as mirror:
        mirror.sync(timeout=DEADLINE)
        assert contents(destination, "copy/") == {"copy/a": "m/a", "copy/b": "m/b"}
        revision = etcd.delete("m/a").revision
        mirror.sync(timeout=DEADLINE)
        assert contents(destination, "copy/") == {"copy/b": "m/b"}
        assert (mirror.copied, mirror.revision) == (3, revision)
        mirror.wait(BRIEF)


def test_overwrite(etcd, destination):
    fill(etcd, "m/source")
    fill(destination, "m/existing")
    with pytest.raises(MirrorConflict):
        etcd.make_mirror(destination, prefix="m/").open()
    mirror = etcd.make_mirror(destination, prefix="m/", overwrite=True).open()
    mirror.sync(timeout=DEADLINE)
    mirror.close()
    assert list(contents(destination, "m/")) == ["m/source"]


@pytest.mark.parametrize("merge", [False, True])
def test_start_revision_and_merge(etcd, destination, merge):
    names = [f"m/{number}" for number in range(10)]
    _, start, *_ = fill(etcd, "m/skipped", *names)
    with etcd.make_mirror(destination, prefix="m/", start_revision=start, merge=merge) as mirror:
        mirror.sync(timeout=DEADLINE)
    assert list(contents(destination, "m/")) == names
    assert (len(revisions(destination)) < len(names)) == merge


def test_max_txn_ops(etcd, destination):
    etcd.txn().then(*(put(f"m/{number}") for number in range(100))).commit()
    with etcd.make_mirror(destination, prefix="m/", max_txn_ops=10) as mirror:
        mirror.sync(timeout=DEADLINE)
    assert len(contents(destination, "m/")) == 100
    assert len(revisions(destination)) > 1


def test_stop_mirror(etcd, destination):
    (revision,) = fill(etcd, "m/before")
    with etcd.make_mirror(destination, prefix="m/") as mirror:
        mirror.sync(timeout=DEADLINE)
        assert destination.stop_mirror("other/") is None
        assert destination.stop_mirror("m/").revision == revision
        fill(etcd, "m/after")
        with pytest.raises(MirrorConflict):
            mirror.wait(DEADLINE)
    assert list(contents(destination, "m/")) == ["m/before"]


def test_trouble_is_an_alias_of_last_error(etcd, destination):
    with etcd.make_mirror(destination, prefix="m/") as mirror:
        mirror.sync(timeout=DEADLINE)
        destination.stop_mirror("m/")
        fill(etcd, "m/a")
        with pytest.raises(MirrorConflict):
            mirror.wait(DEADLINE)
        assert "stopped" in mirror.last_error


def test_stop_mirror_gives_keys_their_leases(etcd, destination):
    for number in range(3):
        etcd.put(f"m/{number}", ttl=TTL + number)
    with etcd.make_mirror(destination, prefix="m/") as mirror:
        mirror.sync(timeout=DEADLINE)
    assert granted_ttls(destination, "m/") == set()
    assert destination.stop_mirror("m/").leased == 3
    assert granted_ttls(destination, "m/") == {TTL, TTL + 1, TTL + 2}
