"""Random plans violate no property, except for the open findings."""

import pytest

from tests.support.search.findings import attribute
from tests.support.search.plan import FIRST_COMBINED_SEED, draw
from tests.support.search.properties import check
from tests.support.search.runner import COMMAND, run


@pytest.mark.timeout(600)  # confirming a regret takes six runs
@pytest.mark.parametrize(
    "seed", [*range(60), *range(FIRST_COMBINED_SEED, FIRST_COMBINED_SEED + 60)]
)
def test_random_plan_has_only_known_violations(seed):
    record = run(draw(seed))
    new = [str(each) for each in check(record) if not attribute(record, each)]
    assert not new, f"replay and shrink it with: {COMMAND} --seed {seed}"
