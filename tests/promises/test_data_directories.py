"""A member opens what an earlier release has written, and serves everything that was in it.

``datadirs-15d47e6.tar.xz`` has data directories that 15d47e6 wrote and a snapshot of one of them,
``datadirs-15d47e6.json`` what must be read from them.
"""

import json
import shutil
from pathlib import Path
from typing import Any

import pytest

from etcd_pinwheel import Client
from etcd_pinwheel.server_stub.__main__ import main
from tests.support.paths import PROMISES
from tests.support.promises.contents import contents_of
from tests.support.promises.stored import members_on, unpack

CASES: dict[str, Any] = json.loads((PROMISES / "datadirs-15d47e6.json").read_text())


@pytest.fixture(scope="module")
def archive(tmp_path_factory: pytest.TempPathFactory) -> Path:
    return unpack("datadirs-15d47e6.tar.xz", tmp_path_factory.mktemp("datadirs"))


@pytest.mark.parametrize("name", CASES)
def test_a_data_directory_is_served(name: str, archive: Path, tmp_path: Path) -> None:
    stored = shutil.copytree(archive / name, tmp_path / name)
    members, expected = CASES[name]["members"], CASES[name]["expected"]
    revision = expected["revision"]
    for _ in ("as it was", "after a write and a crash"):
        with members_on(stored, members) as endpoints:
            assert contents_of(endpoints, expected) == expected
            with Client(endpoints, timeout=20) as etcd:
                assert etcd.range("x").revision == revision
                if not expected["alarms"]:
                    revision = etcd.put("written/later", "1").revision


def test_a_snapshot_is_restored(archive: Path, tmp_path: Path) -> None:
    """The snapshot is of the member ``small``; the cluster of the new member is a new one."""
    target = [f"--data-dir={tmp_path / 'new'}", "--name=new"]
    assert main(["restore", str(archive / "small.db"), *target]) == 0
    expected = CASES["small"]["expected"]
    with members_on(tmp_path, {"new": None}) as endpoints:
        found = contents_of(endpoints, expected)
    assert {name for name in expected if found[name] != expected[name]} == {"cluster", "members"}


@pytest.mark.parametrize("name", ["three", "standby"])
def test_one_member_of_a_cluster_continues_alone(name: str, archive: Path, tmp_path: Path) -> None:
    shutil.copytree(archive / name / "a", tmp_path / "a")
    expected = CASES[name]["expected"]
    with members_on(tmp_path, {"a": None}, "--force-new-cluster") as endpoints:
        found = contents_of(endpoints, expected)
    itself = [member for member in expected["members"] if member[1] == "a"]
    assert found == {**expected, "members": itself}
