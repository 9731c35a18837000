"""A sample of simulated clusters under faults. ``make soak`` runs thousands of seeds."""

import pytest

from tests.support.effort import scaled
from tests.support.raft_simulator.run import run


@pytest.mark.parametrize("seed", range(scaled(4, 12)))
@pytest.mark.scaled
def test_no_invariant_is_violated(seed):
    outcome = run(seed)
    assert not outcome.failed, str(outcome)
