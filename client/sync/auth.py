# Generated from client/aio/auth.py by client/regenerate.py: edit that file instead.
"""Users, roles and permissions: ``client.auth``."""

from __future__ import annotations

from ..core.service_base import ServiceBase
from ..methods import blocking
from ..operations import auth
from .drivers.streams import SyncCore


class Auth(ServiceBase[SyncCore]):
    """Users, roles and permissions: ``client.auth``."""

    status = blocking(auth.status)
    enable = blocking(auth.enable)
    disable = blocking(auth.disable)
    users = blocking(auth.users)
    add_user = blocking(auth.add_user)
    set_password = blocking(auth.set_password)
    remove_user = blocking(auth.remove_user)
    roles_of = blocking(auth.roles_of)
    grant_role = blocking(auth.grant_role)
    revoke_role = blocking(auth.revoke_role)
    roles = blocking(auth.roles)
    add_role = blocking(auth.add_role)
    remove_role = blocking(auth.remove_role)
    permissions_of = blocking(auth.permissions_of)
    grant_permission = blocking(auth.grant_permission)
    revoke_permission = blocking(auth.revoke_permission)
