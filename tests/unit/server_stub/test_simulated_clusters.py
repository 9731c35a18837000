"""A sample of simulated clusters under faults. ``make soak`` runs thousands of seeds."""

import pytest

from tests.support.effort import scaled
from tests.support.raft_simulator.mutant_seeds import detections
from tests.support.raft_simulator.mutants import mutated
from tests.support.raft_simulator.run import run


@pytest.mark.parametrize("seed", range(scaled(4, 12)))
@pytest.mark.scaled
def test_no_invariant_is_violated(seed):
    outcome = run(seed)
    assert not outcome.failed, str(outcome)


def test_a_send_before_the_fsync_in_the_real_driver_is_detected():
    name = "driver_sends_before_the_fsync"
    with mutated(name):
        outcome = run(detections()[name].seed)
    assert outcome.rule == "votes are saved before they are sent", str(outcome)
