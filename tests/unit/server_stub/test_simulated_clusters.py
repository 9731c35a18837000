"""A sample of simulated clusters under faults. ``make soak`` runs thousands of seeds."""

import pytest

from tests.support.simulation.run import run


@pytest.mark.parametrize("seed", range(12))
def test_no_invariant_is_violated(seed):
    outcome = run(seed)
    assert not outcome.failed, str(outcome)
