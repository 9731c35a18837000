"""Examples and integration pages of the last release still run after the current ones change.

tests/project/docs/test_snippets.py runs the code on the other archived pages.
"""

import os
import subprocess
import sys
from pathlib import Path

import pytest

from etcd_pinwheel.server_stub.local import LocalMember
from tests.support.paths import ROOT
from tests.support.plugins.skips import skip_as_not_applicable
from tests.support.promises import programs
from tests.support.promises.programs import SECTIONS, archived, examples_changed, section_changed

SAID = {
    "asyncio_pages.py": "100 keys of 250",
    "compare_and_swap.py": "1\n2\n3\n",
    "first_steps.py": "deleted 2",
    "what_went_wrong.py": "certainly not written:",
    "demo": "0 missed, in order",
    "operations/dynamic_configuration.py": "updated to 500",
    "operations/registry.py": "put",
    "operations/two_sites.py": "behind by 0 revisions",
    "recipes/changing_settings.py": "hello\ngood morning\n",
    "recipes/cron_job.py": "the report is written here\n",
    "recipes/leader.py": "cleaned 3\n",
    "recipes/transfers.py": "alice has 90\ntransfers: 1\n",
    "recipes/work_queue.py": "made cat.jpg\nmade dog.jpg\n",
}
"""The output of the programs that need only a member."""
LOGGED = {"recipes/changing_settings.py": ["settings_doubtful"]}
"""The events that they log, each of which the changelog announces."""
RECIPES = "tests/integration/client/aio/recipes/test_programs.py"
OPERATIONS = "tests/interop/operations"
TESTED = {
    "client.toml": "tests/project/docs/test_examples.py::test_the_example_of_a_file",
    "containers": "tests/interop/frameworks/test_container_pages.py",
    "languages": f"{OPERATIONS}/test_languages.py",
    "monitoring": f"{OPERATIONS}/test_monitoring.py",
    "operations/bulk.py": f"{OPERATIONS}/test_migration.py",
    "operations/from_": f"{OPERATIONS}/test_migration.py",
    "operations/replace_member.py": f"{OPERATIONS}/test_replace_member.py",
    "operations/switch_cluster.py": f"{OPERATIONS}/test_switch_cluster.py",
    "recipes/gunicorn.conf.py": f"{RECIPES}::test_workers_of_gunicorn_are_one_instance",
    "recipes/scheduler": "tests/integration/client/aio/recipes/test_scheduler_example.py",
    "recipes/test_shop.py": f"{RECIPES}::test_the_shop_examples_tests_pass",
    "recipes/web_service.py": f"{RECIPES}::test_a_web_service_registers_itself",
    "scenarios": "tests/promises/test_scenario_files.py",
}
"""The tests of the others, which run them with what they need. Names may be beginnings."""
FRAMEWORKS = "tests/interop/frameworks"
WEB_TESTS = f"{FRAMEWORKS}/test_web_framework_pages.py"
SECTION_TESTS = {
    f"{FRAMEWORKS}/test_celery_page.py": ["celery"],
    f"{FRAMEWORKS}/test_container_pages.py": ["docker", "kubernetes"],
    f"{FRAMEWORKS}/test_jupyter_page.py": ["jupyter"],
    f"{WEB_TESTS} -k django": ["django"],
    f"{WEB_TESTS} -k fastapi": ["fastapi"],
    f"{WEB_TESTS} -k flask": ["flask", "gunicorn"],
    "tests/interop/drivers/test_tooz_driver.py -k the_page": ["tooz"],
    "tests/interop/drivers/test_torchrun_agents.py": ["torchrun"],
}
"""The pytest arguments that run sections of the manual with their frameworks."""
UNCHANGED = "the code has not changed since the release, so its own test covers it"


@pytest.fixture(scope="module")
def released(tmp_path_factory: pytest.TempPathFactory) -> Path:
    return programs.unpack(tmp_path_factory.mktemp("released"))


def run_pytest(arguments: str, **variables: str) -> None:
    """Run tests in another process with extra environment variables; skip if they all skip."""
    options = ["-q", "-p", "no:cacheprovider"]
    done = subprocess.run(
        [sys.executable, "-m", "pytest", *options, *arguments.split()],
        cwd=ROOT,
        env={**os.environ, **variables},
        capture_output=True,
        text=True,
        check=False,
    )
    assert done.returncode == 0, done.stdout
    if " passed" not in done.stdout:
        pytest.skip(done.stdout)


@pytest.mark.process
@pytest.mark.parametrize(
    "name",
    [pytest.param(name, marks=[pytest.mark.slow] if name == "demo" else []) for name in SAID],
)
def test_a_released_example_prints_the_same_output(name: str, released: Path) -> None:
    if not examples_changed([name]):
        skip_as_not_applicable(UNCHANGED)
    with LocalMember() as member:
        done = subprocess.run(
            [sys.executable, "-W", "error", released / "examples" / name],
            env={**os.environ, "ETCD_PINWHEEL_ENDPOINTS": member.endpoint},
            capture_output=True,
            text=True,
            timeout=100,
            check=False,
        )
    logged = [line.partition(" ")[0] for line in done.stderr.splitlines()]
    assert (logged, done.returncode) == (LOGGED.get(name, []), 0), done.stderr
    assert SAID[name] in done.stdout


@pytest.mark.process
@pytest.mark.slow
@pytest.mark.timeout(0)  # the nested run builds programs, and its tests have their own timeouts
@pytest.mark.parametrize("tests", sorted(set(TESTED.values())))
def test_a_released_example_passes_its_tests(tests: str, released: Path) -> None:
    if not examples_changed(name for name in TESTED if TESTED[name] == tests):
        skip_as_not_applicable(UNCHANGED)
    run_pytest(tests, EXAMPLES=str(released / "examples"))


@pytest.mark.process
@pytest.mark.slow
@pytest.mark.timeout(0)  # the nested run builds programs, and its tests have their own timeouts
@pytest.mark.parametrize("tests", SECTION_TESTS)
def test_a_released_integration_page_passes_its_tests(tests: str, released: Path) -> None:
    if not any(map(section_changed, SECTION_TESTS[tests])):
        skip_as_not_applicable(UNCHANGED)
    run_pytest(tests, INTEGRATION_DOCS=str(released / "docs"))


def test_each_released_example_has_a_test() -> None:
    names = [path.removeprefix("examples/") for path in archived() if path.startswith("examples/")]
    assert len(names) > 30
    assert [name for name in names if not name.startswith((*SAID, *TESTED))] == []


def test_each_integration_has_a_test() -> None:
    assert {name for names in SECTION_TESTS.values() for name in names} == SECTIONS.keys()


@pytest.mark.parametrize(
    ("old", "new", "runs"),
    [
        ("FastAPI", "FastAPI", False),
        ("\n\n", "\n\nA new paragraph about `uvicorn --help`.\n\n", False),
        ("from fastapi import", "from fastapi import Body,", True),
        ("--workers", "--processes", True),
    ],
    ids=["unchanged", "prose", "code", "command"],
)
def test_a_released_integration_page_runs_when_its_code_changes(
    old: str, new: str, runs: bool, monkeypatch: pytest.MonkeyPatch
) -> None:
    path = "docs/integrations/frameworks.md"
    page = (ROOT / path).read_text("utf-8")
    section = programs.read_section(ROOT / "docs", "fastapi")
    assert old in section
    monkeypatch.setattr(programs, "archived", lambda: {path: page})
    monkeypatch.setattr(programs, "read_section", lambda *_: section.replace(old, new, 1))
    assert section_changed("fastapi") is runs


@pytest.mark.parametrize(
    ("old", "new", "runs"),
    [
        ('"""', '"""Reworded. ', False),
        ("Client() as etcd:", "Client() as etcd:  # why", False),
        ("< 3", "< 4", True),
    ],
    ids=["docstring", "comment", "code"],
)
def test_a_released_example_runs_when_its_code_changes(
    old: str, new: str, runs: bool, monkeypatch: pytest.MonkeyPatch
) -> None:
    path = "examples/recipes/leader.py"
    text = (ROOT / path).read_text("utf-8")
    assert old in text
    monkeypatch.setattr(programs, "archived", lambda: {path: text.replace(old, new, 1)})
    assert examples_changed(["recipes/leader.py"]) is runs


@pytest.mark.parametrize(
    ("name", "old", "new", "runs"),
    [
        ("operations/bulk.py", 'help="', 'help="Reworded. ', False),
        ("monitoring/alerts.yml", 'summary: "', 'summary: "Reworded. ', False),
        ("monitoring/alerts.yml", "for: 30s", "for: 40s", True),
    ],
    ids=["help", "label", "rule"],
)
def test_rewording_help_or_labels_does_not_rerun_an_example(
    name: str, old: str, new: str, runs: bool, monkeypatch: pytest.MonkeyPatch
) -> None:
    text = (ROOT / "examples" / name).read_text("utf-8")
    assert old in text
    archive = {f"examples/{name}": text.replace(old, new, 1)}
    monkeypatch.setattr(programs, "archived", lambda: archive)
    assert examples_changed([name]) is runs
