"""HashKV around transactions that delete all keys and put some of them again.

The test never reads a key: etcd crashes on a recreated key after a compaction to that revision.
"""

from random import Random

import pytest

from etcd_pinwheel.protos import rpcs
from tests.support.effort import scaled
from tests.support.lockstep.pair import EVERYTHING

KEYS = (b"a", b"b", b"c")
DELETE_ALL = {"request_delete_range": EVERYTHING}


def random_operations(random):
    puts = [{"request_put": {"key": key}} for key in random.sample(KEYS, random.randint(1, 2))]
    return random.choice(
        [puts, puts, [DELETE_ALL], [DELETE_ALL, *puts], [DELETE_ALL, *puts, DELETE_ALL]]
    )


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(scaled(1, 5)))
def test_hashes_match_at_every_revision(pair, seed):
    random = Random(seed)
    for _ in range(80):
        pair.call(rpcs.KV_TXN, success=random_operations(random))
        if random.random() < 0.3:
            revision = pair.revision - random.choice([0, 0, 1, 2])
            pair.call(rpcs.KV_COMPACT, revision=revision, physical=True)
        for revision in (0, *range(max(pair.compacted_revision, 1), pair.revision)):
            pair.call(rpcs.MAINTENANCE_HASH_KV, revision=revision)
    pair.call(rpcs.KV_DELETE_RANGE, **EVERYTHING)
