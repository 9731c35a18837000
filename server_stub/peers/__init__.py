"""The peer transport: etcd's HTTP/1.1 protocol on the peer port (rafthttp and its neighbors).

Start at :class:`.Peers`, which calls back into the member through ``Receiver``. A server that is
about to join a cluster uses ``fetch_cluster`` to get its member list.

    GET /raft/stream/msgapp/ID     a long-lived response that carries log entries to the caller
    GET /raft/stream/message/ID    the same for other messages, so appends do not delay heartbeats
    POST /raft                     a single message to a member that has not opened a stream
    POST /raft/snapshot            the state as a bbolt file, with SHA-256 between bundled members
    POST /leases, /leases/internal, /members/promote/ID
                                   requests that a follower forwards to the leader
    POST /leases/several           batched lease renewals, only between bundled members
    GET /members, /version, /members/hashkv, /downgrade/enabled, /raft/probing
                                   joining, version checks, hash comparison and round-trip probes

A member rejects a caller that uses the wrong protocol, belongs to another cluster, runs etcd 3.4 or
etcd-pinwheel 0.2.0, or addresses another member. It logs each reason at most once every 30 seconds.
A removed member is told that it was removed, and stops.

Each stream carries two link heartbeats per election timeout. A lost stream is reopened with
backoff, trying each peer URL in turn, or immediately when the peer connects from its side. Messages
that exceed a queue limit or address an unreachable member are dropped, and Raft retransmits what it
needs. :class:`.PeerLimits` has the limits and timeouts.
"""

from .bootstrap import fetch_cluster
from .http_client import PeerClient
from .limits import PeerLimits
from .peers import Peers
from .receiver import ClusterInfo, PeerUnreachable, Receiver, UnusableSnapshot
from .traffic import Traffic

__all__ = [
    "ClusterInfo",
    "PeerClient",
    "PeerLimits",
    "PeerUnreachable",
    "Peers",
    "Receiver",
    "Traffic",
    "UnusableSnapshot",
    "fetch_cluster",
]
