"""The simulator detects known bugs, planted one at a time."""

import pytest

from etcd_pinwheel.server_stub.replication.consensus import Consensus
from tests.support.raft_simulator.mutant_seeds import Detection, detections
from tests.support.raft_simulator.mutants import MUTANTS, mutated
from tests.support.raft_simulator.patching import edited
from tests.support.raft_simulator.run import run

DETECTIONS = detections()
FIND = "; to look for other seeds: python -m tests.support.raft_simulator --find"


@pytest.mark.parametrize(("name", "detection"), DETECTIONS.items(), ids=DETECTIONS)
def test_a_planted_bug_is_detected(name: str, detection: Detection) -> None:
    with mutated(name):
        outcome = run(detection.seed)
    assert outcome.rule == detection.rule, f"{outcome}{FIND}"


def test_every_planted_bug_has_a_seed() -> None:
    assert list(DETECTIONS) == list(MUTANTS), FIND
    assert len(MUTANTS) >= 20


@pytest.mark.parametrize("seed", sorted({detection.seed for detection in DETECTIONS.values()}))
def test_without_the_bug_the_seed_passes(seed: int) -> None:
    outcome = run(seed)
    assert not outcome.failed, str(outcome)


def test_every_planted_bug_is_described() -> None:
    assert not [name for name, mutant in MUTANTS.items() if not mutant.detail]


def test_an_edit_that_no_longer_matches_the_source_is_rejected() -> None:
    with pytest.raises(ValueError, match=r"Consensus\._turn must contain 'gone' once; found 0"):
        edited(Consensus._turn, {"gone": "pass"})
