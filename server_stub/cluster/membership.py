"""Cluster members, their IDs, and etcd's encoding of them in the log and the store.

An ID is computed once, when the cluster is bootstrapped or the member is added. It stays the same
even if the member's URLs change.
"""

import hashlib
import json
from collections.abc import Iterable, Sequence
from dataclasses import dataclass, replace
from typing import Final, Protocol

from ...base.text.nesting import parse_json
from ...protos import etcdserverpb, raftpb
from ..mvcc.backend import Backend, Bucket, Rows

BOOTSTRAP_TERM: Final = 1
"""The term of a cluster's bootstrap entries. The first election increments it."""
_REMOVED = b"removed"
_IS_DEMOTION = "isDemotion"
_BUNDLED = "bundledMembers"


def member_id(peer_urls: Iterable[str], token: str, added_at_seconds: int | None = None) -> int:
    """Compute a member ID.

    ``added_at_seconds`` is the Unix time at which the member was added to a running cluster.
    Initial members omit it, so that they all compute the same IDs.
    """
    seed = "".join(sorted(peer_urls)) + token
    if added_at_seconds is not None:
        seed += str(added_at_seconds)
    return int.from_bytes(hashlib.sha1(seed.encode(), usedforsecurity=False).digest()[:8], "big")


def cluster_id(member_ids: Iterable[int]) -> int:
    """Compute a cluster ID from the IDs of its initial members."""
    seed = b"".join(each.to_bytes(8, "big") for each in sorted(member_ids))
    return int.from_bytes(hashlib.sha1(seed, usedforsecurity=False).digest()[:8], "big")


@dataclass(frozen=True, slots=True)
class ClusterMember:
    """A cluster member. An added member has no name or client URLs until it first starts."""

    id: int
    peer_urls: tuple[str, ...]
    name: str = ""
    client_urls: tuple[str, ...] = ()
    is_learner: bool = False

    def to_json(self) -> bytes:
        """Encode the member as etcd does in the store and in configuration changes."""
        fields: dict[str, object] = {"id": self.id, "peerURLs": list(self.peer_urls)}
        if self.is_learner:
            fields["isLearner"] = True
        if self.name:
            fields["name"] = self.name
        if self.client_urls:
            fields["clientURLs"] = list(self.client_urls)
        return json.dumps(fields, separators=(",", ":")).encode()

    @classmethod
    def from_json(cls, encoded: bytes) -> ClusterMember:
        """Decode etcd's JSON encoding of a member. Raises ``ValueError`` if it is invalid."""
        try:
            fields = json.loads(encoded)
            return cls(
                id=int(fields["id"]),
                peer_urls=tuple(fields.get("peerURLs") or ()),
                name=fields.get("name") or "",
                client_urls=tuple(fields.get("clientURLs") or ()),
                is_learner=bool(fields.get("isLearner", False)),
            )
        except (KeyError, TypeError, AttributeError, OverflowError) as error:
            raise ValueError(f"invalid member record: {encoded[:100]!r}") from error

    def to_proto(self) -> etcdserverpb.Member:
        """Return the member as a Cluster service message."""
        return etcdserverpb.Member(
            ID=self.id,
            name=self.name,
            peerURLs=self.peer_urls,
            clientURLs=self.client_urls,
            isLearner=self.is_learner,
        )


def members_to_json(members: Iterable[ClusterMember]) -> bytes:
    """Encode a member list for the peer protocol."""
    return b"[%b]" % b",".join(member.to_json() for member in members)


def members_from_json(encoded: bytes) -> tuple[ClusterMember, ...]:
    """Decode a member list, sorted by ID. Raises ``ValueError`` or ``TypeError`` if invalid."""
    members = [ClusterMember.from_json(json.dumps(each).encode()) for each in parse_json(encoded)]
    for member in members:
        member.to_proto()  # Protobuf checks the type and range of each field.
    return tuple(sorted(members, key=lambda member: member.id))


class BootstrapSettings(Protocol):
    """The subset of the server's ``Settings`` that defines a new cluster."""

    @property
    def name(self) -> str: ...
    @property
    def initial_advertise_peer_urls(self) -> Sequence[str]: ...
    @property
    def initial_cluster(self) -> Sequence[tuple[str, Sequence[str]]]: ...
    @property
    def initial_cluster_token(self) -> str: ...


@dataclass(frozen=True, slots=True)
class Cluster:
    """One member's view of the cluster, with the members sorted by ID."""

    id: int
    members: tuple[ClusterMember, ...]

    @classmethod
    def initial(cls, settings: BootstrapSettings) -> Cluster:
        """Return the initial cluster, which must be identical on every initial member.

        Client URLs are not known yet. An empty ``initial_cluster`` means a single-member cluster.
        """
        alone = ((settings.name, settings.initial_advertise_peer_urls),)
        members = []
        for name, urls in settings.initial_cluster or alone:
            peer_urls = tuple(sorted(urls))
            own_id = member_id(peer_urls, settings.initial_cluster_token)
            members.append(ClusterMember(own_id, peer_urls, name))
        members.sort(key=lambda member: member.id)
        return cls(cluster_id(member.id for member in members), tuple(members))

    def named(self, name: str) -> ClusterMember | None:
        """Return the member with this name, or None. Initial members always have names."""
        return next((each for each in self.members if each.name == name), None)

    def member(self, wanted: int) -> ClusterMember | None:
        """Return the member with this ID, or None."""
        return next((each for each in self.members if each.id == wanted), None)

    def voters_besides(self, own_id: int) -> list[ClusterMember]:
        """Return all voters except ``own_id``."""
        return [each for each in self.members if not each.is_learner and each.id != own_id]

    def is_last_voter(self, member_id: int) -> bool:
        """Return whether this member is the only voter."""
        return [each.id for each in self.members if not each.is_learner] == [member_id]

    def with_member(self, member: ClusterMember) -> Cluster:
        """Return a copy with ``member`` added, replacing any member with the same ID."""
        others = [each for each in self.members if each.id != member.id]
        return replace(self, members=tuple(sorted([*others, member], key=lambda each: each.id)))

    def without_member(self, removed: int) -> Cluster:
        """Return a copy without the member that has this ID."""
        return replace(self, members=tuple(each for each in self.members if each.id != removed))

    def metadata(self, own_id: int) -> bytes:
        """Return the WAL metadata record for the member ``own_id``."""
        return etcdserverpb.Metadata(NodeID=own_id, ClusterID=self.id).SerializeToString()

    def bootstrap_entries(self) -> list[raftpb.Entry]:
        """Return the entries that start every initial member's log, one to add each member.

        The entries have ``BOOTSTRAP_TERM`` and are committed from the start.
        """
        changes = (
            raftpb.ConfChange(
                type=raftpb.ConfChangeAddNode, node_id=each.id, context=each.to_json()
            )
            for each in self.members
        )
        return [
            raftpb.Entry(
                Type=raftpb.EntryConfChange,
                Term=BOOTSTRAP_TERM,
                Index=index,
                Data=change.SerializeToString(),
            )
            for index, change in enumerate(changes, start=1)
        ]

    def conf_state(self) -> raftpb.ConfState:
        """Return the voters and learners as a Raft configuration."""
        return raftpb.ConfState(
            voters=[each.id for each in self.members if not each.is_learner],
            learners=[each.id for each in self.members if each.is_learner],
        )


# Configuration changes for the Raft log. Their context is etcd's JSON encoding of the member.


def adding(member: ClusterMember) -> raftpb.ConfChange:
    """Return the change that adds a learner or a voter."""
    kind = raftpb.ConfChangeAddLearnerNode if member.is_learner else raftpb.ConfChangeAddNode
    return raftpb.ConfChange(type=kind, node_id=member.id, context=_context(member, False))


def promoting(learner: int) -> raftpb.ConfChange:
    """Return the change that promotes a learner. Its context carries only the member ID."""
    context = _context(ClusterMember(learner, ()), True)
    return raftpb.ConfChange(type=raftpb.ConfChangeAddNode, node_id=learner, context=context)


def demoting(voter: ClusterMember, bundled: Iterable[int]) -> raftpb.ConfChange:
    """Return the change that demotes a voter to a learner.

    etcd has no demotion and rejects this change. To keep all members consistent, the change lists
    the IDs known to be ``bundled`` servers, and they also reject it if the cluster has any other
    member at apply time. A demotion uses the add-learner type, just as a promotion uses add-voter.
    """
    learner = replace(voter, is_learner=True)
    fields = {**json.loads(learner.to_json()), "isPromote": False, _IS_DEMOTION: True}
    fields[_BUNDLED] = sorted(bundled)
    return raftpb.ConfChange(
        type=raftpb.ConfChangeAddLearnerNode,
        node_id=voter.id,
        context=json.dumps(fields, separators=(",", ":")).encode(),
    )


def updating(member: ClusterMember) -> raftpb.ConfChange:
    """Return the change that updates a member's peer URLs."""
    return raftpb.ConfChange(
        type=raftpb.ConfChangeUpdateNode, node_id=member.id, context=member.to_json()
    )


def removing(removed: int) -> raftpb.ConfChange:
    """Return the change that permanently removes a member."""
    return raftpb.ConfChange(type=raftpb.ConfChangeRemoveNode, node_id=removed)


def is_promotion(change: raftpb.ConfChange) -> bool:
    """Return whether a change promotes a learner, as opposed to adding a voter."""
    if change.type != raftpb.ConfChangeAddNode:
        return False
    return json.loads(change.context).get("isPromote") is True


def is_demotion(change: raftpb.ConfChange) -> bool:
    """Return whether a change demotes a voter to a learner."""
    if change.type != raftpb.ConfChangeAddLearnerNode:
        return False
    return json.loads(change.context).get(_IS_DEMOTION) is True


def is_known_to_all(demotion: raftpb.ConfChange, members: Iterable[ClusterMember]) -> bool:
    """Return whether a demotion lists every member as a bundled server.

    A demotion without a list comes from a release that could not form mixed clusters.
    """
    bundled = json.loads(demotion.context).get(_BUNDLED)
    return bundled is None or all(member.id in bundled for member in members)


def _context(member: ClusterMember, is_promotion: bool) -> bytes:
    fields = {**json.loads(member.to_json()), "isPromote": is_promotion}
    return json.dumps(fields, separators=(",", ":")).encode()


# Stored members, keyed by their ID in hexadecimal.


def load_members(backend: Rows) -> tuple[ClusterMember, ...]:
    """Return the stored members, sorted by ID. Raises ``ValueError`` for an invalid record."""
    stored = backend.range(Bucket.MEMBERS, b"", None)
    members = (ClusterMember.from_json(value) for _, value in stored)
    return tuple(sorted(members, key=lambda member: member.id))


def removed_members(backend: Rows) -> frozenset[int]:
    """Return the IDs of removed members, which can never rejoin."""
    stored = backend.range(Bucket.MEMBERS_REMOVED, b"", None)
    return frozenset(int(key, 16) for key, _ in stored)


def save_member(backend: Backend, member: ClusterMember) -> None:
    """Write a new or changed member to the open batch."""
    backend.put(Bucket.MEMBERS, b"%x" % member.id, member.to_json())


def remove_member(backend: Backend, removed: int) -> None:
    """Delete a member from the store and record its removal."""
    backend.delete(Bucket.MEMBERS, b"%x" % removed)
    backend.put(Bucket.MEMBERS_REMOVED, b"%x" % removed, _REMOVED)


def save_members(backend: Backend, members: Sequence[ClusterMember]) -> None:
    """Store every member of a new cluster."""
    for member in members:
        save_member(backend, member)
