"""Random plans expose each planted bug within 200 seeds."""

import pytest

from tests.support.search.planted import BUGS
from tests.support.search.planting import attempts


@pytest.mark.timeout(1200)  # a miss runs every suitable seed
@pytest.mark.parametrize("name", BUGS)
def test_random_plans_find_the_bug(name):
    assert any(is_found for _, is_found in attempts(BUGS[name]))
