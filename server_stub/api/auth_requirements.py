"""The credentials that each RPC requires while authentication is enabled."""

from collections.abc import Mapping
from enum import Enum, auto
from typing import Final

from ...protos import rpcs


class Requirement(Enum):
    """The check of a caller that precedes an RPC's handler."""

    NONE = auto()
    """The caller is not identified."""
    OPTIONAL_USER = auto()
    """A token is optional, but must be valid. The handler or the applier checks permissions."""
    PER_MESSAGE = auto()
    """Like OPTIONAL_USER, but the stream's handler checks the token for each request."""
    USER = auto()
    """The caller must be authenticated."""
    ROOT = auto()
    """The caller must have the root role."""


REQUIREMENTS: Final[Mapping[str, Requirement]] = {
    rpc.path: requirement
    for requirement, group in {
        Requirement.NONE: (rpcs.AUTH_AUTHENTICATE,),
        Requirement.OPTIONAL_USER: (
            rpcs.AUTH_AUTH_STATUS,
            rpcs.AUTH_AUTH_ENABLE,
            rpcs.AUTH_AUTH_DISABLE,
            rpcs.AUTH_USER_ADD,
            rpcs.AUTH_USER_DELETE,
            rpcs.AUTH_USER_GET,
            rpcs.AUTH_USER_LIST,
            rpcs.AUTH_USER_CHANGE_PASSWORD,
            rpcs.AUTH_USER_GRANT_ROLE,
            rpcs.AUTH_USER_REVOKE_ROLE,
            rpcs.AUTH_ROLE_ADD,
            rpcs.AUTH_ROLE_DELETE,
            rpcs.AUTH_ROLE_GET,
            rpcs.AUTH_ROLE_LIST,
            rpcs.AUTH_ROLE_GRANT_PERMISSION,
            rpcs.AUTH_ROLE_REVOKE_PERMISSION,
            rpcs.KV_RANGE,
            rpcs.KV_RANGE_STREAM,
            rpcs.KV_PUT,
            rpcs.KV_DELETE_RANGE,
            rpcs.KV_TXN,
            rpcs.LOCK_UNLOCK,
            rpcs.ELECTION_LEADER,
            rpcs.ELECTION_OBSERVE,
            rpcs.ELECTION_PROCLAIM,
            rpcs.ELECTION_RESIGN,
        ),
        Requirement.PER_MESSAGE: (rpcs.WATCH_WATCH, rpcs.LEASE_LEASE_KEEP_ALIVE),
        Requirement.USER: (
            rpcs.LEASE_LEASE_GRANT,
            rpcs.LEASE_LEASE_REVOKE,
            rpcs.LEASE_LEASE_TIME_TO_LIVE,
            rpcs.LEASE_LEASE_LEASES,
            rpcs.CLUSTER_MEMBER_LIST,
            rpcs.MAINTENANCE_ALARM,
            rpcs.MAINTENANCE_STATUS,
            rpcs.LOCK_LOCK,
            rpcs.ELECTION_CAMPAIGN,
        ),
        Requirement.ROOT: (
            rpcs.KV_COMPACT,
            rpcs.CLUSTER_MEMBER_ADD,
            rpcs.CLUSTER_MEMBER_REMOVE,
            rpcs.CLUSTER_MEMBER_UPDATE,
            rpcs.CLUSTER_MEMBER_PROMOTE,
            rpcs.MAINTENANCE_DEFRAGMENT,
            rpcs.MAINTENANCE_HASH,
            rpcs.MAINTENANCE_HASH_KV,
            rpcs.MAINTENANCE_SNAPSHOT,
            rpcs.MAINTENANCE_MOVE_LEADER,
            rpcs.MAINTENANCE_DOWNGRADE,
        ),
    }.items()
    for rpc in group
}
"""By RPC path. The gRPC health service is not listed, because it is open to all callers."""
