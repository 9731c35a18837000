"""A seed of the search can be replayed, including its membership changes, wipes and restores."""

import pytest

from tests.support.determinism import in_two_processes
from tests.support.search.plan import draw
from tests.support.search.runner import digests

SEEDS = 40


@pytest.mark.timeout(1200)
def test_seeds_give_identical_digests_in_two_processes(default_transport):
    command = ["-m", "tests.support.search", "--digests", "--seeds", SEEDS]
    first, second = in_two_processes(command, command)
    assert len(first) == SEEDS
    assert first == second


def test_a_preempted_run_does_not_depend_on_earlier_runs(default_transport):
    command = ["-m", "tests.support.search", "--digests", "--jobs", 1]
    alone, after_another = in_two_processes(
        [*command, "--first", 3100109, "--seeds", 1], [*command, "--first", 3100108, "--seeds", 2]
    )
    assert alone == after_another[1:]


def test_a_preempted_run_under_pytest_replays_on_the_command_line(default_transport):
    command = ["-m", "tests.support.search", "--digests", "--seed", 3000001]
    assert in_two_processes(command, command)[0] == [digests(draw(3000001)).encode()]
