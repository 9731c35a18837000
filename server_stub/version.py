"""The etcd version that the server implements, and the oldest version that it can cluster with."""

from typing import Final

SERVER_VERSION: Final = "3.7.4"
"""The version reported to clients."""
CLUSTER_VERSION: Final = "3.7.0"
"""The version of a cluster whose members all run this server."""
OLDEST_PEER_VERSION: Final = "3.5.0"
"""An older etcd crashes on the entry that publishes a member's name, and again on every restart."""
UNDECIDED_VERSION: Final = "3.0.0"
"""A new cluster's version until the leader knows every member's version, as in etcd."""

Release = tuple[int, int]


def release_of(version: str) -> Release:
    """Parse the major and minor numbers of a version such as "3.7.0". Raises ``ValueError``."""
    major, minor = version.split(".")[:2]
    return int(major), int(minor)


def versions_of(server_version: str, cluster_version: str) -> dict[str, str]:
    """Build the ``/version`` response for either port. ``cluster_version`` may still be empty."""
    cluster = cluster_version or "not_decided"
    return {"etcdserver": server_version, "etcdcluster": cluster, "storage": cluster}
