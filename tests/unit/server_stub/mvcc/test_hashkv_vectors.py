"""The HashKV constants of etcd's own tests."""

import json

import pytest

from etcd_pinwheel.server_stub.lease.lessor import Lessor
from etcd_pinwheel.server_stub.mvcc.store import Store
from tests.support.paths import DATA
from tests.support.server_stub.memory_backend import MemoryBackend

VECTORS = json.loads((DATA / "hashkv-vectors.json").read_text("utf-8"))


@pytest.mark.parametrize("compaction_finishes", [True, False])
@pytest.mark.parametrize("run", ["mid_round", "last_revision"])
def test_hashes_match_etcd(run: str, compaction_finishes: bool) -> None:
    """All 38 match, whether or not the compactions are finished."""
    store = Store(MemoryBackend(), Lessor(2))
    assert len(VECTORS[run]) == 19
    for row in VECTORS[run]:
        for position in range(row["first"], row["last"] + 1):
            with store.write() as txn:
                txn.put(VECTORS["keys"][position].encode(), str(position).encode())
        found = store.hash_by_revision(row["hash_revision"])
        assert (found.hash, found.compact_revision, found.hash_revision) == (
            row["hash"],
            row["compact_revision"],
            row["hash_revision"],
        )
        compaction = store.compact(row["hash_revision"])
        while compaction_finishes and compaction.step():
            pass
    store._check()
