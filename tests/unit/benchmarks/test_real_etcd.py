"""The choice of a real etcd for the tests and benchmarks."""

from pathlib import Path

import pytest

from benchmarks.support import real_etcd
from benchmarks.support.real_etcd import Release, newest, release


@pytest.fixture(autouse=True)
def nothing_built(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> Path:
    monkeypatch.delenv("COMPARE_WITH", raising=False)
    monkeypatch.setattr(real_etcd, "ETCDS", tmp_path)
    monkeypatch.setattr(real_etcd, "on_path", lambda: Release("3.4.23", Path("/usr/bin")))
    return tmp_path


def build(folder: Path, version: str) -> None:
    (folder / version).mkdir()
    (folder / version / "etcdutl").touch()


def test_the_newest_that_was_built_or_the_one_on_the_path(nothing_built: Path) -> None:
    assert newest().version == "3.4.23"
    for minor in ("3.6", "3.7"):
        build(nothing_built, real_etcd.BUILT[minor])
        assert newest().version == real_etcd.BUILT[minor]


@pytest.mark.parametrize(
    ("name", "version"), [("3.5", "3.5.36"), ("3.5.36", "3.5.36"), ("3.4", "3.4.23")]
)
def test_a_variable_chooses_the_release(
    monkeypatch: pytest.MonkeyPatch, nothing_built: Path, name: str, version: str
) -> None:
    for each in real_etcd.BUILT.values():
        build(nothing_built, each)
    monkeypatch.setenv("COMPARE_WITH", name)
    assert newest().version == version


@pytest.mark.parametrize("name", ["3.6", "3.5.10", "latest"])
def test_a_missing_release_is_reported(name: str) -> None:
    with pytest.raises(LookupError, match=f"etcd {name} is not installed"):
        release(name)


def test_the_error_without_any_etcd_names_the_fix(monkeypatch):
    monkeypatch.setattr(real_etcd, "on_path", lambda: None)
    with pytest.raises(FileNotFoundError, match="make etcds"):
        newest()


def test_releases_are_compared_as_numbers() -> None:
    later = Release("3.5.16", Path())
    assert [later.is_since(other) for other in ("3.5", "3.5.9", "3.5.16", "3.10")] == [
        True,
        True,
        True,
        False,
    ]
