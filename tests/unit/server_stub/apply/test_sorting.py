"""Sorting in slices gives the same result as ``sorted``."""

from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from etcd_pinwheel.server_stub.apply import sorting as module
from etcd_pinwheel.server_stub.apply.sorting import Row, sort_in_slices
from etcd_pinwheel.server_stub.mvcc.slices import run_to_end

FIELDS = st.lists(st.binary(max_size=1), max_size=200) | st.lists(st.binary(), max_size=200)


@pytest.fixture(scope="module", autouse=True)
def small_slices() -> object:
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(module, "ROWS_PER_SLICE", 16)
        yield


@given(FIELDS, st.booleans())
def test_the_order_matches_pythons_sort(fields: list[bytes], descending: bool) -> None:
    rows: list[Row] = [(field, b"%d" % number) for number, field in enumerate(fields)]
    expected = sorted(rows, key=lambda row: row[0], reverse=descending)
    assert run_to_end(sort_in_slices(rows, descending=descending)) == [
        number for _, number in expected
    ]


@pytest.mark.parametrize("distinct", [20_000, 2])
def test_every_slice_is_small(monkeypatch: pytest.MonkeyPatch, distinct: int) -> None:
    """The data has a pattern (reversed digits), and either no ties or almost only ties."""
    most = 0

    def noting(rows: Any, **options: Any) -> list[Any]:
        nonlocal most
        rows = list(rows)
        if rows and isinstance(rows[0], tuple):
            most = max(most, len(rows))
        return sorted(rows, **options)

    monkeypatch.setattr(module, "sorted", noting, raising=False)
    rows: list[Row] = [((b"%05d" % (number % distinct))[::-1], b"") for number in range(20_000)]
    run_to_end(sort_in_slices(rows, descending=False))
    assert most < 8 * 16
