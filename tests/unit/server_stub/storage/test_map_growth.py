"""The LMDB map on systems where it occupies disk space."""

import os
import random
from contextlib import closing

import lmdb
import pytest

from etcd_pinwheel.server_stub.mvcc.backend import Bucket
from etcd_pinwheel.server_stub.storage import lmdb_file
from etcd_pinwheel.server_stub.storage.backend import BackendError, LmdbBackend

MIB = 2**20


@pytest.fixture
def backend(tmp_path, monkeypatch):
    monkeypatch.setattr(lmdb_file, "MAP_EXTENDS_FILE", True)
    monkeypatch.setattr(lmdb_file, "_FIRST_MAP_BYTES", MIB)
    with closing(LmdbBackend(tmp_path / "db")) as opened:
        yield opened


def map_bytes(backend):
    return backend._file._env.info()["map_size"]


@pytest.mark.parametrize(("key_bytes", "value_bytes"), [(511, 0), (511, 1530), (8, 4081)])
def test_the_map_grows_with_rows_that_waste_space(backend, key_bytes, value_bytes):
    keys = random.Random(1)
    for _ in range(3):
        for _ in range(1000):
            backend.put(Bucket.KEY, keys.randbytes(key_bytes), bytes(value_bytes))
        backend.commit()
    assert len(backend.range(Bucket.KEY, b"")) == 3000
    assert MIB < map_bytes(backend) < 10 * backend.size_bytes


def test_space_left_by_a_crash_does_not_enlarge_the_map(backend, tmp_path):
    backend.close()
    os.truncate(tmp_path / "db", 8 * MIB)
    with closing(LmdbBackend(tmp_path / "db")) as reopened:
        assert map_bytes(reopened) == MIB
        used_bytes = reopened.size_bytes
    assert (tmp_path / "db").stat().st_size == used_bytes


def test_a_batch_that_fits_does_not_wait_for_a_copy(backend, tmp_path):
    def commit(size_bytes):
        backend.put(Bucket.KEY, b"key", bytes(size_bytes))
        backend.commit()

    commit(1)
    before = map_bytes(backend)
    backend.write_to(tmp_path, lambda *_: commit(MIB // 3))
    assert map_bytes(backend) == before
    commit(MIB // 3)
    assert map_bytes(backend) > before


def test_a_failure_to_grow_loses_nothing(backend, monkeypatch):
    def open_on_full_disk(path, *, map_size, **options):
        if map_size > MIB:
            raise lmdb.DiskError("the disk is full")
        return lmdb.Environment(path, map_size=map_size, **options)

    backend.put(Bucket.KEY, b"key", b"value")
    with monkeypatch.context() as patch:
        patch.setattr(lmdb, "open", open_on_full_disk)
        with pytest.raises(BackendError, match="cannot grow: the disk is full"):
            backend.commit()
        assert backend.range(Bucket.KEY, b"") == [(b"key", b"value")]
    backend.commit()
    assert backend._file.get(Bucket.KEY, b"key") == b"value"
