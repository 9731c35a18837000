"""A store keeps all it has on its way to etcd's format and back."""

from collections.abc import Iterator
from pathlib import Path

import pytest

from etcd_pinwheel.protos import authpb, raftpb
from etcd_pinwheel.server_stub.bbolt.reader import BboltReader
from etcd_pinwheel.server_stub.bbolt.writer import BboltWriter
from etcd_pinwheel.server_stub.mvcc.backend import CLUSTER_VERSION_KEY, DOWNGRADE_KEY, Bucket
from etcd_pinwheel.server_stub.storage.backend import LmdbBackend
from etcd_pinwheel.server_stub.storage.etcd_format import export, load
from etcd_pinwheel.server_stub.storage.position import CONF_STATE_KEY


@pytest.fixture
def backend(tmp_path: Path) -> Iterator[LmdbBackend]:
    backend = LmdbBackend(tmp_path / "new" / "db")
    yield backend
    backend.close()


def test_a_store_round_trips_through_etcds_format(tmp_path: Path, backend: LmdbBackend) -> None:
    """What is about the old cluster stays behind: Raft's configuration, version and downgrade."""
    old = LmdbBackend(tmp_path / "old" / "db")
    for bucket in Bucket:
        for number in range(len(bucket) * 500):
            old.put(bucket, b"%s %d" % (bucket.encode(), number), bytes(number % 90))
    old.put(Bucket.AUTH, b"authRevision", (9).to_bytes(8))
    old.put(Bucket.KEY, b"large", bytes(3 * 2**20))
    state = raftpb.ConfState(voters=[2**64 - 1, 5], learners=[7])
    old.put(Bucket.META, CONF_STATE_KEY, state.SerializeToString())
    old.put(Bucket.META, b"storageVersion", b"3.7.0")  # a snapshot of etcd 3.7 has brought it
    of_the_cluster = (CLUSTER_VERSION_KEY, DOWNGRADE_KEY)
    for key in of_the_cluster:
        old.put(Bucket.CLUSTER, key, b"3.7.0")
    old.commit()
    path = old.write_to(tmp_path, export)
    with BboltReader(path) as file:
        written = dict(file.rows(b"meta"))[CONF_STATE_KEY]
    assert written == b'{"voters":[18446744073709551615,5],"auto_leave":false,"learners":[7]}'
    load(path, backend)
    old.delete(Bucket.META, CONF_STATE_KEY)
    old.put(Bucket.META, b"storageVersion", b"3.6.0")
    for key in of_the_cluster:
        old.delete(Bucket.CLUSTER, key)
    for bucket in Bucket:
        assert backend.range(bucket, b"") == old.range(bucket, b"")
    old.close()


def test_any_name_is_exported_under_itself_in_order(tmp_path: Path, backend: LmdbBackend) -> None:
    names = [b"j\xf6rg", b"u" * 511, b"u" * 512, b"u" * 32_768, b"v", b"\xff", b"\xff" * 600]
    rows = [(name, authpb.User(name=name, password=b"x").SerializeToString()) for name in names]
    with (tmp_path / "db").open("wb") as file:
        writer = BboltWriter(file)
        writer.add_bucket(b"authUsers", rows)
        writer.add_bucket(b"of a newer etcd", [(b"u" * 512, b"2")])
        writer.finish()
    load(tmp_path / "db", backend)
    backend.commit()
    with BboltReader(backend.write_to(tmp_path, export)) as exported:
        assert list(exported.rows(b"authUsers")) == rows


def test_the_first_auth_revision_is_exported(tmp_path: Path, backend: LmdbBackend) -> None:
    with BboltReader(backend.write_to(tmp_path, export)) as exported:
        assert list(exported.rows(b"auth")) == [(b"authRevision", (1).to_bytes(8))]
