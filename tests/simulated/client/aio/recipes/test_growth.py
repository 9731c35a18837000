"""An operation of any recipe costs etcd about the same with ten times as many participants."""

import inspect

import pytest

from etcd_pinwheel import AsyncClient, AsyncNamespace
from tests.support.effort import scaled
from tests.support.growth import table
from tests.support.growth.measure import FULL_SIZES, GATE_SIZES, METRICS, measure
from tests.support.growth.workloads import WORKLOADS
from tests.support.markdown import rows_under

# 200 clients can take a minute of CPU time. A long timeout deals the tests out to all workers, and
# each of them would repeat the measurement.
pytestmark = pytest.mark.timeout(scaled(120, 600))

FEW, MANY = scaled(GATE_SIZES, FULL_SIZES)
REGENERATE = "run: python -m tests.support.growth --write"


@pytest.fixture(scope="module", params=WORKLOADS)
def workload(request):
    """Each workload. The scope keeps its tests together, so that they share one measurement."""
    return WORKLOADS[request.param]


def calls_a_recipe(function):
    module = inspect.getmodule(function)
    used = (getattr(module, name, None) for name in function.__code__.co_names)
    return any(".recipes." in each.__module__ for each in used if inspect.isfunction(each))


def recipes():
    """Return the methods that a namespace adds, and those of a client that call a recipe."""
    of_client = {
        name
        for name, method in vars(AsyncClient).items()
        if inspect.isfunction(method) and calls_a_recipe(inspect.unwrap(method))
    }
    names = {*vars(AsyncNamespace), *of_client} - {"namespace"}
    return {name for name in names if not name.startswith("_")}


def test_every_recipe_has_a_workload():
    assert {each.recipe for each in WORKLOADS.values()} == recipes()


def test_a_workload_calls_its_recipe(workload):
    body = inspect.getsource(workload.function).partition("async def")[2]
    assert f".{workload.recipe}(" in body


def test_the_cost_does_not_grow(workload):
    """The margin allows for a constant that a few participants do not reach, such as the slots."""
    costs = {name: [workload.comparable(name, n) for n in (FEW, MANY)] for name in METRICS}
    growing = {name: (few, many) for name, (few, many) in costs.items() if many > 2 * few + 1}
    assert not growing, f"per operation, with {FEW} and {MANY} participants"


def test_the_manual_has_a_row_for_each_workload():
    labels = [row[:2] for row in rows_under(table.PAGE, table.HEAD[0])]
    assert labels == [table.label(each) for each in WORKLOADS.values()], REGENERATE


def test_the_manual_states_the_cost(workload):
    """The tolerance covers the order of events, which unrelated changes to the client can shift."""
    rows = {tuple(row[:2]): row[2:] for row in rows_under(table.PAGE, table.HEAD[0])}
    stated = list(map(table.parse, rows[tuple(table.label(workload))]))
    measured = [(pytest.approx(cost, 0.2, 0.2), linear) for cost, linear in table.costs(workload)]
    assert stated == measured, REGENERATE


@pytest.mark.slow
@pytest.mark.parametrize(
    ("name", "metric", "limit"),
    [
        ("queue_backlog", "writes", 6),
        ("queue_idle", "messages", 100),
        ("counter", "writes", 1),  # every revision is a write
        ("semaphore", "events", 10),
        ("double_barrier", "events", 5),
    ],
)
def test_200_participants_stay_within_a_limit(name, metric, limit):
    assert getattr(measure(WORKLOADS[name], 200), metric) <= limit


@pytest.mark.slow
def test_200_workers_reach_half_of_the_ideal_throughput():
    """A job takes 100 ms, and its two writes 10 ms each, so the ideal is about 1,600 per second."""
    assert measure(WORKLOADS["queue_backlog"], 200).per_second >= 800
