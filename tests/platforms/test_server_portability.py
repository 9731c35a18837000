"""A data directory from one operating system works on the others.

Each archive has a member that was killed with one key in its store and another only in its WAL.
To write the current system's archive, run ``python -m tests.platforms.test_server_portability``.
"""

import sys
import tarfile

import pytest

from etcd_pinwheel import Client
from etcd_pinwheel.testing import LocalCluster, LocalMember
from tests.support.paths import ROOT

VALUE = bytes(range(256)) * 40


def archive_of(system):
    return ROOT / "tests" / "data" / f"data-dir-{system}.tar.xz"


@pytest.mark.parametrize("system", ["linux", "win32"])
def test_a_member_recovers_the_data_directory_of(system, tmp_path, caplog):
    with tarfile.open(archive_of(system)) as archive:
        archive.extractall(tmp_path, filter="data")
    with (
        LocalCluster(f"--data-dir={tmp_path / 'data'}", size=1) as cluster,
        Client(cluster.endpoints, timeout=30) as etcd,
    ):
        etcd.put("new", VALUE)
        cluster[0].restart()
        assert [etcd.get(key).value for key in ("store", "wal", "new")] == [VALUE] * 3
    assert "unexpected files" not in caplog.text


def write_archive():
    with LocalMember("--backend-batch-interval=1h") as member, Client(member.endpoint) as etcd:
        etcd.put("store", VALUE)
        etcd.maintenance.defragment(member.endpoint)  # commits the store
        etcd.put("wal", VALUE)
        member.kill()
        with tarfile.open(archive_of(sys.platform), "w:xz") as archive:
            archive.add(member.data_dir / "data", "data")


if __name__ == "__main__":
    write_archive()
