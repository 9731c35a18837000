"""Examples and integration pages of earlier releases still run after the current ones change.

tests/project/docs/test_snippets.py runs the code on the other archived pages.
"""

import os
import subprocess
import sys
from collections.abc import Iterable, Mapping
from pathlib import Path

import pytest

from etcd_pinwheel.server_stub.local import LocalMember
from tests.support.paths import PROMISES, ROOT
from tests.support.promises import programs
from tests.support.promises.programs import (
    INTEGRATION_TESTS,
    RELEASES,
    archived,
    integration_pages,
    releases_with_changed_examples,
    releases_with_changed_pages,
    unpack_examples,
    untested,
    write_files,
)

SAID = {
    "asyncio_pages.py": "100 keys of 250",
    "compare_and_swap.py": "1\n2\n3\n",
    "first_steps.py": "deleted 2",
    "what_went_wrong.py": "certainly not written:",
    "demo": "0 missed, in order",
    "operations/configuration_centre.py": "follows to 500",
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
    "recipes/test_shop.py": f"{RECIPES}::test_the_shop_examples_tests_pass",
    "recipes/web_service.py": f"{RECIPES}::test_a_web_service_registers_itself",
    "scenarios": "tests/promises/test_scenario_files.py",
}
"""The tests of the others, which run them with what they need. Names may be beginnings."""


def changed(groups: Mapping[str, Iterable[str]]) -> list[tuple[str, str]]:
    """Return the group and release of each archived version that no other test runs."""
    return [
        (group, release)
        for group, prefixes in groups.items()
        for release in releases_with_changed_examples(prefixes)
    ]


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
@pytest.mark.parametrize(("name", "release"), changed({name: [name] for name in SAID}))
def test_a_released_example_prints_the_same_output(name: str, release: str, tmp_path: Path) -> None:
    with LocalMember() as member:
        done = subprocess.run(
            [sys.executable, "-W", "error", unpack_examples(release, tmp_path) / name],
            env={**os.environ, "ETCD_PINWHEEL_ENDPOINTS": member.endpoint},
            capture_output=True,
            text=True,
            timeout=100,
            check=False,
        )
    assert (done.stderr, done.returncode) == ("", 0)
    assert SAID[name] in done.stdout


@pytest.mark.process
@pytest.mark.slow
@pytest.mark.timeout(0)  # the nested run builds programs, and its tests have their own timeouts
@pytest.mark.parametrize(
    ("tests", "release"),
    changed(
        {tests: [name for name in TESTED if TESTED[name] == tests] for tests in TESTED.values()}
    ),
)
def test_a_released_example_passes_its_tests(tests: str, release: str, tmp_path: Path) -> None:
    run_pytest(tests, EXAMPLES=str(unpack_examples(release, tmp_path)))


@pytest.mark.process
@pytest.mark.slow
@pytest.mark.timeout(0)  # the nested run builds programs, and its tests have their own timeouts
@pytest.mark.parametrize(
    ("tests", "release"),
    [
        (tests, release)
        for tests, pages in INTEGRATION_TESTS.items()
        for release in releases_with_changed_pages(pages)
    ],
)
def test_a_former_integration_page_passes_its_tests(
    tests: str, release: str, tmp_path: Path
) -> None:
    run_pytest(tests, INTEGRATION_DOCS=str(write_files(integration_pages(release), tmp_path)))


def test_every_archive_is_listed() -> None:
    names = {path.name for path in PROMISES.glob("programs-*.tar.xz")}
    assert names == {f"programs-{release}.tar.xz" for release in RELEASES}


@pytest.mark.parametrize("release", RELEASES)
def test_each_released_example_is_run_when_it_changes(release: str) -> None:
    paths = [path for path in archived(release) if path.startswith("examples/")]
    names = [path.removeprefix("examples/") for path in paths]
    assert len(names) > 30
    assert [name for name in names if not name.startswith((*SAID, *TESTED))] == []


def test_each_integration_page_is_archived() -> None:
    """Pages are matched by file name, so a renamed page would silently lose its old version."""
    expected = {Path(path).name for path in archived("68782b6") if "docs/frameworks/" in path}
    found = {Path(page).name for page in integration_pages("68782b6")}
    assert found == expected | {"web-servers.md"}


def test_a_release_with_merged_pages_is_split_into_sections(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    """The next release archives the merged pages, whose sections must then keep running."""
    paths = {f"docs/{merged}" for merged, _ in programs.MERGED_PAGES.values()}
    files = {path: (ROOT / path).read_text("utf-8") for path in paths}
    monkeypatch.setattr(programs, "archived", lambda _: files)
    sections = integration_pages("next")
    assert list(sections) == programs.INTEGRATION_PAGES
    assert "from flask import" in sections["integrations/flask.md"]
    assert "from django" not in sections["integrations/flask.md"]
    assert all(programs.needs_a_framework(path) for path in paths if "/integrations/" in path)


@pytest.mark.parametrize(
    ("old", "new", "runs"),
    [
        ("# ", "# ", False),
        ("\n\n", "\n\nA new paragraph about `uvicorn --help`.\n\n", False),
        ("from etcd_pinwheel import", "from etcd_pinwheel import put,", True),
        ("--workers", "--processes", True),
    ],
    ids=["unchanged", "prose", "code", "command"],
)
def test_a_former_integration_page_runs_when_its_code_changes(
    old: str, new: str, runs: bool, tmp_path: Path
) -> None:
    page = "integrations/fastapi.md"
    text = integration_pages(RELEASES[0])[page]
    assert old in text
    docs = write_files({page: text.replace(old, new, 1)}, tmp_path)
    assert (RELEASES[0] in releases_with_changed_pages([page], docs)) is runs


@pytest.mark.parametrize(
    ("old", "new", "runs"),
    [
        ('"""', '"""Reworded. ', False),
        ("Client() as etcd:", "Client() as etcd:  # why", False),
        ("< 3", "< 4", True),
    ],
    ids=["docstring", "comment", "code"],
)
def test_a_former_example_runs_when_its_code_changes(
    old: str, new: str, runs: bool, monkeypatch: pytest.MonkeyPatch
) -> None:
    path = "examples/recipes/leader.py"
    text = (ROOT / path).read_text("utf-8")
    assert old in text
    monkeypatch.setattr(programs, "archived", lambda _: {path: text.replace(old, new, 1)})
    assert bool(releases_with_changed_examples(["recipes/leader.py"])) is runs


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
    monkeypatch.setattr(programs, "archived", lambda _: archive)
    assert bool(releases_with_changed_examples([name])) is runs


def test_identical_code_runs_once() -> None:
    versions = {"still current": "A", "changed": "B", "duplicate": "b", "also changed": "C"}
    assert untested(versions, ["a"], str.lower) == {"changed": "B", "also changed": "C"}
