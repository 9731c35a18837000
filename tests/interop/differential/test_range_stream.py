"""RangeStream: all chunks together must equal etcd's answer to Range.

They must equal those of its own RangeStream, too, which it has since 3.7.
"""

from collections.abc import Callable
from typing import Any

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from etcd_pinwheel.protos import etcdserverpb as pb
from etcd_pinwheel.protos import rpcs
from tests.support.lockstep.alphabet import ends, flags, message, used_keys
from tests.support.lockstep.comparison import deltas
from tests.support.lockstep.pair import EVERYTHING, Disagreement, Pair
from tests.support.lockstep.remote import Outcome
from tests.support.lockstep.servers import SUBJECT
from tests.support.plugins.skips import not_applicable
from tests.support.real_etcds import CURRENT

pytestmark = not_applicable(SUBJECT is not None, "an older etcd has no RangeStream")


def merged(outcome: Outcome) -> Outcome:
    """Merge the chunks of a stream."""
    if outcome.status != "OK":
        return Outcome(outcome.status)
    whole = pb.RangeResponse()
    for chunk in outcome.replies:
        whole.MergeFrom(chunk.range_response)
    return Outcome("OK", (whole,))


def assert_same(pair: Pair, request: pb.RangeRequest) -> None:
    bundled = merged(pair.bundled.call(rpcs.KV_RANGE_STREAM, request))
    answers = [pair.etcd.call(rpcs.KV_RANGE, request)]
    if CURRENT.is_since("3.7") and not request.sort_target:
        answers.append(merged(pair.etcd.call(rpcs.KV_RANGE_STREAM, request)))
    for etcd in answers:
        assert etcd.status == bundled.status
        if etcd.status == "OK":
            left = list(
                pair.excuses.unexplained("Range", deltas(etcd.reply, bundled.reply), request)
            )
            if left:
                raise Disagreement(f"RangeStream {request}", left)


requests = message(
    {"key": used_keys},
    {
        "range_end": ends,
        "limit": st.integers(-1, 30),
        "revision": st.integers(-1, 60),
        "keys_only": flags,
        "count_only": flags,
        "serializable": flags,
        "sort_target": st.sampled_from([pb.RangeRequest.KEY, pb.RangeRequest.MOD]),
    },
)


@pytest.mark.slow
def test_random_ranges(pair: Pair) -> None:
    for number in range(40):
        key = bytes([97 + number % 3, 97 + number % 11])
        pair.call(rpcs.KV_PUT, key=key, value=b"v" * number)

    @settings(max_examples=80, print_blob=True)
    @given(fields=requests)
    def check(fields: dict[str, Any]) -> None:
        revision = fields.get("revision", 0)
        start = pair.base_revision - 5 if revision > 0 else 0
        assert_same(pair, pb.RangeRequest(**{**fields, "revision": start + revision}))

    check()


@pytest.mark.sampled(cases=1)
@pytest.mark.parametrize("limit", [0, 1, 10, 11, 39])
def test_large_values_in_chunks(living_pair: Callable[[], Pair], limit: int) -> None:
    pair = living_pair()
    pair.reset()
    for number in range(40):
        pair.call(rpcs.KV_PUT, key=b"k%02d" % number, value=b"x" * 200_000)
    assert_same(pair, pb.RangeRequest(limit=limit, **EVERYTHING))
