"""Random plans show no bug, and rarely violate liveness or recovery."""

from dataclasses import replace

import pytest

from tests.support.search.__main__ import main
from tests.support.search.plan import (
    FIRST_FEATURE_SEED,
    FIRST_HOLDER_SEED,
    FIRST_INGRESS_SEED,
    FIRST_LEADER_SEED,
    FIRST_MISLEADING_SEED,
    FIRST_OVERLOAD_SEED,
    App,
    Plan,
    draw,
)
from tests.support.search.properties import check
from tests.support.search.recipes import RECIPES
from tests.support.search.runner import run


@pytest.mark.timeout(1200)
@pytest.mark.parametrize(
    "first",
    [
        FIRST_FEATURE_SEED,
        FIRST_FEATURE_SEED + 30,
        FIRST_INGRESS_SEED,
        FIRST_MISLEADING_SEED,
        FIRST_OVERLOAD_SEED,
        FIRST_LEADER_SEED,
        FIRST_HOLDER_SEED,
    ],
)
def test_search_passes(first):
    assert main([f"--first={first}", "--seeds=30", "--twins=0"]) == 0


@pytest.mark.parametrize("number", range(10))
@pytest.mark.parametrize("first", [FIRST_FEATURE_SEED, FIRST_LEADER_SEED, FIRST_HOLDER_SEED])
def test_plan_without_faults_meets_every_limit(first, number):
    assert check(run(replace(draw(first + number), faults=()))) == []


def test_the_blocking_client_runs_every_recipe():
    app = App("c1", is_blocking=True, recipes=tuple(RECIPES))
    record = run(Plan(0, size=1, user="app", namespace="tenant/", apps=(app,)))
    assert check(record) == []
    seen = record.apps[app]
    assert all([seen.calls, seen.cache, seen.locks, seen.jobs_done, *seen.notes.values()])
