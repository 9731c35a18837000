"""The ``etcd_simulation`` marker, which runs a plain or async test in a simulation, once per seed.

    @pytest.mark.etcd_simulation(seeds=20)
    async def test_a_write_survives_the_leader(etcd_cluster, etcd_async_client):
        await etcd_async_client.put("color", "blue")
        (await etcd_cluster.wait_for_leader()).kill()
        assert await etcd_async_client.get("color")

A simulation exists only while the test function runs. The etcd fixtures, and the fixtures that
depend on them, are therefore set up and torn down within the call. All others work as usual.

Every pytest run loads this module, so it imports the simulation only on first use.
"""

import inspect
import os
import shlex
import subprocess
import sys
from argparse import ArgumentTypeError
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import AsyncExitStack, ExitStack
from typing import TYPE_CHECKING, Any, Final, NoReturn

import pytest

if TYPE_CHECKING:  # pytest reads every attribute of a plugin, which would resolve a lazy import
    from .cluster import SimulatedCluster

MARKER: Final = "etcd_simulation"
_OPTIONS: Final = ("seeds", "size", "capacity", "faults", "deadline_seconds", "stuck_seconds")
_SIMULATED_FIXTURES: Final = frozenset(
    {"etcd_cluster", "etcd_member", "etcd_client", "etcd_async_client"}
)
_REAL_TIME_FIXTURES: Final = {
    "etcd_session_cluster": "etcd_cluster",
    "etcd_session_member": "etcd_member",
}
"""The fixtures that cannot be simulated, and their replacements."""
_TEST: Final = pytest.StashKey["SimulatedTest"]()


def pytest_addoption(parser: pytest.Parser) -> None:
    """Add the options that select seeds."""
    group = parser.getgroup("etcd-pinwheel")
    group.addoption(
        "--etcd-seed",
        type=int,
        default=os.environ.get("PINWHEEL_SEED") or None,
        metavar="SEED",
        help=f"Run each {MARKER} test with only this seed. Default: $PINWHEEL_SEED.",
    )
    group.addoption(
        "--etcd-seeds",
        type=_seed_range,
        metavar="[START:]STOP",
        help=f"Also run each {MARKER} test with the seeds in range(START, STOP).",
    )


def _seed_range(text: str) -> tuple[int, int]:
    """Parse ``--etcd-seeds`` into a tuple, because xdist cannot send a range to its workers."""
    start, _, stop = text.rpartition(":")
    start = start or "0"
    if not (start.isdecimal() and stop.isdecimal() and int(start) < int(stop)):
        raise ArgumentTypeError(f"must be a positive count or a range like 100:200; got {text!r}")
    return int(start), int(stop)


def pytest_configure(config: pytest.Config) -> None:
    """Register the marker."""
    config.addinivalue_line(
        "markers",
        f"{MARKER}(*flags, seeds=1, size=3, capacity=None, faults=False, deadline_seconds=3600,"
        " stuck_seconds=10): run a test against a simulated cluster in virtual time, per seed",
    )


# Collection


@pytest.hookimpl(tryfirst=True)
def pytest_generate_tests(metafunc: pytest.Metafunc) -> None:
    """Create one test per seed."""
    definition = metafunc.definition
    if definition.get_closest_marker(MARKER) is None:
        return
    if "etcd_seed" not in metafunc.fixturenames:
        metafunc.fixturenames.append("etcd_seed")
    metafunc.parametrize("etcd_seed", _seeds(definition), indirect=True, ids="seed{}".format)
    if "anyio_backend" in metafunc.fixturenames and not any(
        "anyio_backend" in (mark.args[0] if mark.args else mark.kwargs["argnames"])
        for mark in definition.iter_markers("parametrize")
    ):  # anyio would repeat each seed for every installed backend.
        ids = [pytest.HIDDEN_PARAM]
        definition.add_marker(
            pytest.mark.parametrize("anyio_backend", ["asyncio"], ids=ids, indirect=True)
        )


def _marked(item: pytest.Item) -> tuple[tuple[str, ...], dict[str, Any]]:
    """Merge a test's markers. Flags accumulate, and the closest marker wins for each option."""
    flags: tuple[str, ...] = ()
    options: dict[str, Any] = {}
    for marker in item.iter_markers(MARKER):
        own: Any = marker.kwargs
        if isinstance(own.get("seeds"), Iterator):  # Several tests may share the marker.
            own["seeds"] = list(own["seeds"])
        flags, options = (*marker.args, *flags), {**own, **options}
    for flag in flags:
        if not isinstance(flag, str):
            _reject(item, f"flags must be strings; got {flag!r} (did you mean seeds= or size=?)")
    for name in options:
        if name not in _OPTIONS:
            _reject(item, f"has no option {name!r}; use one of: {', '.join(_OPTIONS)}")
    return flags, options


def _seeds(item: pytest.Item) -> list[int]:
    """Combine the marker's seeds with those of the command line."""
    given = _marked(item)[1].get("seeds", 1)
    iterable = range(given) if type(given) is int else given
    seeds = list(iterable) if isinstance(iterable, Iterable) else []
    if not seeds or any(type(seed) is not int for seed in seeds):
        _reject(item, f"seeds must be a positive count or an iterable of integers; got {given!r}")
    if (only := item.config.getoption("etcd_seed")) is not None:
        return [only]
    if more := item.config.getoption("etcd_seeds"):
        seeds += range(*more)
    return list(dict.fromkeys(seeds))


def _reject(item: pytest.Item, problem: str) -> NoReturn:
    pytest.fail(f"{item.name}: {MARKER} {problem}", pytrace=False)


# Fixtures


@pytest.fixture
def etcd_seed(request: pytest.FixtureRequest) -> int:
    """Return the seed of a simulated test, for example to seed the application's own randomness."""
    if not hasattr(request, "param"):
        _reject(request.node, "marker is required for the etcd_seed fixture")
    return int(request.param)


@pytest.fixture
def _etcd_simulation(request: pytest.FixtureRequest) -> SimulatedTest:
    """Give the etcd fixtures access to the running simulation."""
    test: SimulatedTest = request.node.stash[_TEST]
    if test.cluster is None:
        _reject(
            request.node,
            "has not started its cluster yet; declare etcd fixtures as arguments"
            " instead of calling getfixturevalue()",
        )
    return test


# Running a test


def pytest_runtest_setup(item: pytest.Item) -> None:
    """Validate a simulated test, after pytest evaluates skip marks and before any fixture runs."""
    if isinstance(item, pytest.Function) and item.get_closest_marker(MARKER) is not None:
        _validate(item)
        item.stash[_TEST] = test = SimulatedTest(item)
        # Pytest does not set up a fixture that already has a value.
        item.funcargs.update(dict.fromkeys(test.deferred))


@pytest.hookimpl(hookwrapper=True)
def pytest_pyfunc_call(pyfuncitem: pytest.Function) -> Iterator[None]:
    """Substitute a synchronous function for the test, so that no async plugin runs it."""
    with pytest.MonkeyPatch.context() as patch:
        if _TEST in pyfuncitem.stash:
            patch.setattr(pyfuncitem, "obj", pyfuncitem.stash[_TEST].run)
        yield


class SimulatedTest:
    """One seed of a marked test."""

    def __init__(self, item: pytest.Function) -> None:
        self._item = item
        self._function: Callable[..., Any] = item.obj
        self.deferred = _dependent_fixtures(item)
        """The fixtures to set up inside the simulation."""
        self.cluster: SimulatedCluster | None = None
        """The cluster, while the simulation runs."""
        self.cleanup = AsyncExitStack()
        """Callbacks that run inside the simulation, after an async test."""

    def run(self, /, **arguments: object) -> object:
        """Call the test function in a new simulation."""
        __tracebackhide__ = True
        from .runner import simulate

        item = self._item

        def call(cluster: "SimulatedCluster", cleanup: ExitStack | AsyncExitStack) -> Any:
            __tracebackhide__ = True
            self.cluster = cluster
            try:
                for name in self.deferred:
                    item.funcargs[name] = item._request.getfixturevalue(name)
            finally:
                cleanup.callback(self._tear_down)
            return self._function(**{name: item.funcargs[name] for name in arguments})

        async def async_test(cluster: "SimulatedCluster") -> object:
            __tracebackhide__ = True
            async with self.cleanup:
                return await call(cluster, self.cleanup)

        def plain_test(cluster: "SimulatedCluster") -> object:
            __tracebackhide__ = True
            with ExitStack() as cleanup:
                return call(cluster, cleanup)

        scenario = async_test if inspect.iscoroutinefunction(self._function) else plain_test
        flags, options = _marked(item)
        options.pop("seeds", None)
        options["blocking"] = scenario is plain_test
        if "etcd_member" in item.fixturenames:
            options["size"] = 1
        seed: Any = item.callspec.params["etcd_seed"]
        replay = _replay_command(item, seed)
        try:
            return simulate(scenario, seed=seed, flags=flags, replay=replay, **options)
        finally:
            self.cluster = None  # Pytest keeps every item until the session ends.

    def _tear_down(self) -> None:
        """Finish the fixtures that need the simulation, including dynamically requested ones."""
        request: Any = self._item._request
        with ExitStack() as stack:
            for name, definition in request._fixture_defs.items():
                if name in self.deferred or name in _SIMULATED_FIXTURES:
                    for each in dict.fromkeys([definition, *_definitions(self._item, name)]):
                        stack.callback(each.finish, request)


def _validate(item: pytest.Function) -> None:
    """Fail a test that cannot run in a simulation."""
    from ...base.internals import require

    # pytest has no public way to list a test's fixture definitions, or to tear one down early.
    require("pytest", item, "_fixtureinfo", "_request")
    require("pytest", item._fixtureinfo, "name2fixturedefs")
    require("pytest", item._request, "_fixture_defs")
    require("pytest", pytest.FixtureDef, "finish")
    if inspect.iscoroutinefunction(item.obj):
        if "etcd_client" in item.fixturenames:
            _reject(item, "cannot use etcd_client in an `async def` test; use etcd_async_client")
    elif "etcd_async_client" in item.fixturenames:
        _reject(item, "cannot use etcd_async_client in a plain test; use etcd_client")
    elif _relies_on_django_rollback(item):
        _reject(item, "runs a plain test on another thread; use django_db(transaction=True)")
    if not hasattr(item, "callspec") or "etcd_seed" not in item.callspec.params:
        _reject(item, "must mark a function, class or module, not a pytest.param() or a TestCase")
    if any(marker.name == "etcd_options" for marker in item.own_markers):
        _reject(item, f"cannot be combined with etcd_options; pass flags and size to {MARKER}")
    if {"etcd_member", "etcd_cluster"} <= set(item.fixturenames):
        _reject(item, "runs one cluster; use either etcd_cluster or etcd_member")
    for name in item.fixturenames:
        if replacement := _REAL_TIME_FIXTURES.get(name):
            _reject(item, f"cannot use {name}, which runs in real time; use {replacement}")
        for each in _definitions(item, name):
            if inspect.iscoroutinefunction(each.func) or inspect.isasyncgenfunction(each.func):
                _reject(
                    item,
                    f"cannot use the async fixture {name!r}, which would run on another event loop;"
                    " make it synchronous, or await its code in the test",
                )


def _relies_on_django_rollback(item: pytest.Function) -> bool:
    """Detect pytest-django's default mode, which undoes only the writes of the main thread."""
    marker, fixtures = item.get_closest_marker("django_db"), set(item.fixturenames)
    if marker is not None and (any(marker.args[:1]) or marker.kwargs.get("transaction")):
        return False
    modules = (each.func.__module__ for each in _definitions(item, "db"))
    uses_database = marker is not None or any(name.startswith("pytest_django") for name in modules)
    return uses_database and fixtures.isdisjoint(("transactional_db", "live_server"))


def _definitions(item: pytest.Function, name: str) -> Iterator[pytest.FixtureDef[Any]]:
    """Yield a fixture's definition, and the overridden definitions that it requests."""
    for definition in reversed(item._fixtureinfo.name2fixturedefs.get(name, ())):
        yield definition
        if name not in definition.argnames:
            return


def _dependent_fixtures(item: pytest.Function) -> list[str]:
    """List the test's fixtures that need the simulation, directly or through other fixtures."""
    found = set(_SIMULATED_FIXTURES)
    while more := {
        name
        for name in set(item.fixturenames) - found
        if any(found.intersection(each.argnames) for each in _definitions(item, name))
    }:
        found |= more
    return [name for name in item.fixturenames if name in found]


def _replay_command(item: pytest.Function, seed: int) -> str:
    """Build the shell command that reruns one seed from the directory in which pytest started."""
    invocation = item.config.invocation_params
    # The node ID will not do: it is relative to the root directory, and xdist may add a suffix.
    is_below = item.path.is_relative_to(invocation.dir)
    path = item.path.relative_to(invocation.dir) if is_below else item.path
    classes = [node.name for node in item.listchain() if isinstance(node, pytest.Class)]
    test = "::".join([str(path), *classes, item.name])
    # The other options stay, because they may load plugins or determine the test's parameters.
    options = _without_selection(invocation.args, item.config.getoption("file_or_dir") or ())
    words = [sys.executable, "-m", "pytest", test, *options, f"--etcd-seed={seed}"]
    return subprocess.list2cmdline(words) if os.name == "nt" else shlex.join(words)


def _without_selection(arguments: Sequence[str], paths: Sequence[str]) -> list[str]:
    """Remove the test paths and the seed options from pytest's arguments."""
    words: list[str] = []
    remaining = map(str, arguments)
    for word in remaining:
        if word in ("--etcd-seed", "--etcd-seeds"):
            next(remaining, None)
        elif word != "--" and not word.startswith(("--etcd-seed=", "--etcd-seeds=")):
            words.append(word)
    for path in paths:
        # A path may also be the value of an option, as in `pytest app --cov app`.
        matches = [index for index, word in enumerate(words) if word == path]
        certain = [
            index for index in matches if index == 0 or not words[index - 1].startswith("--")
        ]
        if matches:
            del words[(certain or matches)[-1]]
    return words
