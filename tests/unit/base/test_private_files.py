"""Files that may hold secrets or stored values are private from their creation."""

import os
import stat
from pathlib import Path

import pytest

from etcd_pinwheel.base.files import write_private
from etcd_pinwheel.benchmarks.failover.job import Job
from etcd_pinwheel.console.notes_file import Note, NotesFile
from etcd_pinwheel.server_stub.local.certificates import Certificates
from etcd_pinwheel.server_stub.member.restore import copy_checked


@pytest.fixture(autouse=True)
def permissive_umask():
    umask = os.umask(0)
    yield
    os.umask(umask)


def modes(folder):
    return {stat.S_IMODE(path.stat().st_mode) for path in folder.iterdir()}


def test_notes_jobs_and_copies_of_snapshots(tmp_path):
    NotesFile(tmp_path, 1).add(Note(1, 0.0))
    NotesFile(tmp_path, 2).replace([Note(1, 0.0)])
    Job([], "", 1, 1, access={"password": "hunter2"}).save(tmp_path / "job")
    write_private(tmp_path / "snapshot", bytes(4096))
    copy_checked(tmp_path / "snapshot", tmp_path / "copy", skip_hash_check=True)
    assert modes(tmp_path) == {0o600}


def test_generated_keys():
    certificates = Certificates([], for_peers=False)
    assert modes(Path(certificates.client_settings["ca"]).parent) == {0o600}
    certificates.delete()
