"""The record by which a client recognizes its own past claims."""

from etcd_pinwheel import KeyValue
from etcd_pinwheel.client.recipes.claim_log import ClaimLog


def kv(key, value, create_revision):
    return KeyValue(key, value, create_revision, create_revision, 1, 1)


def test_a_claim_is_identified_by_key_value_and_create_revision():
    log = ClaimLog()
    log.add(b"k", b"v", 7)
    assert kv(b"k", b"v", 7) in log
    for other in (kv(b"j", b"v", 7), kv(b"k", b"w", 7), kv(b"k", b"v", 8)):
        assert other not in log


def test_a_unique_value_matches_any_revision():
    log = ClaimLog()
    log.add(b"k", b"worker 1f")
    assert kv(b"k", b"worker 1f", 99) in log
    assert kv(b"k", b"worker 20", 99) not in log


def test_only_recorded_keys_are_candidates():
    log = ClaimLog()
    assert log.candidates([b"a"]) == []
    log.add(b"a", b"", 1)
    log.add(b"c", b"", 2)
    assert log.candidates([b"a", b"b", b"c"]) == [b"a", b"c"]


def test_the_oldest_claims_are_forgotten():
    log = ClaimLog(max_claims=2)
    for revision in (1, 2, 3):
        log.add(b"k", b"", revision)
    assert [kv(b"k", b"", revision) in log for revision in (1, 2, 3)] == [False, True, True]
