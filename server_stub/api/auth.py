"""The Auth service: logging in, and managing users and roles."""

from __future__ import annotations

import base64
from collections.abc import Mapping
from typing import Any, Final

from ...protos import authpb, rpcs
from ...protos.etcdserverpb import (
    AuthenticateRequest,
    AuthenticateResponse,
    AuthRoleGetRequest,
    AuthRoleGetResponse,
    AuthRoleListRequest,
    AuthRoleListResponse,
    AuthStatusRequest,
    AuthStatusResponse,
    AuthUserAddRequest,
    AuthUserAddResponse,
    AuthUserChangePasswordRequest,
    AuthUserChangePasswordResponse,
    AuthUserGetRequest,
    AuthUserGetResponse,
    AuthUserListRequest,
    AuthUserListResponse,
    InternalRaftRequest,
)
from ...protos.rpc import Rpc
from ..auth.keys import FROM_KEY
from ..auth.store import check_length
from ..auth.user import ROOT_NAME
from ..services.authentication import Authenticator
from ..services.passwords import Passwords
from ..services.proposals import Proposals
from ..services.reads import Reads
from .call import Call, Method
from .header import Headers

_CHANGES: Final[Mapping[Rpc[Any, Any], str]] = {
    rpcs.AUTH_AUTH_ENABLE: "auth_enable",
    rpcs.AUTH_AUTH_DISABLE: "auth_disable",
    rpcs.AUTH_USER_DELETE: "auth_user_delete",
    rpcs.AUTH_USER_GRANT_ROLE: "auth_user_grant_role",
    rpcs.AUTH_USER_REVOKE_ROLE: "auth_user_revoke_role",
    rpcs.AUTH_ROLE_ADD: "auth_role_add",
    rpcs.AUTH_ROLE_DELETE: "auth_role_delete",
    rpcs.AUTH_ROLE_GRANT_PERMISSION: "auth_role_grant_permission",
    rpcs.AUTH_ROLE_REVOKE_PERMISSION: "auth_role_revoke_permission",
}
"""The RPCs that only write their request to the log, with its field in an entry."""
_ALL_KEYS: Final = authpb.Permission(permType=authpb.Permission.READWRITE, range_end=FROM_KEY)
"""What the role root may do, as etcd describes it."""


class Auth:
    """Logs users in; changes and lists users and roles.

    Who may do that is checked where a change is applied, and here for what is only read.
    """

    def __init__(
        self,
        access: Authenticator,
        passwords: Passwords,
        proposals: Proposals,
        reads: Reads,
        headers: Headers,
    ) -> None:
        self._access = access
        self._store = access.store
        self._passwords = passwords
        self._proposals = proposals
        self._reads = reads
        self._headers = headers

    def methods(self) -> tuple[Method, ...]:
        """The RPCs of the service."""
        return (
            *(Method(rpc, self._changing(field)) for rpc, field in _CHANGES.items()),
            Method(rpcs.AUTH_AUTHENTICATE, self.Authenticate),
            Method(rpcs.AUTH_AUTH_STATUS, self.AuthStatus),
            Method(rpcs.AUTH_USER_ADD, self.UserAdd),
            Method(rpcs.AUTH_USER_CHANGE_PASSWORD, self.UserChangePassword),
            Method(rpcs.AUTH_USER_GET, self.UserGet),
            Method(rpcs.AUTH_USER_LIST, self.UserList),
            Method(rpcs.AUTH_ROLE_GET, self.RoleGet),
            Method(rpcs.AUTH_ROLE_LIST, self.RoleList),
        )

    def _changing(self, field: str) -> Any:
        async def change(request: Any, call: Call) -> Any:
            return await self._change(field, request, call)

        return change

    async def _change(self, field: str, request: Any, call: Call) -> Any:
        if field in ("auth_user_add", "auth_role_add"):
            check_length(request.name)  # before it is in the log: an etcd would apply it
        entry = call.user.signed(InternalRaftRequest(**{field: request}))
        reply: Any = await self._proposals.propose(entry)
        self._headers.fill(reply.header)
        return reply

    async def Authenticate(self, request: AuthenticateRequest, call: Call) -> AuthenticateResponse:
        """Return a token for a user's name and password."""
        reply = await self._access.log_in(request.name, request.password)
        self._headers.fill(reply.header)
        return reply

    async def AuthStatus(self, request: AuthStatusRequest, call: Call) -> AuthStatusResponse:
        """Answer whether users are asked for, and how often users and roles have changed."""
        await self._reads.barrier()
        reply = AuthStatusResponse(enabled=self._access.is_on, authRevision=self._store.revision)
        self._headers.fill(reply.header)
        return reply

    async def UserAdd(self, request: AuthUserAddRequest, call: Call) -> AuthUserAddResponse:
        """Add a user; only a hash of the password reaches the log."""
        hashed = AuthUserAddRequest(name=request.name, options=request.options)
        if not request.options.no_password:
            hashed.hashedPassword = await self._hashed(request.password)
        reply: AuthUserAddResponse = await self._change("auth_user_add", hashed, call)
        return reply

    async def UserChangePassword(
        self, request: AuthUserChangePasswordRequest, call: Call
    ) -> AuthUserChangePasswordResponse:
        """Change a password, which logs the user out everywhere."""
        hashed = AuthUserChangePasswordRequest(
            name=request.name, hashedPassword=request.hashedPassword
        )
        if request.password:
            hashed.hashedPassword = await self._hashed(request.password)
        field = "auth_user_change_password"
        reply: AuthUserChangePasswordResponse = await self._change(field, hashed, call)
        return reply

    async def _hashed(self, password: str) -> str:
        return base64.b64encode(await self._passwords.hashed(password)).decode()

    async def UserGet(self, request: AuthUserGetRequest, call: Call) -> AuthUserGetResponse:
        """Return the roles of a user: anyone's to root, one's own to everybody."""
        await self._reads.barrier()
        if request.name != call.user.name:
            self._access.authorizer.check_root(call.user)
        reply = AuthUserGetResponse(roles=self._store.user(request.name).roles)
        self._headers.fill(reply.header)
        return reply

    async def UserList(self, request: AuthUserListRequest, call: Call) -> AuthUserListResponse:
        """Return the names of all users."""
        await self._reads.barrier()
        self._access.authorizer.check_root(call.user)
        reply = AuthUserListResponse(users=self._store.user_names)
        self._headers.fill(reply.header)
        return reply

    async def RoleGet(self, request: AuthRoleGetRequest, call: Call) -> AuthRoleGetResponse:
        """Return the permissions of a role: any to root, those of one's own roles to everybody."""
        await self._reads.barrier()
        if not self._store.has_role(call.user.name, request.role):
            self._access.authorizer.check_root(call.user)
        role = self._store.role(request.role)
        permissions = [_ALL_KEYS] if request.role == ROOT_NAME else role.keyPermission
        reply = AuthRoleGetResponse(perm=permissions)
        self._headers.fill(reply.header)
        return reply

    async def RoleList(self, request: AuthRoleListRequest, call: Call) -> AuthRoleListResponse:
        """Return the names of all roles."""
        await self._reads.barrier()
        self._access.authorizer.check_root(call.user)
        reply = AuthRoleListResponse(roles=self._store.role_names)
        self._headers.fill(reply.header)
        return reply
