"""Snapshots and data directories of the bundled server."""

import os
import sys

import pytest

from etcd_pinwheel import Client
from etcd_pinwheel.base.extras import install
from etcd_pinwheel.client.operations.snapshot_freshness import FreshnessCheck
from etcd_pinwheel.client.runtime.flow import AttemptFailed
from etcd_pinwheel.protos.errors import NO_LEADER
from etcd_pinwheel.server_stub.local import LocalMember
from tests.support.plugins.skips import not_applicable


def test_save_restore_and_defragment(pinwheel, tmp_path):
    saved, data = tmp_path / "saved", tmp_path / "new" / "data"
    pinwheel("put", "color", "blue")
    output = pinwheel("snapshot", "save", saved).out
    assert output == f"Snapshot saved at {saved}\nServer version 3.7.0\n"
    assert pinwheel("snapshot", "status", saved, "-w", "json").json["revision"] == 2
    data.parent.mkdir()
    assert pinwheel("snapshot", "restore", saved, "--data-dir", data).code == 0
    again = pinwheel("snapshot", "restore", saved, "--data-dir", data)
    assert (again.code, "already holds a member" in again.err) == (1, True)
    assert pinwheel("defrag", "--data-dir", data).out.startswith(f"Finished defragmenting {data}")
    with (
        LocalMember(data_dir=data.parent, name="default") as member,
        Client(member.endpoint) as etcd,
    ):
        assert etcd.get("color").value == b"blue"
        busy = pinwheel("defrag", "--data-dir", data)
        assert (busy.code, "in use by another process" in busy.err) == (1, True)


def test_save_without_a_quorum_needs_the_flag(pinwheel, tmp_path, monkeypatch):
    def no_leader(*_):
        raise AttemptFailed(NO_LEADER.code, NO_LEADER.text)

    monkeypatch.setattr(FreshnessCheck, "prepare", no_leader)
    saved = tmp_path / "saved"
    result = pinwheel("snapshot", "save", saved, "--command-timeout=300ms")
    assert (result.code, saved.exists()) == (5, False)
    assert "no leader" in result.err
    assert "--allow-stale" in result.err
    assert pinwheel("snapshot", "save", "--allow-stale", saved).code == 0


@not_applicable(not hasattr(os, "mkfifo"), "needs named pipes")
def test_save_replaces_only_regular_files(pinwheel, tmp_path):
    pipe = tmp_path / "pipe"
    os.mkfifo(pipe)
    result = pinwheel("snapshot", "save", pipe)
    assert (result.code, pipe.is_fifo()) == (5, True)
    assert f"{pipe}: not a regular file" in result.err


def test_a_damaged_snapshot_is_rejected(pinwheel, tmp_path):
    saved = tmp_path / "saved"
    pinwheel("put", "color", "blue")
    pinwheel("snapshot", "save", saved)
    content = bytearray(saved.read_bytes())
    content[content.index(b"blue")] ^= 1
    saved.write_bytes(content)
    for words in (("status", saved), ("restore", saved, "--data-dir", tmp_path / "new")):
        result = pinwheel("snapshot", *words)
        assert (result.code, "damaged" in result.err) == (1, True)
    assert not (tmp_path / "new").exists()


@pytest.mark.parametrize("words", [("snapshot", "status"), ("snapshot", "restore")])
def test_a_missing_server_extra_gets_an_install_hint(pinwheel, tmp_path, monkeypatch, words):
    for name in [each for each in sys.modules if "server_stub.storage" in each]:
        monkeypatch.delitem(sys.modules, name)
    monkeypatch.setitem(sys.modules, "lmdb", None)
    monkeypatch.setitem(sys.modules, "google_crc32c", None)
    (tmp_path / "file").write_bytes(b"")
    result = pinwheel(*words, tmp_path / "file")
    assert (result.code, install("server") in result.err) == (1, True)


def test_defrag_rejects_a_directory_without_a_database(pinwheel, tmp_path):
    result = pinwheel("defrag", "--data-dir", tmp_path)
    assert (result.code, f"{tmp_path} is not a data directory" in result.err) == (1, True)
    assert not list(tmp_path.iterdir())
