"""The pytest plugins that decide which tests run and which skips are failures."""

import re
from itertools import product

import pytest

from tests.support.paths import ROOT
from tests.support.plugins import scheduling

MATRIX = """
import pytest

@pytest.mark.process
@pytest.mark.parametrize("fault", ["kill", "pause"])
@pytest.mark.parametrize("transport", ["http2", "grpcio"])
@pytest.mark.parametrize("api", ["sync", "async", "uvloop"])
@pytest.mark.parametrize("server_kind", ["etcd", "bundled"])
def {name}(server_kind, api, transport, fault):
    pass
"""
SKIPS = """
import pytest
from tests.support.plugins.skips import not_applicable, skip_as_not_applicable

@pytest.fixture
def browser():
    pytest.skip("needs a browser")

def test_fixture(browser): pass

@pytest.mark.skipif(True, reason="needs Go")
def test_marker(): pass

def test_import(): pytest.importorskip("no_such_package")

@not_applicable(True, "Linux only")
def test_other_platform(): pass

def test_other_release(): skip_as_not_applicable("etcd 3.7 only")
"""


@pytest.fixture
def run(pytester):
    """Return a function that runs pytest with only one of the plugins."""

    def run(plugin, *arguments):
        options = ("--disable-plugin-autoload", "-W", "ignore")
        return pytester.runpytest(*options, "-p", f"tests.support.plugins.{plugin}", *arguments)

    return run


@pytest.fixture
def cases(pytester, run):
    """Return a function that lists the selected cases of a test with a given name."""

    def cases(*arguments, name="test_put"):
        file = pytester.makepyfile(**{name: MATRIX.format(name=name)})
        output = run("matrix", "--collect-only", "-q", file, *arguments).stdout.str()
        return re.findall(r"::\w+\[(.*)\]", output)

    return cases


def test_every_value_runs_in_as_few_cases_as_the_largest_parameter_has_values(cases):
    assert cases() == [
        "etcd-sync-http2-kill",
        "etcd-uvloop-http2-kill",
        "bundled-async-grpcio-pause",
    ]


def test_a_sampled_test_is_slow_except_for_cases_that_use_each_value(pytester, run):
    file = pytester.makepyfile(MATRIX.format(name="test_put").replace("process", "sampled"))
    run("matrix", file, "-m", "not slow").assert_outcomes(passed=3, deselected=21)
    run("matrix", file).assert_outcomes(passed=24)


def test_renaming_a_test_keeps_its_cases(cases):
    assert cases(name="test_a") == cases(name="test_b") == cases(name="test_anything_else")


def test_a_variant_runs_with_each_of_the_tests_own_values(cases):
    expected = ["bundled-sync-grpcio-kill", "bundled-sync-grpcio-pause"]
    assert cases("--variant=bundled,sync,grpcio") == expected


def test_a_test_that_runs_per_release_leaves_uvloop_to_those_runs(pytester, run):
    source = MATRIX.format(name="test_put") + "pytestmark = pytest.mark.per_release"
    default = run("matrix", "--collect-only", "-q", pytester.makepyfile(source)).stdout.str()
    assert re.findall(r"\[\w+-(\w+)-", default) == ["sync", "async"]
    assert "--variant=etcd,uvloop," in (ROOT / "tests" / "suites.mk").read_text()


def test_one_variant_runs_each_of_the_tests_own_values_once(cases):
    chosen = cases("--one-variant")
    assert sorted(case.rpartition("-")[2] for case in chosen) == ["kill", "pause"]
    assert cases("--one-variant") == chosen


def test_one_variant_spreads_tests_over_servers_apis_and_transports(pytester, run):
    file = pytester.makepyfile("".join(MATRIX.format(name=f"test_{n}") for n in range(30)))
    output = run("matrix", "--collect-only", "-q", "--one-variant", file).stdout.str()
    expected = product(["etcd", "bundled"], ["sync", "async"], ["http2", "grpcio"])
    assert set(re.findall(r"\[(\w+)-(\w+)-(\w+)-", output)) == set(expected)


def test_the_subset_is_chosen_after_filtering(cases):
    assert len(cases("-k", "bundled and uvloop and http2")) == 2


def test_all_combinations(cases):
    assert len(cases("--all-combinations")) == 24


def test_a_long_table_is_spread_over_both_servers(pytester, run):
    source = MATRIX.format(name="test_put").replace('["kill", "pause"]', "range(10)")
    output = run("matrix", "--collect-only", "-q", pytester.makepyfile(source)).stdout.str()
    assert (output.count("[etcd-"), output.count("[bundled-")) == (5, 5)


@pytest.mark.parametrize(
    ("timeouts", "expected"),
    [
        ([1, 2, 3, 4, 300, 900], [900, 1, 2, 300, 3, 4]),
        ([1, 300, 400, 500], [500, 300, 400, 1]),
        ([900], [900]),
    ],
)
def test_each_worker_starts_with_a_long_test(monkeypatch, timeouts, expected):
    monkeypatch.setattr(scheduling, "timeout_of", int)
    assert scheduling.spread(timeouts, workers=2) == expected


def test_a_missing_tool_is_a_skip_by_default(pytester, run, monkeypatch):
    monkeypatch.delenv("REQUIRE_TOOLS", raising=False)
    run("skips", pytester.makepyfile(SKIPS)).assert_outcomes(skipped=5)


def test_a_missing_tool_is_a_failure_when_tools_are_required(pytester, run, monkeypatch):
    monkeypatch.setenv("REQUIRE_TOOLS", "1")
    run("skips", pytester.makepyfile(SKIPS)).assert_outcomes(errors=2, failed=1, skipped=2)


def test_an_expected_failure_stays_one_when_tools_are_required(pytester, run, monkeypatch):
    monkeypatch.setenv("REQUIRE_TOOLS", "1")
    module = pytester.makepyfile("import pytest\n@pytest.mark.xfail\ndef test_bug(): assert False")
    run("skips", module).assert_outcomes(xfailed=1)


def test_a_skipped_module_is_a_failure_when_tools_are_required(pytester, run, monkeypatch):
    monkeypatch.setenv("REQUIRE_TOOLS", "1")
    module = pytester.makepyfile("import pytest; pytest.importorskip('no_such_package')")
    run("skips", module).assert_outcomes(errors=1)
