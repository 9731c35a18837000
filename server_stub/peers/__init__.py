"""The transport between members, in etcd's protocol: HTTP/1.1 on the peer port.

Begin with :class:`.Peers`, one member's side of it. It calls the member through ``Receiver``.
``fetch_cluster`` describes a cluster to a server that is about to join it.
"""

from .bootstrap import fetch_cluster
from .http_client import Questions
from .legacy_protocol import FormerProtocol
from .limits import PeerLimits
from .peers import Peers
from .receiver import ClusterInfo, PeerUnreachable, Receiver, UnusableSnapshot
from .traffic import Traffic

__all__ = [
    "ClusterInfo",
    "FormerProtocol",
    "PeerLimits",
    "PeerUnreachable",
    "Peers",
    "Questions",
    "Receiver",
    "Traffic",
    "UnusableSnapshot",
    "fetch_cluster",
]
