"""The cluster's members and version, as of the last applied entry."""

import json
import logging
from dataclasses import replace
from typing import Final

from ...protos import raftpb
from ...protos.errors import (
    MEMBER_EXISTS,
    MEMBER_NOT_FOUND,
    NOT_A_LEARNER,
    NOT_ENOUGH_STARTED,
    PEER_URLS_EXIST,
    TOO_MANY_LEARNERS,
    Code,
    Refusal,
    Refused,
)
from ...protos.membershippb import ClusterMemberAttrSetRequest, DowngradeInfoSetRequest
from ..cluster.membership import (
    Cluster,
    ClusterMember,
    is_demotion,
    is_known_to_all,
    is_promotion,
    load_members,
    remove_member,
    removed_members,
    save_member,
)
from ..mvcc.backend import BUNDLED_KEY, CLUSTER_VERSION_KEY, DOWNGRADE_KEY, Backend, Bucket
from ..version import UNDECIDED_VERSION, Release, release_of
from .requests import is_bundled

log = logging.getLogger(__name__)

NOT_A_VOTER: Final = Refusal(
    Code.FAILED_PRECONDITION, "etcdserver: can only demote a voter that is not the last one"
)
"""Specific to the bundled server, because etcd has no demotion. It never reaches a client."""
MAX_LEARNERS: Final = 1
"""The default of ``--max-learners``."""
_ADDITIONS: Final = (raftpb.ConfChangeAddNode, raftpb.ConfChangeAddLearnerNode)


class Membership:
    """The applied membership, stored in the backend.

    Invariants: no ID is both a member and removed, and no two members share a peer URL.
    """

    def __init__(self, backend: Backend, cluster_id: int, max_learners: int = MAX_LEARNERS) -> None:
        """``max_learners`` must be the same on all members, because it affects validation."""
        self._backend = backend
        self._max_learners = max_learners
        self.cluster = Cluster(cluster_id, ())
        self.removed: frozenset[int] = frozenset()
        """The IDs of removed members, which are never reused."""
        self.bundled: frozenset[int] = frozenset()
        """The IDs of members that have published that they run the bundled server. A snapshot
        from an etcd may lack some, so the result of an entry must not depend on this set.
        """
        self.version: str = ""
        """The cluster version, such as 3.7.0. Empty until the first leader has set it."""
        self.downgrade_target: str = ""
        """The target version of the downgrade in progress, or empty if there is none."""
        self.reload()

    @property
    def release(self) -> Release:
        """The major and minor numbers of the cluster version, which is 3.0 until it is decided."""
        return release_of(self.version or UNDECIDED_VERSION)

    def reload(self) -> None:
        """Load the cluster from the backend, on start and after a snapshot was installed."""
        self.cluster = Cluster(self.cluster.id, load_members(self._backend))
        self.removed = removed_members(self._backend)
        self.bundled = frozenset(
            json.loads(self._backend.get(Bucket.CLUSTER, BUNDLED_KEY) or b"[]")
        )
        stored = self._backend.get(Bucket.CLUSTER, CLUSTER_VERSION_KEY)
        self._adopt_version(stored.decode() if stored else "")
        downgrade = json.loads(self._backend.get(Bucket.CLUSTER, DOWNGRADE_KEY) or b"{}")
        self.downgrade_target = downgrade["target-version"] if downgrade.get("enabled") else ""

    def validate(self, change: raftpb.ConfChange) -> None:
        """Raise ``Refused`` if the change is not valid for the current cluster.

        The rules and their order are etcd's, except that the last voter cannot be removed. (etcd
        crashes on such an entry, and again at each restart.) The rules depend only on the applied
        log, so all members reach the same decision.
        """
        if change.node_id in self.removed:
            raise Refused(MEMBER_NOT_FOUND)
        if change.type in _ADDITIONS and not (is_promotion(change) or is_demotion(change)):
            self._validate_addition(change)
            return
        member = self.cluster.member(change.node_id)
        if member is None:
            raise Refused(MEMBER_NOT_FOUND)
        if is_demotion(change) and not is_known_to_all(change, self.cluster.members):
            raise Refused(MEMBER_EXISTS)  # the same result as on the member that may be an etcd
        if change.type == raftpb.ConfChangeRemoveNode:
            if self.cluster.is_last_voter(member.id):
                raise Refused(NOT_ENOUGH_STARTED)
        elif change.type == raftpb.ConfChangeUpdateNode:
            self._check_peer_urls(ClusterMember.from_json(change.context))
        elif change.type == raftpb.ConfChangeAddNode and not member.is_learner:
            raise Refused(NOT_A_LEARNER)
        elif change.type == raftpb.ConfChangeAddLearnerNode and (
            member.is_learner or self.cluster.is_last_voter(member.id)
        ):
            raise Refused(NOT_A_VOTER)

    def _validate_addition(self, change: raftpb.ConfChange) -> None:
        if self.cluster.member(change.node_id) is not None:
            raise Refused(MEMBER_EXISTS)
        added = ClusterMember.from_json(change.context)
        self._check_peer_urls(added)
        learners = sum(member.is_learner for member in self.cluster.members)
        if added.is_learner and learners >= self._max_learners:
            raise Refused(TOO_MANY_LEARNERS)

    def _check_peer_urls(self, member: ClusterMember) -> None:
        """Raise ``Refused`` if another member uses one of ``member``'s peer URLs."""
        for other in self.cluster.members:
            if other.id != member.id and not set(other.peer_urls).isdisjoint(member.peer_urls):
                raise Refused(PEER_URLS_EXIST)

    def change(self, change: raftpb.ConfChange) -> None:
        """Apply a change that :meth:`validate` accepts."""
        member = self.cluster.member(change.node_id)
        if change.type == raftpb.ConfChangeRemoveNode:
            self._remove(change.node_id)
        elif member is None:
            self._store(ClusterMember.from_json(change.context))
        elif change.type == raftpb.ConfChangeUpdateNode:
            published = ClusterMember.from_json(change.context)
            self._store(replace(member, peer_urls=published.peer_urls))
        else:
            self._store(replace(member, is_learner=is_demotion(change)))

    def set_attributes(self, request: ClusterMemberAttrSetRequest) -> None:
        """Record the name and client URLs that a member publishes when it starts."""
        member = self.cluster.member(request.member_ID)
        if member is not None:
            published = request.member_attributes
            self._store(
                replace(member, name=published.name, client_urls=tuple(published.client_urls))
            )
            if is_bundled(published):
                self.bundled = (self.bundled | {member.id}) - self.removed
                record = json.dumps(sorted(self.bundled)).encode()
                self._backend.put(Bucket.CLUSTER, BUNDLED_KEY, record)

    def set_version(self, version: str) -> None:
        """Record the cluster version set by the leader."""
        self._adopt_version(version)
        self._backend.put(Bucket.CLUSTER, CLUSTER_VERSION_KEY, version.encode())

    def _adopt_version(self, version: str) -> None:
        self.version = version
        if version:
            release = version.rpartition(".")[0]
            log.info("enabled capabilities for version", extra={"cluster-version": release})

    def set_downgrade(self, request: DowngradeInfoSetRequest) -> None:
        """Record the start or the end of a downgrade."""
        self.downgrade_target = request.ver if request.enabled else ""
        record = {"target-version": self.downgrade_target, "enabled": request.enabled}
        self._backend.put(Bucket.CLUSTER, DOWNGRADE_KEY, json.dumps(record).encode())

    def _store(self, member: ClusterMember) -> None:
        self.cluster = self.cluster.with_member(member)
        save_member(self._backend, member)

    def _remove(self, removed: int) -> None:
        self.cluster = self.cluster.without_member(removed)
        self.removed |= {removed}
        remove_member(self._backend, removed)
