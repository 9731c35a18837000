"""Random plans show no bug, and rarely violate liveness or recovery."""

from dataclasses import replace

import pytest

from tests.support.search.__main__ import main
from tests.support.search.plan import FIRST_FEATURE_SEED, draw
from tests.support.search.properties import check
from tests.support.search.runner import run


@pytest.mark.timeout(1200)
@pytest.mark.parametrize("first", [FIRST_FEATURE_SEED, FIRST_FEATURE_SEED + 30])
def test_search_passes(first):
    assert main([f"--first={first}", "--seeds=30", "--twins=0"]) == 0


@pytest.mark.parametrize("seed", range(FIRST_FEATURE_SEED, FIRST_FEATURE_SEED + 10))
def test_plan_without_faults_meets_every_limit(seed):
    assert check(run(replace(draw(seed), faults=()))) == []
