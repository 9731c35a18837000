"""The cluster that a release wrote accepts a membership change and survives SIGKILL afterwards."""

from pathlib import Path

import pytest

from etcd_pinwheel import EtcdError
from tests.support.promises.stored_clusters import (
    ARCHIVES,
    Archive,
    all_keys,
    root_client,
    running_cluster,
    voters,
)
from tests.support.waiting import eventually


@pytest.mark.process
@pytest.mark.parametrize(
    "stored",
    [
        pytest.param(name, marks=[] if name == "75b7593" else [pytest.mark.slow])
        for name in ARCHIVES
    ],
    indirect=True,
)
def test_a_promotion_and_a_write_survive_sigkill(stored: Archive, tmp_path: Path) -> None:
    data = stored.extract(tmp_path)
    with running_cluster(data, binaries={}) as cluster, root_client(voters(cluster)) as etcd:
        (learner,) = [member for member in etcd.members.list() if member.learner]
        eventually(lambda: etcd.members.promote(learner.id), ignoring=EtcdError)
        revision = etcd.put("last", "write", retry="at_least_once").revision
        keys = all_keys(etcd, revision=revision)
    with running_cluster(data, binaries={}) as cluster, root_client(voters(cluster)) as etcd:
        assert all_keys(etcd, revision=revision) == keys
        assert [member.learner for member in etcd.members.list()] == [False] * 4
