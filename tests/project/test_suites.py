"""The make targets run every test, and the workflow and the guide list every area."""

import re
import shlex
import subprocess
import sys

import yaml

from tests.support.paths import ROOT

AREAS = re.findall(r"^(prove-\w+):", (ROOT / "tests" / "suites.mk").read_text("utf-8"), re.M)
TEST_FILES = set((ROOT / "tests").rglob("test_*.py"))


def pytest_commands(*targets):
    output = subprocess.check_output(["make", "--dry-run", *targets], cwd=ROOT, text=True)
    lines = output.replace("\\\n", "").splitlines()
    return [line for line in lines if "--numprocesses" in line]


def files_of(command):
    paths = {ROOT / word for word in shlex.split(command) if word.startswith("tests/")}
    return {file for file in TEST_FILES if paths & {file, *file.parents}}


def files_run_by(*targets):
    return set().union(*map(files_of, pytest_commands(*targets)))


def option_of(command, name):
    words = shlex.split(command.partition(" -m pytest ")[2])
    return words[words.index(name) + 1] if name in words else ""


def test_every_test_file_belongs_to_a_target():
    assert files_run_by("test-all", "prove") == TEST_FILES


def test_prove_runs_every_file_that_the_gate_shortens():
    shortened = {file for file in TEST_FILES if re.search(rb"scaled\(", file.read_bytes())}
    assert shortened
    assert shortened <= files_run_by("prove")


def test_prove_runs_every_test_that_the_gate_omits():
    paths = {
        word
        for command in pytest_commands("test-all")
        if "not slow" in option_of(command, "-m")
        for word in shlex.split(command)
        if word.startswith("tests/")
    }
    collect = [sys.executable, "-m", "pytest", "--collect-only", "--quiet", "-m", "slow", *paths]
    output = subprocess.check_output(collect, cwd=ROOT, text=True)
    omitted = {line for line in output.splitlines() if "::" in line}
    assert omitted
    for command in pytest_commands("prove"):
        if option_of(command, "-m") in ("", "timing", "not timing"):  # the last two come in pairs
            files, keyword = files_of(command), option_of(command, "-k")
            omitted -= {
                test for test in omitted if ROOT / test.split("::")[0] in files and keyword in test
            }
    assert not omitted


def test_timing_tests_get_at_most_two_workers():
    commands = pytest_commands("test-all", "prove", "combinations")
    with_timing = [command for command in commands if '-m "not timing' not in command]
    assert set(re.findall(r"--numprocesses (\w+)", "\n".join(with_timing))) == {"2"}


def test_prove_runs_every_area():
    assert pytest_commands("prove") == pytest_commands(*AREAS)


def test_the_scheduled_workflow_runs_every_area():
    workflow = yaml.safe_load((ROOT / ".github" / "workflows" / "prove.yml").read_bytes())
    assert workflow["jobs"]["prove"]["strategy"]["matrix"]["target"] == ["test-all", *AREAS]


def test_the_guide_says_when_to_run_every_area():
    guide = (ROOT / "CONTRIBUTING.md").read_text("utf-8")
    assert set(re.findall(r"`(prove-\w+)`", guide)) == set(AREAS)
