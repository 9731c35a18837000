"""The cluster membership in the JSON format of etcd's v2 store.

etcd 3.6 and older crash on a snapshot that lacks this data.

Source: etcd's server/etcdserver/api/v2store, and api/membership/storev2.go.
"""

import json
from collections.abc import Iterable, Mapping
from typing import Final, TypeAlias

from ..cluster.membership import ClusterMember

Tree: TypeAlias = "str | Mapping[str, Tree]"
"""A key's value, or a directory of subtrees."""

_HISTORY_CAPACITY: Final = 1000
"""The capacity of the event history. Without an array of this length, etcd crashes on a write."""
_NEVER: Final = "0001-01-01T00:00:00Z"


def v2_store(members: Iterable[ClusterMember], removed: Iterable[int], version: str) -> bytes:
    """Serialize the ``data`` of a Raft snapshot. ``version`` is the cluster version, or ""."""
    cluster: dict[str, Tree] = {
        "members": {f"{member.id:x}": _member(member) for member in members},
        "removed_members": {f"{each:x}": "" for each in sorted(removed)},
        **({"version": version} if version else {}),
    }
    queue = {
        "Events": [None] * _HISTORY_CAPACITY,
        "Size": 0,
        "Front": 0,
        "Back": 0,
        "Capacity": _HISTORY_CAPACITY,
    }
    store = {
        "Root": _node("/", {"0": cluster, "1": {}}),
        "WatcherHub": {"EventHistory": {"Queue": queue, "StartIndex": 0, "LastIndex": 0}},
        "CurrentIndex": 1,
        "Stats": {},
        "CurrentVersion": 2,
    }
    return json.dumps(store, separators=(",", ":")).encode()


def _member(member: ClusterMember) -> Tree:
    raft_attributes = {"peerURLs": member.peer_urls, "isLearner": member.is_learner}
    attributes = {"name": member.name, "clientURLs": member.client_urls}
    return {"raftAttributes": json.dumps(raft_attributes), "attributes": json.dumps(attributes)}


def _node(path: str, tree: Tree) -> dict[str, object]:
    node = {"Path": path, "CreatedIndex": 1, "ModifiedIndex": 1, "ExpireTime": _NEVER}
    if isinstance(tree, str):
        return {**node, "Value": tree, "Children": None}
    parent = path.rstrip("/")
    children = {name: _node(f"{parent}/{name}", child) for name, child in tree.items()}
    return {**node, "Value": "", "Children": children}
