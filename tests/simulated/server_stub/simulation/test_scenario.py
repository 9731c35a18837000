"""Whether a plain function is a blocking scenario or only builds an awaitable."""

import sqlite3
import threading
from contextlib import closing
from functools import partial
from unittest.mock import AsyncMock

import pytest

from etcd_pinwheel import Client
from etcd_pinwheel.testing import SimulationError, simulate

pytestmark = pytest.mark.usefixtures("default_transport")
run = partial(simulate, seed=0, size=1)


async def survives(fault):
    await fault
    return "ok"


async def echo(value):
    return value


def direct(cluster):
    return survives(cluster[0].stop())


def through_a_variable(cluster):
    coroutine = survives(
        cluster[0].stop(),
    )
    return coroutine  # noqa: RET504


def through_a_default(cluster, check=survives):
    assert threading.current_thread() is threading.main_thread()
    return check(cluster[0].stop())


def blocks_and_then_returns_a_coroutine(cluster):
    cluster[0].stop()
    coroutine = echo("alive" if cluster[0].is_alive else "ok")
    return coroutine  # noqa: RET504


def passes_on_a_result(cluster, check=echo):
    return check(cluster.wait_for_leader().name and "ok")


def passes_on_a_method(cluster, background=echo):
    result = run_application(background, sleep=cluster.sleep)
    return result  # noqa: RET504


def run_application(_background, sleep):
    return sleep(1) or "ok"


@pytest.mark.parametrize(
    "scenario",
    [
        AsyncMock(return_value="ok"),
        passes_on_a_method,
        direct,
        through_a_variable,
        through_a_default,
        blocks_and_then_returns_a_coroutine,
        passes_on_a_result,
    ],
)
def test_the_kind_of_a_scenario_is_guessed(scenario):
    assert run(scenario) == "ok"


def test_a_function_that_only_seems_to_block_needs_the_argument():
    def scenario(cluster):
        fault = cluster[0].stop()
        coroutine = survives(fault)
        return coroutine  # noqa: RET504

    with pytest.raises(TypeError, match="pass blocking=False"):
        run(scenario)
    assert run(scenario, blocking=False) == "ok"


def test_an_error_from_running_on_another_thread_names_the_argument():
    def scenario(cluster):
        database.execute("select 1")
        return checks[0]("ok")

    checks = [echo]
    with closing(sqlite3.connect(":memory:")) as database:
        with pytest.raises(sqlite3.ProgrammingError, match="pass blocking=False"):
            run(scenario)
        assert run(scenario, blocking=False) == "ok"


def test_a_function_that_only_seems_to_return_an_awaitable_needs_the_argument():
    def scenario(cluster):
        with Client() as etcd:
            value = etcd.get("key") or "ok"
        return echo(value)

    with pytest.raises(SimulationError, match="pass blocking=True"):
        run(scenario)
    assert run(scenario, blocking=True) == "ok"


def fail_with_a_client(cluster):
    with Client() as etcd:
        assert etcd.get("key")


async def fail_as_a_task(cluster):
    raise AssertionError


@pytest.mark.parametrize(
    ("scenario", "blocking"),
    [
        (fail_with_a_client, None),
        (fail_as_a_task, None),
        (lambda cluster: fail_as_a_task(cluster), False),
    ],
)
def test_a_failure_that_no_guess_explains_does_not_name_the_argument(scenario, blocking):
    with pytest.raises(AssertionError) as raised:
        run(scenario, blocking=blocking)
    assert "blocking=" not in raised.value.__notes__[-1]


@pytest.mark.parametrize(
    ("scenario", "blocking", "text"),
    [
        (fail_as_a_task, True, "blocking=True requires a plain function"),
        (lambda cluster: None, False, "must return an awaitable; got None. Pass blocking=True"),
        (direct, "no", "blocking must be True, False or None; got 'no'"),
    ],
)
def test_an_argument_that_contradicts_the_scenario_is_rejected(scenario, blocking, text):
    with pytest.raises(TypeError, match=text):
        run(scenario, blocking=blocking)
