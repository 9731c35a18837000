"""Snapshots and data directories of the bundled server."""

import os
import sys

import pytest

from etcd_pinwheel import Client
from etcd_pinwheel.extras import install
from etcd_pinwheel.server_stub.local import LocalMember
from tests.support.plugins.skips import not_applicable


def test_a_store_moves_to_a_new_member(pinwheel, tmp_path):
    saved, data = tmp_path / "saved", tmp_path / "new" / "data"
    pinwheel("put", "colour", "blue")
    told = pinwheel("snapshot", "save", saved).out
    assert told == f"Snapshot saved at {saved}\nServer version 3.7.0\n"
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
        assert etcd.get("colour").value == b"blue"
        busy = pinwheel("defrag", "--data-dir", data)
        assert (busy.code, "in use by another process" in busy.err) == (1, True)


@not_applicable(not hasattr(os, "mkfifo"), "needs named pipes")
def test_only_files_are_replaced(pinwheel, tmp_path):
    pipe = tmp_path / "pipe"
    os.mkfifo(pipe)
    ended = pinwheel("snapshot", "save", pipe)
    assert (ended.code, pipe.is_fifo()) == (5, True)
    assert f"{pipe}: not a regular file" in ended.err


def test_a_damaged_snapshot(pinwheel, tmp_path):
    saved = tmp_path / "saved"
    pinwheel("put", "colour", "blue")
    pinwheel("snapshot", "save", saved)
    content = bytearray(saved.read_bytes())
    content[content.index(b"blue")] ^= 1
    saved.write_bytes(content)
    for words in (("status", saved), ("restore", saved, "--data-dir", tmp_path / "new")):
        ended = pinwheel("snapshot", *words)
        assert (ended.code, "damaged" in ended.err) == (1, True)
    assert not (tmp_path / "new").exists()


@pytest.mark.parametrize("words", [("snapshot", "status"), ("snapshot", "restore")])
def test_without_the_server_installed(pinwheel, tmp_path, monkeypatch, words):
    for name in [each for each in sys.modules if "server_stub.storage" in each]:
        monkeypatch.delitem(sys.modules, name)
    monkeypatch.setitem(sys.modules, "lmdb", None)
    monkeypatch.setitem(sys.modules, "google_crc32c", None)
    (tmp_path / "file").write_bytes(b"")
    ended = pinwheel(*words, tmp_path / "file")
    assert (ended.code, install("server") in ended.err) == (1, True)


def test_no_data_directory(pinwheel, tmp_path):
    ended = pinwheel("defrag", "--data-dir", tmp_path)
    assert (ended.code, f"{tmp_path} is no data directory" in ended.err) == (1, True)
    assert not list(tmp_path.iterdir())
