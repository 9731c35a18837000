"""The cache file of a service's instances, and its reconciliation with etcd."""

import json
import os
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest

from etcd_pinwheel import (
    Instance,
    InvalidArgument,
    KeyValue,
    OwnLayout,
)
from etcd_pinwheel.client.recipes.discovery.cache_file import InstanceCacheFile, UnusableCacheFile
from etcd_pinwheel.client.recipes.discovery.live_instances import LiveInstances
from tests.support.client.service_cache import PREFIX, A, B, C, copied, saved, shown

GRACE = 30.0


# The file


def test_cache_file_keeps_all_instance_fields(tmp_path: Path) -> None:
    path, odd = tmp_path / "new" / "web.json", Instance("\udc80", "[::1]:80", {"é": [1]}, 0.5)
    assert saved(path, odd, A) == ""
    assert InstanceCacheFile(path, PREFIX).read() == [A, odd]
    assert [each.name for each in path.parent.iterdir()] == ["web.json"]


def test_unchanged_cache_file_is_not_rewritten(tmp_path: Path) -> None:
    path = tmp_path / "web.json"
    saved(path, A, B)
    with path.open():  # Prevents reuse of the inode number.
        first = path.stat().st_ino
        saved(path, B, replace(A, stale=True))
        assert path.stat().st_ino == first
        saved(path, A)
        assert path.stat().st_ino != first


@pytest.mark.parametrize("encoding", ["utf-8-sig", "utf-16"])
def test_cache_file_may_be_saved_by_an_editor(tmp_path: Path, encoding: str) -> None:
    path = tmp_path / "web.json"
    saved(path, A)
    path.write_text(path.read_text(), encoding)
    assert copied(path) == ["a"]


def test_symlinks_and_pipes_are_not_replaced(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("HOME", str(tmp_path))
    (tmp_path / "link").symlink_to("web.json")
    saved(Path("~/link"), A)
    assert copied(tmp_path / "web.json") == ["a"]
    os.mkfifo(pipe := tmp_path / "pipe")
    with pytest.raises(OSError, match="not a regular file"):
        saved(pipe, A)
    assert pipe.is_fifo()


def of_web(**fields: Any) -> str:
    whole = {"id": "a", "address": "a:80", "metadata": {}, "weight": 1}
    return json.dumps({"service": PREFIX, "instances": [whole | fields]})


@pytest.mark.parametrize(
    ("text", "problem"),
    [
        ("", "JSONDecodeError"),
        ("7", "TypeError"),
        ('{"layers": ["billing/prod"]}', "not a service cache file"),
        ('{"service": "test/services/web/"}', "to test/services/web/, not services/web/"),
        (of_web(address="a"), "host:port"),
        (of_web(weight="1"), "TypeError"),
        (of_web(metadata=None), "TypeError"),
    ],
)
def test_bad_cache_file_is_reported_and_replaced(tmp_path: Path, text: str, problem: str) -> None:
    path = tmp_path / "web.json"
    path.write_text(text)
    with pytest.raises(UnusableCacheFile, match=f"web.json cannot be used: .*{problem}"):
        copied(path)
    assert problem in saved(path, B)
    assert copied(path) == ["b"]


def test_concurrent_writers_never_leave_a_partial_file(tmp_path: Path) -> None:
    path = tmp_path / "web.json"
    with ThreadPoolExecutor(3) as pool:  # Each save reads the file first, and reports corruption.
        assert set(pool.map(lambda each: saved(path, each), [A, B, C] * 5)) == {""}
    assert [each.name for each in tmp_path.iterdir()] == ["web.json"]


@pytest.mark.parametrize("path", ["", True, b"web.json"])
def test_cache_file_requires_a_path(path: Any) -> None:
    with pytest.raises(InvalidArgument, match="cache file must be a file path"):
        InstanceCacheFile(path, PREFIX)


# When etcd is back


def back(*registered: Instance, share: float = 0.5) -> tuple[LiveInstances, dict[str, str]]:
    """Start from cached instances a and b, load etcd at time 1000, and return view and changes."""
    view = LiveInstances("web", OwnLayout(), share, GRACE)
    view.start_from([A, B])
    assert shown(view.values) == "(a) (b)"
    keys = [pair for each in registered for pair in OwnLayout().write("web", each, 1).items()]
    kvs = [KeyValue(key.encode(), value.encode(), 2, 2, 1, 1) for key, value in keys]
    return view, {change.key: change.kind for change in view.replace(kvs, 2, 1000.0)}


@pytest.mark.parametrize("share", [0, 0.5, 1])
def test_instances_in_etcd_replace_all_cached_ones(share: float) -> None:
    view, changes = back(C, share=share)
    assert (shown(view.values), changes) == ("c", {"a": "deleted", "b": "deleted", "c": "created"})
    view, changes = back(A, share=share)
    assert (shown(view.values), changes) == ("a", {"a": "changed", "b": "deleted"})


def test_empty_store_keeps_cached_instances_for_the_grace_period() -> None:
    view, changes = back()
    assert (shown(view.values), changes, view.wake_at) == ("(a) (b)", {}, 1000 + GRACE)
    view.on_timer(view.wake_at, synced=True)
    assert view.values == {}
    assert back(share=1)[0].values == {}
