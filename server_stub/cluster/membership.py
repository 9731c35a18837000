"""The members of a cluster: ids as etcd computes them, members as etcd stores them.

An id is computed once, when the cluster is made or the member is added. After that the stored id
counts, even if the URLs change.
"""

from __future__ import annotations

import hashlib
import json
from collections.abc import Iterable, Sequence
from dataclasses import dataclass, replace
from typing import Final, Protocol

from ...protos import etcdserverpb, raftpb
from ..mvcc.backend import Backend, Bucket, Rows

FOUNDING_TERM: Final = 1
"""The term of the first entries of a cluster; the first election increases it."""
_REMOVED = b"removed"
_IS_DEMOTION = "isDemotion"
_BUNDLED = "bundledMembers"


def member_id(peer_urls: Iterable[str], token: str, added_at_seconds: int | None = None) -> int:
    """Compute the id of a member.

    ``added_at_seconds`` (since the epoch) is for a member added to a running cluster. The founding
    members have none, so that all of them compute the same ids.
    """
    seed = "".join(sorted(peer_urls)) + token
    if added_at_seconds is not None:
        seed += str(added_at_seconds)
    return int.from_bytes(hashlib.sha1(seed.encode(), usedforsecurity=False).digest()[:8], "big")


def cluster_id(member_ids: Iterable[int]) -> int:
    """Compute the id of a cluster from those of its founding members."""
    seed = b"".join(each.to_bytes(8, "big") for each in sorted(member_ids))
    return int.from_bytes(hashlib.sha1(seed, usedforsecurity=False).digest()[:8], "big")


@dataclass(frozen=True, slots=True)
class ClusterMember:
    """One member. One that never started has no name and no client URLs."""

    id: int
    peer_urls: tuple[str, ...]
    name: str = ""
    client_urls: tuple[str, ...] = ()
    is_learner: bool = False

    def to_json(self) -> bytes:
        """Encode as etcd stores a member, and as a membership change carries one."""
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
        """Decode what ``to_json`` and etcd write. Raises ValueError for anything else."""
        try:
            fields = json.loads(encoded)
            return cls(
                id=int(fields["id"]),
                peer_urls=tuple(fields.get("peerURLs") or ()),
                name=fields.get("name", ""),
                client_urls=tuple(fields.get("clientURLs") or ()),
                is_learner=bool(fields.get("isLearner", False)),
            )
        except (KeyError, TypeError, AttributeError) as error:
            raise ValueError(f"not a member: {encoded[:100]!r}") from error

    def to_proto(self) -> etcdserverpb.Member:
        """Return the member as a message of the Cluster service."""
        return etcdserverpb.Member(
            ID=self.id,
            name=self.name,
            peerURLs=self.peer_urls,
            clientURLs=self.client_urls,
            isLearner=self.is_learner,
        )


def members_to_json(members: Iterable[ClusterMember]) -> bytes:
    """Encode a list of members, as they tell each other."""
    return b"[%b]" % b",".join(member.to_json() for member in members)


def members_from_json(encoded: bytes) -> tuple[ClusterMember, ...]:
    """Decode a list of members, and order it by id. Raises ValueError, TypeError."""
    members = (ClusterMember.from_json(json.dumps(each).encode()) for each in json.loads(encoded))
    return tuple(sorted(members, key=lambda member: member.id))


class Founding(Protocol):
    """The settings that a new cluster is made from; the server's ``Settings`` are one."""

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
    """A cluster as one of its members knows it: the members, ordered by id."""

    id: int
    members: tuple[ClusterMember, ...]

    @classmethod
    def initial(cls, founding: Founding) -> Cluster:
        """Return the cluster that a first start makes; all founding members must make the same one.

        Client URLs are not known yet. Without an ``initial_cluster``, this member is the only one.
        """
        alone = ((founding.name, founding.initial_advertise_peer_urls),)
        members = []
        for name, urls in founding.initial_cluster or alone:
            peer_urls = tuple(sorted(urls))
            own_id = member_id(peer_urls, founding.initial_cluster_token)
            members.append(ClusterMember(own_id, peer_urls, name))
        members.sort(key=lambda member: member.id)
        return cls(cluster_id(member.id for member in members), tuple(members))

    def named(self, name: str) -> ClusterMember | None:
        """Return the member of this name, if there is one; founding members have names."""
        return next((each for each in self.members if each.name == name), None)

    def member(self, wanted: int) -> ClusterMember | None:
        """Return the member with this id, if there is one."""
        return next((each for each in self.members if each.id == wanted), None)

    def voters_besides(self, own_id: int) -> list[ClusterMember]:
        """Return the voters, without the member of this id."""
        return [each for each in self.members if not each.is_learner and each.id != own_id]

    def is_last_voter(self, member_id: int) -> bool:
        """Return whether the member of this id votes, and no other does."""
        return [each.id for each in self.members if not each.is_learner] == [member_id]

    def with_member(self, member: ClusterMember) -> Cluster:
        """Return the cluster with ``member`` added, or replacing the one with its id."""
        others = [each for each in self.members if each.id != member.id]
        return replace(self, members=tuple(sorted([*others, member], key=lambda each: each.id)))

    def without_member(self, removed: int) -> Cluster:
        """Return the cluster without the member of this id."""
        return replace(self, members=tuple(each for each in self.members if each.id != removed))

    def metadata(self, own_id: int) -> bytes:
        """Return the metadata at the beginning of the log of the member with ``own_id``."""
        return etcdserverpb.Metadata(NodeID=own_id, ClusterID=self.id).SerializeToString()

    def bootstrap_entries(self) -> list[raftpb.Entry]:
        """Return the first entries of every founding member's log, which add the members.

        They have ``FOUNDING_TERM``, and count as committed from the start.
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
                Term=FOUNDING_TERM,
                Index=index,
                Data=change.SerializeToString(),
            )
            for index, change in enumerate(changes, start=1)
        ]

    def conf_state(self) -> raftpb.ConfState:
        """Return the voters and learners as Raft's configuration."""
        return raftpb.ConfState(
            voters=[each.id for each in self.members if not each.is_learner],
            learners=[each.id for each in self.members if each.is_learner],
        )


# Changes of the membership as they are in the log; their context is etcd's JSON.


def adding(member: ClusterMember) -> raftpb.ConfChange:
    """Return the change that adds a member, as a learner or a voter."""
    kind = raftpb.ConfChangeAddLearnerNode if member.is_learner else raftpb.ConfChangeAddNode
    return raftpb.ConfChange(type=kind, node_id=member.id, context=_context(member, False))


def promoting(learner: int) -> raftpb.ConfChange:
    """Return the change that makes a learner a voter; it has only the member's id."""
    context = _context(ClusterMember(learner, ()), True)
    return raftpb.ConfChange(type=raftpb.ConfChangeAddNode, node_id=learner, context=context)


def demoting(voter: ClusterMember, bundled: Iterable[int]) -> raftpb.ConfChange:
    """Return the change that makes a voter a learner. etcd has no such change, and refuses it.

    So it names the members that are known to be ``bundled``, and these refuse it as well if there
    is another one by then. Its type is that of adding a learner, as the type of a promotion is that
    of adding a voter.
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
    """Return the change of a member's peer URLs."""
    return raftpb.ConfChange(
        type=raftpb.ConfChangeUpdateNode, node_id=member.id, context=member.to_json()
    )


def removing(removed: int) -> raftpb.ConfChange:
    """Return the change that removes a member for good."""
    return raftpb.ConfChange(type=raftpb.ConfChangeRemoveNode, node_id=removed)


def is_promotion(change: raftpb.ConfChange) -> bool:
    """Return whether a change makes a learner a voter, and does not add one."""
    if change.type != raftpb.ConfChangeAddNode:
        return False
    return json.loads(change.context).get("isPromote") is True


def is_demotion(change: raftpb.ConfChange) -> bool:
    """Return whether a change makes a voter a learner."""
    if change.type != raftpb.ConfChangeAddLearnerNode:
        return False
    return json.loads(change.context).get(_IS_DEMOTION) is True


def is_known_to_all(demotion: raftpb.ConfChange, members: Iterable[ClusterMember]) -> bool:
    """Return whether a demotion names all members as bundled ones.

    One without names is of an earlier version, whose clusters had no others.
    """
    bundled = json.loads(demotion.context).get(_BUNDLED)
    return bundled is None or all(member.id in bundled for member in members)


def _context(member: ClusterMember, is_promotion: bool) -> bytes:
    fields = {**json.loads(member.to_json()), "isPromote": is_promotion}
    return json.dumps(fields, separators=(",", ":")).encode()


# The members in the store: one key for each member, its id in hex.


def load_members(backend: Rows) -> tuple[ClusterMember, ...]:
    """Return the members in the store, ordered by id. Raises ValueError for anything else."""
    stored = backend.range(Bucket.MEMBERS, b"", None)
    members = (ClusterMember.from_json(value) for _, value in stored)
    return tuple(sorted(members, key=lambda member: member.id))


def removed_members(backend: Rows) -> frozenset[int]:
    """Return the ids of members that were removed; they never come back."""
    stored = backend.range(Bucket.MEMBERS_REMOVED, b"", None)
    return frozenset(int(key, 16) for key, _ in stored)


def save_member(backend: Backend, member: ClusterMember) -> None:
    """Store a new or changed member, in the open batch."""
    backend.put(Bucket.MEMBERS, b"%x" % member.id, member.to_json())


def remove_member(backend: Backend, removed: int) -> None:
    """Delete a member from the store, and record that it was removed."""
    backend.delete(Bucket.MEMBERS, b"%x" % removed)
    backend.put(Bucket.MEMBERS_REMOVED, b"%x" % removed, _REMOVED)


def save_members(backend: Backend, members: Sequence[ClusterMember]) -> None:
    """Store every member of a new cluster."""
    for member in members:
        save_member(backend, member)
