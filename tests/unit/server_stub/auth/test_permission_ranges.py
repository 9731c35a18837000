"""The coverage of a set of ranges, compared with an exhaustive search."""

from itertools import pairwise

from hypothesis import given
from hypothesis import strategies as st

from etcd_pinwheel.server_stub.auth.keys import FROM_KEY, KeySet

KEYS = [b"a", b"a\0", b"aa", b"b", b"c"]
LAST = b"\xff"
"""After all keys here."""

Range = tuple[bytes, bytes]
ranges = st.tuples(st.sampled_from(KEYS), st.sampled_from([b"", FROM_KEY, *KEYS, b"d"]))


def ends(asked: Range) -> Range:
    """Return the first key of a range, and the first one after it."""
    key, range_end = asked
    return key, {b"": key + b"\0", FROM_KEY: LAST}.get(range_end, range_end)


@given(granted=st.lists(ranges, max_size=6), asked=ranges.filter(lambda r: r[0] < ends(r)[1]))
def test_a_set_covers_the_union_of_its_ranges(granted: list[Range], asked: Range) -> None:
    start, end = ends(asked)
    given_to = [ends(each) for each in granted]
    places = sorted({start, end, *(place for each in given_to for place in each)})
    pieces = [(one, other) for one, other in pairwise(places) if start <= one and other <= end]
    covered = all(any(a <= one and other <= b for a, b in given_to) for one, other in pieces)
    assert KeySet(granted).covers(*asked) == covered
