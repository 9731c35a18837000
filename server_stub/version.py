"""The version of etcd that this server implements, and the oldest that it works with."""

from typing import Final

SERVER_VERSION: Final = "3.7.4"
"""Clients ask for it."""
CLUSTER_VERSION: Final = "3.7.0"
"""The version of a cluster of such members."""
OLDEST_PEER_VERSION: Final = "3.5.0"
"""An etcd before it dies, and again at every start, of the entry that publishes a member's name."""
UNDECIDED_VERSION: Final = "3.0.0"
"""The version of a new cluster until its leader knows those of all members, as in etcd."""

Release = tuple[int, int]


def release_of(version: str) -> Release:
    """Return the major and minor number of a version such as 3.7.0. Raises ValueError."""
    major, minor = version.split(".")[:2]
    return int(major), int(minor)


def versions_of(server_version: str, cluster_version: str) -> dict[str, str]:
    """Return the answer to ``/version``, on either port; the cluster may have none yet."""
    cluster = cluster_version or "not_decided"
    return {"etcdserver": server_version, "etcdcluster": cluster, "storage": cluster}
