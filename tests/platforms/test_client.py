"""The client's files, clock and line editing, and the pytest fixtures."""

import os
import sys
import time
from unittest.mock import Mock

import pytest

from etcd_pinwheel.base import files
from etcd_pinwheel.client import platforms
from etcd_pinwheel.client.operations.partial_file import PartialFile
from etcd_pinwheel.client.process.clock import monotonic
from etcd_pinwheel.client.recipes.cache_file import write_cache_file
from etcd_pinwheel.client.runtime import waiting
from tests.support.plugins.skips import not_applicable
from tests.support.terminal_programs import WINDOWS


def test_the_fixtures_connect_to_a_cluster(etcd_cluster, etcd_client):
    assert len(etcd_client.endpoints) == len(etcd_cluster) == 3
    assert etcd_client.get("missing", timeout=60) is None


def test_a_snapshot_path_has_one_writer(tmp_path):
    path = tmp_path / "backup.db"
    (tmp_path / "backup.db.part").write_text("left by a writer that died")
    with PartialFile(path) as first:
        first.write(b"first\n")
        with pytest.raises(FileExistsError, match="another snapshot"):
            PartialFile(path)
        first.commit()
    with PartialFile(path) as abandoned:
        abandoned.write(b"second")
    assert os.listdir(tmp_path) == ["backup.db"]
    assert path.read_bytes() == b"first\n"


def test_a_cache_file_is_replaced_despite_a_reader(tmp_path, monkeypatch):
    path = tmp_path / "cache.json"
    write_cache_file(path, "old")
    with path.open() as reader:
        monkeypatch.setattr(files, "time", Mock(sleep=lambda _: reader.close()))
        write_cache_file(path, "new\n")
    assert path.read_bytes() == b"new\n"


def test_the_clock_resolves_a_fast_request():
    for _ in range(100):
        before, until = monotonic(), time.perf_counter() + 0.0001
        while time.perf_counter() < until:
            pass
        assert monotonic() > before


def test_a_wait_in_slices_adds_up_to_its_timeout(monkeypatch):
    slices = []
    lock = Mock(acquire=lambda timeout: slices.append(timeout))
    monkeypatch.setattr(waiting, "max_wait_seconds", lambda: 2)
    monkeypatch.setattr(waiting, "monotonic", lambda: sum(slices))
    assert not waiting._acquire(lock, 5)
    assert slices == [2, 2, 1]


@not_applicable(WINDOWS, "Windows has no readline")
@pytest.mark.parametrize(
    ("library", "binding"), [("GNU", "tab: complete"), ("libedit", "bind ^I rl_complete")]
)
def test_tab_completes_with_either_readline(library, binding, monkeypatch):
    readline = Mock(get_line_buffer=lambda: "ki")
    readline.__doc__ = (
        f"Importing this module enables command line editing using {library} readline."
    )
    monkeypatch.setitem(sys.modules, "readline", readline)
    platforms.enable_line_editing(lambda line: [f"{line}ll"])
    readline.parse_and_bind.assert_called_once_with(binding)
    (complete,) = readline.set_completer.call_args.args
    assert [complete("ki", 0), complete("ki", 1)] == ["kill", None]
