"""The same random programs on etcd and on our server."""

from collections.abc import Callable

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from tests.support.effort import scaled
from tests.support.lockstep.alphabet import (
    background_compactions,
    compactions,
    kv_operations,
    lease_operations,
    status_calls,
    watch_operations,
)
from tests.support.lockstep.bounds import bounded
from tests.support.lockstep.pair import Pair
from tests.support.lockstep.program import Operation, run

each_batch = pytest.mark.parametrize("batch", range(scaled(1, 3)))


def programs(*parts: st.SearchStrategy[Operation]) -> st.SearchStrategy[list[Operation]]:
    return st.lists(st.one_of(*parts), min_size=1, max_size=20)


@each_batch
@settings(bounded, max_examples=30)
@given(program=programs(kv_operations, kv_operations, status_calls))
def test_key_values(living_pair: Callable[[], Pair], program: list[Operation], batch: int) -> None:
    run(living_pair(), program)


@each_batch
@settings(bounded, max_examples=20)
@given(program=programs(kv_operations, kv_operations, compactions, status_calls))
def test_compaction(living_pair: Callable[[], Pair], program: list[Operation], batch: int) -> None:
    run(living_pair(), program)


@pytest.mark.slow
@each_batch
@settings(bounded, max_examples=20)
@given(program=programs(kv_operations, lease_operations, lease_operations, background_compactions))
def test_leases(living_pair: Callable[[], Pair], program: list[Operation], batch: int) -> None:
    run(living_pair(), program, hashes=False)


@pytest.mark.slow
@each_batch
@settings(bounded, max_examples=20)
@given(program=programs(kv_operations, watch_operations, background_compactions))
def test_watches(living_pair: Callable[[], Pair], program: list[Operation], batch: int) -> None:
    run(living_pair(), program, hashes=False)
