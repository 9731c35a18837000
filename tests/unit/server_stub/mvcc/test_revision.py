"""Revision keys: the bytes are etcd's, and byte order is revision order."""

from hypothesis import given
from hypothesis import strategies as st

from etcd_pinwheel.server_stub.mvcc.revision import TOMBSTONE_MARK, main_of, revision_key

REVISIONS = st.tuples(st.integers(0, 2**63 - 1), st.integers(0, 2**63 - 1))


def test_layout() -> None:
    assert revision_key(258, 1).hex() == "00000000000001025f0000000000000001"


@given(REVISIONS, st.sampled_from([b"", TOMBSTONE_MARK]))
def test_main_of_a_key(revision: tuple[int, int], mark: bytes) -> None:
    assert main_of(revision_key(*revision) + mark) == revision[0]


@given(REVISIONS, REVISIONS)
def test_byte_order_is_revision_order(one: tuple[int, int], other: tuple[int, int]) -> None:
    assert (revision_key(*one) < revision_key(*other)) == (one < other)
    assert revision_key(*one) + TOMBSTONE_MARK < revision_key(one[0] + 1)
