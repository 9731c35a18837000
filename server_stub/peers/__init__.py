"""The peer transport: etcd's HTTP/1.1 protocol on the peer port (rafthttp and its neighbors).

Start at :class:`.Peers`, which calls back into the member through ``Receiver``. A server that is
about to join a cluster uses ``fetch_cluster`` to get its member list.
"""

from .bootstrap import fetch_cluster
from .http_client import PeerClient
from .legacy_protocol import LegacyProtocol
from .limits import PeerLimits
from .peers import Peers
from .receiver import ClusterInfo, PeerUnreachable, Receiver, UnusableSnapshot
from .traffic import Traffic

__all__ = [
    "ClusterInfo",
    "LegacyProtocol",
    "PeerClient",
    "PeerLimits",
    "PeerUnreachable",
    "Peers",
    "Receiver",
    "Traffic",
    "UnusableSnapshot",
    "fetch_cluster",
]
