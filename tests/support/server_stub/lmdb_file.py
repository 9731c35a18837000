"""An LMDB file with every kind of page."""

from pathlib import Path
from random import Random

import pytest

from etcd_pinwheel.server_stub.mvcc.backend import Bucket
from etcd_pinwheel.server_stub.storage.backend import LmdbBackend

PAGE = 4096


@pytest.fixture
def lmdb_file(tmp_path: Path) -> Path:
    """A store with branches, large values and free pages."""
    path = tmp_path / "snap" / "db"
    backend = LmdbBackend(path)
    chance = Random(1)
    for number in range(3_000):
        size = 9_000 if number % 100 == 0 else 60
        backend.put(Bucket.KEY, b"%d" % chance.randrange(2_000), chance.randbytes(size))
        if number % 500 == 0:
            backend.commit()
    for number in range(500):
        backend.delete(Bucket.KEY, b"%d" % number)
    backend.close()
    return path
