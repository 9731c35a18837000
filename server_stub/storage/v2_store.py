"""The members as etcd's old v2 store has them: up to 3.6, etcd dies of a snapshot without it.

Source: etcd's server/etcdserver/api/v2store, and api/membership/storev2.go.
"""

from __future__ import annotations

import json
from collections.abc import Iterable, Mapping
from typing import Final, TypeAlias

from ..cluster.membership import ClusterMember

Tree: TypeAlias = "str | Mapping[str, Tree]"
"""A value, or a directory."""

_EVENTS: Final = 1000
"""The capacity of the history. Without an array of that length etcd dies at the next change."""
_NEVER: Final = "0001-01-01T00:00:00Z"


def v2_store(members: Iterable[ClusterMember], removed: Iterable[int], version: str) -> bytes:
    """Return the data of a snapshot's message; ``version`` is the cluster's, or empty."""
    cluster: dict[str, Tree] = {
        "members": {f"{member.id:x}": _member(member) for member in members},
        "removed_members": {f"{each:x}": "" for each in sorted(removed)},
        **({"version": version} if version else {}),
    }
    queue = {"Events": [None] * _EVENTS, "Size": 0, "Front": 0, "Back": 0, "Capacity": _EVENTS}
    store = {
        "Root": _node("/", {"0": cluster, "1": {}}),
        "WatcherHub": {"EventHistory": {"Queue": queue, "StartIndex": 0, "LastIndex": 0}},
        "CurrentIndex": 1,
        "Stats": {},
        "CurrentVersion": 2,
    }
    return json.dumps(store, separators=(",", ":")).encode()


def _member(member: ClusterMember) -> Tree:
    of_raft = {"peerURLs": member.peer_urls, "isLearner": member.is_learner}
    published = {"name": member.name, "clientURLs": member.client_urls}
    return {"raftAttributes": json.dumps(of_raft), "attributes": json.dumps(published)}


def _node(path: str, tree: Tree) -> dict[str, object]:
    node = {"Path": path, "CreatedIndex": 1, "ModifiedIndex": 1, "ExpireTime": _NEVER}
    if isinstance(tree, str):
        return {**node, "Value": tree, "Children": None}
    folder = path.rstrip("/")
    children = {name: _node(f"{folder}/{name}", child) for name, child in tree.items()}
    return {**node, "Value": "", "Children": children}
