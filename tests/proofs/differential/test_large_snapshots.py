"""A snapshot of a million keys moves between the bundled server and etcd."""

from pathlib import Path

import pytest

from etcd_pinwheel.protos import rpcs
from tests.support.lockstep.pair import EVERYTHING
from tests.support.lockstep.snapshots import BUNDLED, CURRENT_ETCD, Make, Start, save
from tests.support.lockstep.snapshots import start as start


@pytest.mark.parametrize(
    ("source", "target"),
    [(BUNDLED, CURRENT_ETCD), (CURRENT_ETCD, BUNDLED)],
    ids=["to etcd", "from etcd"],
)
@pytest.mark.timeout(900)
def test_a_million_keys_move(start: Start, tmp_path: Path, source: Make, target: Make) -> None:
    old = start(source, "--max-txn-ops=10000")
    for first in range(0, 1_000_000, 10_000):
        keys = (b"%d" % number for number in range(first, first + 10_000))
        old(rpcs.KV_TXN, success=[{"request_put": {"key": key, "value": key}} for key in keys])
    new = start(target, name="new", file=save(old, tmp_path / "snapshot"))
    for revision in (50, 101):
        one, other = (
            (
                server(rpcs.KV_RANGE, count_only=True, revision=revision, **EVERYTHING).count,
                server(rpcs.MAINTENANCE_HASH_KV, revision=revision).hash,
            )
            for server in (old, new)
        )
        assert one == other
        assert one[0] == 10_000 * (revision - 1)
