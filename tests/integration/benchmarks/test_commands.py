"""The command ``python -m benchmarks``."""

import re
import subprocess
import sys

import pytest

from benchmarks.__main__ import MODULES, SECTIONS, name_of
from tests.support.paths import ROOT

CHILD_PROCESS = re.compile(r"\w*worker(_main)?|slow_disk_server|echo|fresh")
"""The programs that only a benchmark starts."""


def python(*arguments, cwd=ROOT):
    return subprocess.run(
        [sys.executable, *arguments], cwd=cwd, capture_output=True, text=True, timeout=60
    )


def test_the_list_fits_80_columns_and_needs_only_the_standard_library():
    listed = python("-S", "-E", "-m", "benchmarks")
    assert listed.returncode == 0, listed.stderr
    assert re.findall(r"^  (\S+) +\S", listed.stdout, re.M) == list(MODULES)
    assert max(map(len, listed.stdout.splitlines())) <= 80


def test_every_runnable_benchmark_is_listed_under_a_unique_name():
    runnable = {
        ".".join(path.relative_to(ROOT).with_suffix("").parts).removesuffix(".__main__")
        for path in (ROOT / "benchmarks").glob("*/**/*.py")
        if path.stem == "__main__" or '__name__ == "__main__"' in path.read_text("utf-8")
        if not CHILD_PROCESS.fullmatch(path.stem)
    }
    assert runnable - {"benchmarks.client.throughput.wire"} == set(MODULES.values())
    assert len(MODULES) == sum(map(len, SECTIONS.values()))


@pytest.mark.sampled(cases=1)
@pytest.mark.parametrize("name", ["failover", "reads", "request-paths", "watch_resumption"])
def test_a_benchmark_gets_its_options_and_sets_the_exit_status(name):
    ran = python("-m", "benchmarks", name, "--no-such-option")
    assert ran.returncode == 2
    assert f"{name_of(name)}: error: unrecognized arguments: --no-such-option" in ran.stderr


@pytest.mark.parametrize(("name", "hint"), [("failovr", "'failover'?"), ("xyz", "lists them")])
def test_an_unknown_name_is_rejected_with_a_hint(name, hint):
    ran = python("-m", "benchmarks", name)
    assert ran.returncode == 2
    assert repr(name) in ran.stderr
    assert hint in ran.stderr
