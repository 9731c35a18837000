"""The conversion of a member's status response."""

from dataclasses import asdict

from etcd_pinwheel.client.operations.maintenance import Status
from etcd_pinwheel.protos.etcdserverpb import StatusResponse


def test_every_field_comes_from_its_counterpart():
    response = StatusResponse(
        header={"cluster_id": 1, "member_id": 2, "revision": 3, "raft_term": 4},
        version="3.7.4",
        dbSize=5,
        dbSizeInUse=6,
        dbSizeQuota=7,
        leader=8,
        raftTerm=9,
        raftIndex=10,
        raftAppliedIndex=11,
        isLearner=True,
        errors=["NOSPACE"],
        storageVersion="3.6.0",
        downgradeInfo={"enabled": True, "targetVersion": "3.5.0"},
    )
    assert asdict(Status.of(response)) == {
        "header": {"cluster_id": 1, "member_id": 2, "revision": 3, "raft_term": 4},
        "version": "3.7.4",
        "db_size_bytes": 5,
        "db_size_in_use_bytes": 6,
        "db_size_quota_bytes": 7,
        "leader": 8,
        "raft_term": 9,
        "raft_index": 10,
        "raft_applied_index": 11,
        "learner": True,
        "errors": ("NOSPACE",),
        "storage_version": "3.6.0",
        "downgrade": {"enabled": True, "target_version": "3.5.0"},
    }
