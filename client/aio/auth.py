"""Users, roles and permissions: ``client.auth``."""

from __future__ import annotations

from ..core.service_base import ServiceBase
from ..methods import awaiting
from ..operations import auth
from .drivers.streams import AsyncCore


class AsyncAuth(ServiceBase[AsyncCore]):
    """Users, roles and permissions: ``client.auth``."""

    status = awaiting(auth.status)
    enable = awaiting(auth.enable)
    disable = awaiting(auth.disable)
    users = awaiting(auth.users)
    add_user = awaiting(auth.add_user)
    set_password = awaiting(auth.set_password)
    remove_user = awaiting(auth.remove_user)
    roles_of = awaiting(auth.roles_of)
    grant_role = awaiting(auth.grant_role)
    revoke_role = awaiting(auth.revoke_role)
    roles = awaiting(auth.roles)
    add_role = awaiting(auth.add_role)
    remove_role = awaiting(auth.remove_role)
    permissions_of = awaiting(auth.permissions_of)
    grant_permission = awaiting(auth.grant_permission)
    revoke_permission = awaiting(auth.revoke_permission)
