"""The Auth service: login, and the management of users and roles.

Requests and responses may be raw messages; see :mod:`..auth.names`.
"""

import asyncio
import base64
from collections.abc import Mapping, Sequence
from functools import partial
from typing import Any, Final

from ...protos import authpb, rpcs
from ...protos.errors import PERMISSION_NOT_GRANTED, Code, Refusal, Refused
from ...protos.etcdserverpb import (
    AuthenticateRequest,
    AuthenticateResponse,
    AuthRoleAddRequest,
    AuthRoleAddResponse,
    AuthRoleGetRequest,
    AuthRoleGetResponse,
    AuthRoleGrantPermissionRequest,
    AuthRoleGrantPermissionResponse,
    AuthRoleListRequest,
    AuthRoleListResponse,
    AuthRoleRevokePermissionRequest,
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
)
from ...protos.rpc import Rpc
from ..auth.keys import FROM_KEY, is_well_formed
from ..auth.names import build, decode_name, encode_name, entry_for, parse_either, strings_of
from ..auth.rules import exceeds, has_same_range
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
    rpcs.AUTH_ROLE_DELETE: "auth_role_delete",
    rpcs.AUTH_ROLE_REVOKE_PERMISSION: "auth_role_revoke_permission",
}
"""The RPCs that propose their request unchanged, and the log entry field for each."""
_ALL_KEYS: Final = authpb.Permission(permType=authpb.Permission.READWRITE, range_end=FROM_KEY)
"""The permission that etcd reports for the root role."""
_END_OF_LISTED_ROLES: Final = b"\xff"
"""etcd lists only the roles that sort before this name."""
_GRANT_ATTEMPTS: Final = 3
GRANT_CONFLICT: Final = Refusal(
    Code.ABORTED,
    "etcdserver: the permission was changed concurrently; check the role and grant it again",
)


class Auth:
    """The Auth service.

    Changes are authorized when their entries are applied. Reads are authorized here.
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
        """Return the service's RPCs."""
        handlers: dict[Rpc[Any, Any], Any] = {
            **{rpc: partial(self._change, field) for rpc, field in _CHANGES.items()},
            rpcs.AUTH_AUTHENTICATE: self.Authenticate,
            rpcs.AUTH_AUTH_STATUS: self.AuthStatus,
            rpcs.AUTH_USER_ADD: self.UserAdd,
            rpcs.AUTH_USER_CHANGE_PASSWORD: self.UserChangePassword,
            rpcs.AUTH_USER_GET: self.UserGet,
            rpcs.AUTH_USER_LIST: self.UserList,
            rpcs.AUTH_ROLE_ADD: self.RoleAdd,
            rpcs.AUTH_ROLE_GET: self.RoleGet,
            rpcs.AUTH_ROLE_GRANT_PERMISSION: self.RoleGrantPermission,
            rpcs.AUTH_ROLE_LIST: self.RoleList,
        }
        return tuple(
            Method(rpc, serve, parse=partial(parse_either, rpc.request))
            for rpc, serve in handlers.items()
        )

    def _propose(self, field: str, request: Any, call: Call) -> asyncio.Future[Any]:
        for text in strings_of(request):
            self._access.check_proposable(text)
        return self._proposals.propose(call.user.signed(entry_for(field, request)))

    async def _change(self, field: str, request: Any, call: Call) -> Any:
        response = await self._propose(field, request, call)
        self._headers.fill(response.header)
        return response

    async def Authenticate(self, request: AuthenticateRequest, call: Call) -> AuthenticateResponse:
        """Return a token for a user name and password."""
        name, password = decode_name(request.name), decode_name(request.password)
        response = await self._access.log_in(name, password)
        self._headers.fill(response.header)
        return response

    async def AuthStatus(self, request: AuthStatusRequest, call: Call) -> AuthStatusResponse:
        """Return whether authentication is enabled, and the auth revision."""
        await self._reads.barrier()
        response = AuthStatusResponse(enabled=self._access.is_on, authRevision=self._store.revision)
        self._headers.fill(response.header)
        return response

    async def UserAdd(self, request: AuthUserAddRequest, call: Call) -> AuthUserAddResponse:
        """Add a user. Only a hash of the password reaches the log."""
        name = decode_name(request.name)
        self._store.rules.check_name_length(name)
        hashed = "" if request.options.no_password else await self._hashed(request.password)
        add = build(AuthUserAddRequest, name=name, hashedPassword=hashed)
        add.options.CopyFrom(request.options)
        response: AuthUserAddResponse = await self._change("auth_user_add", add, call)
        return response

    async def UserChangePassword(
        self, request: AuthUserChangePasswordRequest, call: Call
    ) -> AuthUserChangePasswordResponse:
        """Change a password, which invalidates the user's simple tokens."""
        name, hashed = decode_name(request.name), decode_name(request.hashedPassword)
        if request.password:
            hashed = await self._hashed(request.password)
        change = build(AuthUserChangePasswordRequest, name=name, hashedPassword=hashed)
        field = "auth_user_change_password"
        response: AuthUserChangePasswordResponse = await self._change(field, change, call)
        return response

    async def _hashed(self, password: str | bytes) -> str:
        return base64.b64encode(await self._passwords.hashed(decode_name(password))).decode()

    async def UserGet(self, request: AuthUserGetRequest, call: Call) -> AuthUserGetResponse:
        """Return a user's roles. Only root may ask about another user."""
        await self._reads.barrier()
        if decode_name(request.name) != call.user.name:
            self._access.authorizer.check_root(call.user)
        response = build(AuthUserGetResponse, roles=self._store.user(request.name).roles)
        self._headers.fill(response.header)
        return response

    async def UserList(self, request: AuthUserListRequest, call: Call) -> AuthUserListResponse:
        """Return the names of all users."""
        await self._reads.barrier()
        self._access.authorizer.check_root(call.user)
        response = build(AuthUserListResponse, users=self._store.user_names)
        self._headers.fill(response.header)
        return response

    async def RoleAdd(self, request: AuthRoleAddRequest, call: Call) -> AuthRoleAddResponse:
        """Add a role."""
        self._store.rules.check_name_length(decode_name(request.name))
        response: AuthRoleAddResponse = await self._change("auth_role_add", request, call)
        return response

    async def RoleGet(self, request: AuthRoleGetRequest, call: Call) -> AuthRoleGetResponse:
        """Return a role's permissions. Only root may ask about a role that it does not have."""
        await self._reads.barrier()
        name = decode_name(request.role)
        if not self._store.has_role(call.user.name, name):
            self._access.authorizer.check_root(call.user)
        role = self._store.role(name)
        permissions = [_ALL_KEYS] if name == ROOT_NAME else role.keyPermission
        response = AuthRoleGetResponse(perm=permissions)
        self._headers.fill(response.header)
        return response

    async def RoleList(self, request: AuthRoleListRequest, call: Call) -> AuthRoleListResponse:
        """Return the names of all roles."""
        await self._reads.barrier()
        self._access.authorizer.check_root(call.user)
        names = [
            each for each in self._store.role_names if encode_name(each) < _END_OF_LISTED_ROLES
        ]
        response = build(AuthRoleListResponse, roles=names)
        self._headers.fill(response.header)
        return response

    async def RoleGrantPermission(
        self, request: AuthRoleGrantPermissionRequest, call: Call
    ) -> AuthRoleGrantPermissionResponse:
        """Grant a permission. On success, the role's permissions for that range allow no more.

        Applying a grant can leave an earlier permission for the same range in effect; see
        :meth:`.AuthRules.grant`. If that would defeat an attempt to lower the permission, the range
        is revoked first. The result is verified, because this member's state may have been stale.
        """
        granted = request.perm
        for _ in range(_GRANT_ATTEMPTS):
            must_revoke = is_well_formed(granted.key, granted.range_end) and exceeds(
                self._store.rules.grant(self._permissions(request.name), granted), granted
            )
            response: AuthRoleGrantPermissionResponse = await (
                self._revoke_and_grant(request, call)
                if must_revoke
                else self._propose("auth_role_grant_permission", request, call)
            )
            result = self._permissions(request.name)
            is_lost = must_revoke and not any(has_same_range(each, granted) for each in result)
            if not is_lost and not exceeds(result, granted):
                self._headers.fill(response.header)
                return response
        raise Refused(GRANT_CONFLICT)

    def _permissions(self, role_name: str | bytes) -> list[authpb.Permission]:
        role = self._store.find_role(role_name)
        return [] if role is None else list(role.keyPermission)

    async def _revoke_and_grant(self, request: AuthRoleGrantPermissionRequest, call: Call) -> Any:
        """Propose both entries at once, so that canceling the call cannot separate them."""
        revoke = build(AuthRoleRevokePermissionRequest, role=decode_name(request.name))
        revoke.key, revoke.range_end = request.perm.key, request.perm.range_end
        results: Sequence[object] = await asyncio.gather(
            self._propose("auth_role_revoke_permission", revoke, call),
            self._propose("auth_role_grant_permission", request, call),
            return_exceptions=True,
        )
        revoked, granted = results
        if isinstance(granted, BaseException):
            raise granted
        was_absent = isinstance(revoked, Refused) and revoked.refusal is PERMISSION_NOT_GRANTED
        if isinstance(revoked, BaseException) and not was_absent:
            raise revoked
        return granted
