"""Atomic writes."""

import errno
import os
import stat
from concurrent.futures import ThreadPoolExecutor

import pytest

from etcd_pinwheel.base import environment
from etcd_pinwheel.base.files import write_atomically


@pytest.fixture
def path(tmp_path):
    (tmp_path / "a.snap").write_bytes(b"old")
    return tmp_path / "a.snap"


def test_permissions(path):
    umask = os.umask(0o022)
    try:
        write_atomically(path, b"new\n")
    finally:
        os.umask(umask)
    assert (path.read_bytes(), stat.S_IMODE(path.stat().st_mode)) == (b"new\n", 0o600)


def test_the_environment_syncs_the_data_before_the_rename(path, monkeypatch):
    seen = []

    def fsync(descriptor):
        (temporary,) = path.parent.glob("*.snap.tmp")
        seen.append((temporary.read_bytes(), path.read_bytes()))

    monkeypatch.setattr(environment.REAL, "fsync", fsync)
    write_atomically(path, b"new")
    assert seen == [(b"new", b"old")]


@pytest.mark.parametrize("step", ["fsync", "replace"])
@pytest.mark.parametrize("error", [OSError(errno.ENOSPC, "full"), KeyboardInterrupt()])
def test_a_failure_leaves_only_the_old_file(path, monkeypatch, step, error):
    def fail(*_):
        raise error

    monkeypatch.setattr(os, step, fail)
    with pytest.raises(type(error)):
        write_atomically(path, b"new")
    assert {each: each.read_bytes() for each in path.parent.iterdir()} == {path: b"old"}


def test_concurrent_writers_do_not_mix_their_data(path):
    contents = [bytes([number]) * 100_000 for number in range(8)]
    with ThreadPoolExecutor(4) as pool:
        list(pool.map(write_atomically, [path] * 8, contents))
    assert path.read_bytes() in contents
    assert list(path.parent.iterdir()) == [path]
