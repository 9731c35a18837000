"""The make targets run every test, and the workflow and the guide list every area."""

import re
import shlex
import subprocess

import yaml

from tests.support.paths import ROOT

AREAS = re.findall(r"^(prove-\w+):", (ROOT / "tests" / "suites.mk").read_text("utf-8"), re.M)
TEST_FILES = set((ROOT / "tests").rglob("test_*.py"))


def pytest_commands(*targets):
    output = subprocess.check_output(["make", "--dry-run", *targets], cwd=ROOT, text=True)
    lines = output.replace("\\\n", "").splitlines()
    return [line for line in lines if "--numprocesses" in line]


def files_run_by(*targets):
    words = {word for command in pytest_commands(*targets) for word in shlex.split(command)}
    paths = {ROOT / word for word in words if word.startswith("tests/")}
    return {file for file in TEST_FILES if paths & {file, *file.parents}}


def test_every_test_file_belongs_to_a_target():
    assert files_run_by("test-all", "prove") == TEST_FILES


def test_prove_runs_what_the_gate_omits_or_shortens():
    reduced = {file for file in TEST_FILES if re.search(rb"mark\.slow|scaled\(", file.read_bytes())}
    assert reduced
    assert reduced <= files_run_by("prove")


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
