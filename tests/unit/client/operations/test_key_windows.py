"""Paging without RangeStream: the pages are exact, and the server's work is linear."""

from bisect import bisect_left
from hashlib import sha256
from unittest.mock import patch

import pytest
from hypothesis import given
from hypothesis import strategies as st

from etcd_pinwheel import CallError
from etcd_pinwheel.client.operations import key_windows
from etcd_pinwheel.client.streams import scan
from etcd_pinwheel.protos.etcdserverpb import RangeResponse
from tests.support.client.harness import A, ClientHarness
from tests.support.effort import scaled


def digest(number):
    return sha256(b"%d" % number).hexdigest().encode()


SHAPES = {
    "numbers": lambda n: b"jobs/%d" % n,
    "padded numbers": lambda n: b"jobs/%020d" % n,
    "hex hashes": lambda n: b"blobs/" + digest(n),
    "binary hashes": lambda n: sha256(b"%d" % n).digest(),
    "even namespaces": lambda n: b"/pods/%s/deployment-%s" % (digest(n // 170)[:8], digest(n)[:5]),
    "skewed paths": lambda n: (
        b"/registry/%s/team-%d/web-%s"
        % ((b"pods", b"pods", b"events", b"secrets")[n % 4], n**0.4, digest(n)[:10])
    ),
    "Chinese names": lambda n: f"用户/{chr(0x4E00 + n % 5000)}{chr(0x4E00 + n // 7)}".encode(),
    "a long prefix": lambda n: b"x" * 300 + digest(n),
}


def read(keys, page_size, seconds=0.001, *, is_text=False):
    """Page through sorted keys and check the pages. Return what the server counted per request."""
    harness, counts = ClientHarness("round_robin", A), []
    harness.attempt_seconds = seconds

    def respond(step):
        request = step.request
        assert request.revision == (7 if counts else 0)
        if is_text:
            assert request.key.decode()
            assert "\0" not in request.range_end.decode()[1:]
        start = bisect_left(keys, request.key)
        end = len(keys) if request.range_end == b"\0" else bisect_left(keys, request.range_end)
        counts.append(end - start)
        kvs = [{"key": key} for key in keys[start : min(end, start + request.limit)]]
        more = len(kvs) < end - start
        return RangeResponse(
            header={"revision": 7, "cluster_id": 1}, kvs=kvs, count=end - start, more=more
        )

    pages = scan.pages(harness.call, "", prefix=True, page_size=page_size, timeout=5)
    with patch.object(key_windows, "CHEAP_COUNT", 0):
        for start in range(0, len(keys) or 1, page_size):
            page = harness.run_flow(pages.next(), respond)
            assert [kv.key for kv in page] == keys[start : start + page_size]
            assert page.count == len(keys) - start
            assert page.more == pages.has_next == (start + page_size < len(keys))
    return counts


@pytest.mark.scaled
@pytest.mark.parametrize("shape", list(SHAPES)[:: scaled(3, 1)])
def test_the_server_counts_each_key_a_few_times(shape):
    """Without windows, it would count each key 250 times."""
    keys = sorted(set(map(SHAPES[shape], range(25_000))))
    counts = read(keys, 50, is_text=shape != "binary hashes")
    print(shape, sum(counts) / len(keys), len(counts) / 500)
    assert sum(counts) < 25 * len(keys)
    assert len(counts) < 2 * len(keys) / 50


PARTS = st.sampled_from([b"\0", b"\1", b"a", b"b", b"\xff", b"x" * 1023])


@given(st.sets(st.lists(PARTS, min_size=1, max_size=4).map(b"".join)), st.integers(1, 4))
def test_any_keys_are_paged_exactly(keys, page_size):
    assert read(sorted(keys), page_size)


def test_a_slow_cluster_gets_one_request_per_page():
    keys = sorted(map(SHAPES["skewed paths"], range(1000)))
    assert len(read(keys, 50, seconds=3)) == 20


@given(
    st.sets(st.text("\0\1a\x7f\x80é\ud7ff\ue000\U0010ffff", min_size=1, max_size=4), min_size=20)
)
def test_text_keys_get_text_bounds(keys):
    assert read(sorted(key.encode() for key in keys), 1, is_text=True)


PODS = sorted(b"pods/" + digest(number) for number in range(12_000))


def read_from_kine(*, cluster_id=0, deleted=0):
    """Page through a server that finds keys only if the range ends like their prefix."""
    harness, found = ClientHarness("round_robin", A), []
    harness.attempt_seconds = 0.001

    def respond(step):
        request = step.request
        keys = PODS[: len(PODS) - deleted] if request.revision else PODS
        keys = keys[bisect_left(keys, request.key) :] if request.range_end == b"pods0" else []
        kvs = [{"key": key} for key in keys[: request.limit]]
        header = {"revision": 7, "cluster_id": cluster_id}
        return RangeResponse(header=header, kvs=kvs, count=len(keys), more=len(kvs) < len(keys))

    pages = scan.pages(harness.call, "pods/", prefix=True, page_size=500 if cluster_id else 1000)
    while pages.has_next:
        found += [kv.key for kv in harness.run_flow(pages.next(), respond)]
    return found


def test_a_server_without_a_cluster_id_is_paged_plainly():
    assert read_from_kine() == PODS


def test_a_scan_that_misses_keys_raises():
    with pytest.raises(CallError, match=r"only \d+ of 12000 keys"):
        read_from_kine(cluster_id=1)


def test_a_key_that_is_deleted_while_kine_counts_is_not_missing():
    assert read_from_kine(deleted=1) == PODS[:-1]
