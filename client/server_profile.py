"""The kinds of server that implement etcd's API, and how to recognize them."""

from enum import Enum, auto

from ..protos.etcdserverpb import ResponseHeader


class Profile(Enum):
    """What scans, watches and checks may assume about a server."""

    ETCD = auto()
    """A member of etcd or of the bundled server, possibly behind a proxy that only forwards."""
    GRPC_PROXY = auto()
    """etcd's grpc-proxy. It forwards reads, but serves watch streams and the member list itself.

    Up to 3.4.18 a progress request crashes it, and later releases log an error for each one.
    """
    EMULATION = auto()
    """Another implementation, such as kine, which covers only what Kubernetes needs.

    * It may understand only prefixes as ranges, so a scan uses neither windows nor streams.
    * A watch without a start revision may replay the whole history, and the created response has
      no revision. So the client reads the current revision first.
    * Progress may overtake events, so it does not advance a watch that is being served.
    * It logs a warning for an invalid watch, so a stream check sends a valid one.
    """


def profile_of(header: ResponseHeader) -> Profile:
    """Return the profile of the server that made a response. Only etcd reports a cluster ID.

    The response must be of a kind that grpc-proxy forwards, such as that of Range or Status.
    """
    return Profile.ETCD if header.cluster_id else Profile.EMULATION
