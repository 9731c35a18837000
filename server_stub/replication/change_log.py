"""Log lines for changes to members, users and roles, with etcd's messages and fields."""

import logging
from collections.abc import Iterable, Mapping
from typing import Any, Final

from ...protos import raftpb
from ..apply.applied_entry import AppliedEntry
from ..auth.names import decode_name
from ..cluster.membership import ClusterMember, is_demotion

log = logging.getLogger(__name__)

_AUTH_LINES: Final[Mapping[str, tuple[str, Mapping[str, str]]]] = {
    "auth_enable": ("enabled authentication", {}),
    "auth_disable": ("disabled authentication", {}),
    "auth_user_add": ("added a user", {"user-name": "name"}),
    "auth_user_delete": ("deleted a user", {"user-name": "name"}),
    "auth_user_change_password": ("changed a password of a user", {"user-name": "name"}),
    "auth_user_grant_role": (
        "granted a role to a user",
        {"user-name": "user", "added-role-name": "role"},
    ),
    "auth_user_revoke_role": (
        "revoked a role from a user",
        {"user-name": "name", "revoked-role-name": "role"},
    ),
    "auth_role_add": ("created a role", {"role-name": "name"}),
    "auth_role_delete": ("deleted a role", {"role-name": "role"}),
    "auth_role_grant_permission": (
        "granted/updated a permission to a user",
        {"user-name": "name"},  # etcd logs the role under this field
    ),
    "auth_role_revoke_permission": ("revoked a permission on range", {"role-name": "role"}),
}
"""By request kind: the message, and the request field behind each log field."""


def log_changes(own_id: int, done: Iterable[AppliedEntry]) -> None:
    """Log the successfully applied entries that changed a member, a user or a role."""
    for applied in done:
        if applied.refused is not None:
            continue
        if applied.kind in _AUTH_LINES:
            text, fields = _AUTH_LINES[applied.kind]
            request = getattr(applied.request, applied.kind)
            names = {name: decode_name(getattr(request, source)) for name, source in fields.items()}
            log.info(text, extra=names)
        elif applied.change is not None:
            text, extra = _describe(applied.change)
            log.info(text, extra={"local-member-id": f"{own_id:x}", **extra})


def _describe(change: raftpb.ConfChange) -> tuple[str, dict[str, Any]]:
    """Return the log message and fields for a membership change."""
    member_id = f"{change.node_id:x}"
    if change.type == raftpb.ConfChangeRemoveNode:
        return "removed member", {"removed-remote-peer-id": member_id}
    member = ClusterMember.from_json(change.context)
    if change.type == raftpb.ConfChangeUpdateNode:
        return "updated member", {
            "updated-remote-peer-id": member_id,
            "updated-remote-peer-urls": member.peer_urls,
        }
    if is_demotion(change):
        return "demote member", {"demoted-member-id": member_id}
    if not member.peer_urls:
        return "promote member", {"promoted-member-id": member_id}
    return "added member", {
        "added-peer-id": member_id,
        "added-peer-peer-urls": member.peer_urls,
        "added-peer-is-learner": member.is_learner,
    }
