"""Choose the parameter combinations of tests that start processes.

Many of these tests are parametrized over servers, client APIs, transports and balancers. The full
product takes hours, so by default a test runs a subset in which every value occurs at least once.
The subset depends only on the test's parameters, never on its name or location.

With ``--one-variant``, a test runs on a single combination. A hash of its name picks the
combination, so the choice is the same in every run and the suite as a whole uses all of them.

Any test can have the ``sampled`` marker. The gate then runs just enough cases to use each value of
each of its parameters, or a fixed choice of ``cases=N``. The other cases count as ``slow``.
"""

from collections import Counter, defaultdict
from hashlib import sha256

import pytest

AXES = {
    "_asyncio_loop_factory",
    "clusters",
    "api",
    "server_kind",
    "member_kind",
    "new_loop",
    "policy",
    "tracing",
    "transport",
}
"""The parameters that many tests share. The first is pytest-asyncio's name for the event loop."""


def pytest_addoption(parser):
    group = parser.getgroup("etcd-pinwheel")
    group.addoption(
        "--all-combinations",
        action="store_true",
        help="run process tests with every server, client API, transport and balancer",
    )
    group.addoption(
        "--one-variant",
        action="store_true",
        help="run each process test in one fixed combination, which differs between tests",
    )
    group.addoption(
        "--variant",
        type=lambda text: text.split(","),
        default=[],
        metavar="VALUES",
        help="run process tests in only one combination, such as etcd,async,grpcio",
    )


@pytest.hookimpl(wrapper=True)
def pytest_collection_modifyitems(config, items):
    for cases in cases_by_test(items, "sampled"):
        quick = [case for case in cases if not case.get_closest_marker("slow")]
        if count := cases[0].get_closest_marker("sampled").kwargs.get("cases"):
            sample = set(sorted(quick, key=fixed_rank)[:count])
        else:
            sample = cover(quick, columns_of(cases[0]))
        for case in set(quick) - sample:
            case.add_marker(pytest.mark.slow)
    yield  # -m and -k select here
    names_cases = any("[" in argument for argument in config.args)
    if names_cases or config.getoption("all_combinations"):
        return
    tests = cases_by_test(items, "process")
    unused = {case for cases in tests for case in set(cases) - choose(cases, config)}
    config.hook.pytest_deselected(items=[item for item in items if item in unused])
    items[:] = [item for item in items if item not in unused]


def cases_by_test(items, marker):
    """Return the cases of each parametrized test that has a marker."""
    tests = defaultdict(list)
    for item in items:
        if hasattr(item, "callspec") and item.get_closest_marker(marker):
            tests[item.parent, item.originalname].append(item)
    return tests.values()


def choose(cases, config):
    """Return the cases of one test that run."""
    columns = columns_of(cases[0])
    own_columns = {names for names in columns if not AXES.issuperset(names)}
    if variant := config.getoption("variant"):
        return cover(sorted(cases, key=lambda case: -matches(case, variant)), own_columns)
    if config.getoption("one_variant"):
        return cover(sorted(cases, key=fixed_rank), own_columns)
    if ("api",) in columns and any(case.get_closest_marker("per_release") for case in cases):
        # `make prove-releases` runs this test on uvloop, which would take a third case here
        cases = [case for case in cases if case.callspec.params["api"] != "uvloop"] or cases
    return cover(cases, columns)


def fixed_rank(case):
    """Order cases pseudorandomly. uvloop comes last, so that both APIs get an equal share."""
    return "uvloop" in case.callspec.id, sha256(case.name.encode()).digest()


def matches(case, variant):
    """Count the values of ``variant`` that a case has."""
    return sum(value in variant for name, value in case.callspec.params.items() if name in AXES)


def columns_of(case):
    """Return the parameter names, grouping those that one ``parametrize`` table defines."""
    columns = {name: (name,) for name in case.callspec.params}
    for mark in case.iter_markers("parametrize"):
        given = mark.args[0]
        names = tuple(map(str.strip, given.split(",") if isinstance(given, str) else given))
        columns |= dict.fromkeys(names, names)
    return set(columns.values())


def cover(cases, columns):
    """Return the first case, and as few others as it takes to use every value of each column."""
    seen = defaultdict(list)

    def number(names, case):
        row = [case.callspec.params[name] for name in names]  # not always hashable
        if row not in seen[names]:
            seen[names].append(row)
        return names, seen[names].index(row)

    values = {case: {number(names, case) for names in columns} for case in cases}
    chosen, uses = set(), Counter()
    missing = set().union(*values.values())

    def merit(case):
        """Prefer new values, and then rare ones, which spreads a long table over both servers."""
        return len(values[case] & missing), -sum(uses[value] for value in values[case])

    while missing or not chosen:
        best = max(cases, key=merit)
        chosen.add(best)
        uses.update(values[best])
        missing -= values[best]
    return chosen
