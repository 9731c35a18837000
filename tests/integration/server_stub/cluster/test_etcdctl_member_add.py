"""A member started with only the variables that ``etcdctl member add`` prints."""

import re
import subprocess
from collections.abc import Sequence
from pathlib import Path

import pytest

from etcd_pinwheel import Client
from etcd_pinwheel.server_stub.local import LocalCluster, LocalMember
from tests.support.real_etcds import ETCDCTL
from tests.support.waiting import eventually

pytestmark = pytest.mark.process

ETCDCTL = str(ETCDCTL)
SAID = re.compile(r'^(ETCD_\w+)="(.*)"$', re.M)


class ConfiguredByEnvironment(LocalMember):
    """A member configured by environment variables only."""

    def command_line(self) -> Sequence[str]:
        told_otherwise = ("--name=", "--initial-")
        return [each for each in super().command_line() if not each.startswith(told_otherwise)]


def etcdctl(cluster: LocalCluster, *words: str) -> str:
    timeouts = ("--dial-timeout=30s", "--command-timeout=30s")
    command = [ETCDCTL, *timeouts, "--endpoints", cluster[0].endpoint, *words]
    return subprocess.run(command, check=True, capture_output=True, text=True, timeout=60).stdout


def test_add_start_promote_update_remove(tmp_path: Path) -> None:
    with LocalCluster("--strict-reconfig-check=false", size=1, processes=True) as cluster:
        newcomer = ConfiguredByEnvironment(name="newcomer", data_dir=tmp_path)
        added = etcdctl(
            cluster, "member", "add", "newcomer", "--learner", f"--peer-urls={newcomer.peer_url}"
        )
        newcomer._environment = dict(SAID.findall(added))
        assert set(newcomer._environment) == {
            "ETCD_NAME",
            "ETCD_INITIAL_CLUSTER",
            "ETCD_INITIAL_ADVERTISE_PEER_URLS",
            "ETCD_INITIAL_CLUSTER_STATE",
        }
        with newcomer:
            member_id = added.split()[1]
            (row,) = re.findall(rf"^{member_id}, .*$", etcdctl(cluster, "member", "list"), re.M)
            assert row.split(", ")[1:3] == ["started", "newcomer"]
            assert row.endswith("true")
            assert "promoted" in etcdctl(cluster, "member", "promote", member_id)
            eventually(lambda: not newcomer.status(20).is_learner, 20)
            with Client(newcomer.endpoint) as etcd:
                etcd.put("by", "newcomer")
            newcomer.kill()
            newcomer.start()  # its id is stored now
            moved = f"--peer-urls={newcomer.peer_url},http://127.0.0.1:1"
            assert "updated" in etcdctl(cluster, "member", "update", member_id, moved)
            assert "http://127.0.0.1:1" in etcdctl(cluster, "member", "list")
            assert "removed" in etcdctl(cluster, "member", "remove", member_id)
            assert newcomer.wait() == 0
            assert "newcomer" not in etcdctl(cluster, "member", "list")
