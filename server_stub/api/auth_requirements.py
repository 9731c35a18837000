"""Which calls need a user while authentication is on, and which need root."""

from __future__ import annotations

from collections.abc import Mapping
from enum import Enum, auto
from typing import Final

from ...protos import rpcs


class Need(Enum):
    """What a caller must be, before its request is looked at."""

    NOBODY = auto()
    """Anybody may call."""
    ANYBODY = auto()
    """Anybody may call, but a token must be valid: the request itself decides who may make it."""
    EACH = auto()
    """As ANYBODY, but the stream checks the token again with each of its requests."""
    USER = auto()
    """Any user."""
    ROOT = auto()
    """A user with the role root."""


NEEDS: Final[Mapping[str, Need]] = {
    rpc.path: need
    for need, group in {
        Need.NOBODY: (rpcs.AUTH_AUTHENTICATE,),
        Need.ANYBODY: (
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
        Need.EACH: (rpcs.WATCH_WATCH, rpcs.LEASE_LEASE_KEEP_ALIVE),
        Need.USER: (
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
        Need.ROOT: (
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
"""By the path of the RPC; the health service, which is not etcd's, is open to all."""
