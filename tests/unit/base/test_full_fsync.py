"""Durable writes flush the drive's cache on macOS, which is imitated here."""

import errno
import fcntl
import os
from types import SimpleNamespace

import pytest

from etcd_pinwheel.base import environment
from etcd_pinwheel.client.operations.partial_file import PartialFile

F_FULLFSYNC = 51


@pytest.fixture
def syncs(monkeypatch):
    """Make the real environment that of macOS, and return its sync calls."""
    calls = []
    monkeypatch.setattr(fcntl, "F_FULLFSYNC", F_FULLFSYNC, raising=False)
    monkeypatch.setattr(fcntl, "fcntl", lambda _, command: calls.append(command))
    monkeypatch.setattr(os, "fsync", lambda _: calls.append("fsync"))
    monkeypatch.delattr(os, "fdatasync", raising=False)
    monkeypatch.setattr(environment, "fcntl", fcntl, raising=False)
    monkeypatch.setattr(environment, "sys", SimpleNamespace(platform="darwin"))
    return calls


def fail_with(number, monkeypatch):
    def fail(*_):
        raise OSError(number, os.strerror(number))

    monkeypatch.setattr(fcntl, "fcntl", fail)


@pytest.mark.parametrize("data_only", [False, True])
def test_an_fsync_flushes_the_drive(syncs, data_only):
    environment.current().fsync(0, data_only=data_only)
    assert syncs == [F_FULLFSYNC]


def test_a_saved_snapshot_and_its_directory_are_flushed(syncs, tmp_path):
    with PartialFile(tmp_path / "backup.db") as file:
        file.commit()
    assert syncs == [F_FULLFSYNC] * 2


def test_a_file_system_that_cannot_flush_gets_a_plain_fsync(syncs, monkeypatch):
    fail_with(errno.ENOTSUP, monkeypatch)
    environment.current().fsync(0)
    assert syncs == ["fsync"]


def test_a_failed_flush_is_not_hidden(syncs, monkeypatch):
    fail_with(errno.EIO, monkeypatch)
    with pytest.raises(OSError, match=os.strerror(errno.EIO)):
        environment.current().fsync(0)
    assert not syncs
