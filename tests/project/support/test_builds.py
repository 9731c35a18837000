"""Prebuilt fixtures are built once, before any test starts, and only if a test needs them."""

import pytest

from tests.support.paths import ROOT

TESTS = """
import pytest
from tests.support.plugins.builds import prebuilt

def record(event):
    with open("events", "a") as events:
        print(event, file=events)

@prebuilt
def program(directory):
    record("build")
    (directory / "program").write_text("compiled")
    return directory / "program"

@prebuilt
def deselected(directory): record("unneeded build")

@prebuilt
def broken(directory): raise RuntimeError("syntax error")

@prebuilt
def unavailable(directory): pytest.skip("needs Go")

def test_first(): record("test")

@pytest.mark.parametrize("repeat", range(8))
def test_program(program, repeat): assert program.read_text() == "compiled"

def test_deselected(deselected): pass

def test_broken(broken): pass

def test_unavailable(unavailable): pass
"""


@pytest.mark.slow
@pytest.mark.parametrize("workers", [0, 2])
def test_needed_fixtures_are_built_once_before_the_first_test(workers, pytester, monkeypatch):
    monkeypatch.setenv("PYTHONPATH", str(ROOT))
    plugins = ("--disable-plugin-autoload", "-p", "xdist", "-p", "tests.support.plugins.builds")
    file = pytester.makepyfile(TESTS)
    result = pytester.runpytest_subprocess(*plugins, f"-n{workers}", "-k", "not deselected", file)
    result.assert_outcomes(passed=9, errors=1, skipped=1)
    result.stdout.fnmatch_lines(["cannot build broken:", "RuntimeError: syntax error"])
    assert (pytester.path / "events").read_text() == "build\ntest\n"
