# Generated from client/aio/auth.py by client/regenerate.py: edit that file.
"""The Auth API: users, roles and permissions."""

from ..arguments import Duration
from ..core.service_base import ServiceBase
from ..keys import KeyLike
from ..operations import auth
from ..operations.auth import AuthStatus, Permission
from .drivers.core import SyncCore


class Auth(ServiceBase[SyncCore]):
    """Management of users, roles and permissions, available as ``client.auth``.

    Permissions are granted to roles, and roles are granted to users. The ``root`` role has every
    permission. While authentication is enabled, these methods require the ``root`` role unless
    noted otherwise.
    """

    def status(self, *, timeout: Duration | None = None) -> AuthStatus:
        """Check whether authentication is enabled.

        etcd 3.4 does not have this RPC. Up to etcd 3.6, only root may call it.

        Args:
            timeout: Timeout in seconds, including retries. None uses the client's ``timeout``.

        Returns:
            Whether authentication is enabled, and the auth revision.
        """
        return self._core.execute(auth.status, timeout=timeout)

    def enable(self, *, timeout: Duration | None = None) -> None:
        """Enable authentication.

        From then on, the cluster rejects clients without a password or a client certificate,
        including this client.

        Args:
            timeout: Timeout in seconds, including retries. None uses the client's ``timeout``.

        Raises:
            Refused: The ``root`` user does not exist or does not have the ``root`` role.
        """
        self._core.execute(auth.enable, timeout=timeout)

    def disable(self, *, timeout: Duration | None = None) -> None:
        """Disable authentication. Users, roles and permissions are kept.

        Args:
            timeout: Timeout in seconds, including retries. None uses the client's ``timeout``.
        """
        self._core.execute(auth.disable, timeout=timeout)

    def users(self, *, timeout: Duration | None = None) -> tuple[str, ...]:
        """List all users.

        Args:
            timeout: Timeout in seconds, including retries. None uses the client's ``timeout``.

        Returns:
            The user names.
        """
        return self._core.execute(auth.users, timeout=timeout)

    def add_user(
        self, name: str, password: str | None = None, *, timeout: Duration | None = None
    ) -> None:
        """Add a user. The user has no permissions until you call :meth:`grant_role`.

        Args:
            name: The user name.
            password: The password. None creates a user who authenticates with a client certificate
                whose common name is ``name``.
            timeout: Timeout in seconds, including retries. None uses the client's ``timeout``.

        Raises:
            Refused: The user already exists.
        """
        self._core.execute(auth.add_user, name, password, timeout=timeout)

    def set_password(self, name: str, password: str, *, timeout: Duration | None = None) -> None:
        """Change a user's password, which invalidates all of the user's tokens.

        Args:
            name: The user name.
            password: The new password.
            timeout: Timeout in seconds, including retries. None uses the client's ``timeout``.

        Raises:
            Refused: The user does not exist.
        """
        self._core.execute(auth.set_password, name, password, timeout=timeout)

    def remove_user(self, name: str, *, timeout: Duration | None = None) -> None:
        """Remove a user.

        Args:
            name: The user name.
            timeout: Timeout in seconds, including retries. None uses the client's ``timeout``.

        Raises:
            Refused: The user does not exist, or is ``root`` while authentication is enabled.
        """
        self._core.execute(auth.remove_user, name, timeout=timeout)

    def roles_of(self, user: str, *, timeout: Duration | None = None) -> tuple[str, ...]:
        """List a user's roles. Any user may list their own.

        Args:
            user: The user name.
            timeout: Timeout in seconds, including retries. None uses the client's ``timeout``.

        Returns:
            The role names.

        Raises:
            Refused: The user does not exist.
        """
        return self._core.execute(auth.roles_of, user, timeout=timeout)

    def grant_role(self, user: str, role: str, *, timeout: Duration | None = None) -> None:
        """Grant a role to a user. This has no effect if the user already has the role.

        Args:
            user: The user name.
            role: The role name.
            timeout: Timeout in seconds, including retries. None uses the client's ``timeout``.

        Raises:
            Refused: The user or the role does not exist.
        """
        self._core.execute(auth.grant_role, user, role, timeout=timeout)

    def revoke_role(self, user: str, role: str, *, timeout: Duration | None = None) -> None:
        """Revoke a role from a user.

        Args:
            user: The user name.
            role: The role name.
            timeout: Timeout in seconds, including retries. None uses the client's ``timeout``.

        Raises:
            Refused: The user does not have the role.
        """
        self._core.execute(auth.revoke_role, user, role, timeout=timeout)

    def roles(self, *, timeout: Duration | None = None) -> tuple[str, ...]:
        """List all roles.

        Args:
            timeout: Timeout in seconds, including retries. None uses the client's ``timeout``.

        Returns:
            The role names.
        """
        return self._core.execute(auth.roles, timeout=timeout)

    def add_role(self, name: str, *, timeout: Duration | None = None) -> None:
        """Add a role. The role has no permissions until you call :meth:`grant_permission`.

        Args:
            name: The role name.
            timeout: Timeout in seconds, including retries. None uses the client's ``timeout``.

        Raises:
            Refused: The role already exists.
        """
        self._core.execute(auth.add_role, name, timeout=timeout)

    def remove_role(self, name: str, *, timeout: Duration | None = None) -> None:
        """Remove a role and revoke it from all users.

        Args:
            name: The role name.
            timeout: Timeout in seconds, including retries. None uses the client's ``timeout``.

        Raises:
            Refused: The role does not exist.
        """
        self._core.execute(auth.remove_role, name, timeout=timeout)

    def permissions_of(
        self, role: str, *, timeout: Duration | None = None
    ) -> tuple[Permission, ...]:
        """List a role's permissions. Any user may query a role that they have.

        Args:
            role: The role name.
            timeout: Timeout in seconds, including retries. None uses the client's ``timeout``.

        Returns:
            One permission for each key or range.

        Raises:
            Refused: The role does not exist.
        """
        return self._core.execute(auth.permissions_of, role, timeout=timeout)

    def grant_permission(
        self,
        role: str,
        key: KeyLike,
        *,
        range_end: KeyLike | None = None,
        prefix: bool = False,
        from_key: bool = False,
        read: bool = True,
        write: bool = True,
        timeout: Duration | None = None,
    ) -> None:
        """Grant a role access to a key or a range of keys.

        This replaces any permission that the role has for the same range.

        Args:
            role: The role name.
            key: The key, or the start of the range. The ``namespace`` setting does not apply.
            range_end: Exclusive end of the range. None selects only ``key``.
            prefix: Select all keys that start with ``key``.
            from_key: Select all keys greater than or equal to ``key``.
            read: Allow reads.
            write: Allow writes.
            timeout: Timeout in seconds, including retries. None uses the client's ``timeout``.

        Raises:
            InvalidArgument: Both ``read`` and ``write`` are false.
            Refused: The role does not exist.
        """
        self._core.execute(
            auth.grant_permission,
            role,
            key,
            range_end=range_end,
            prefix=prefix,
            from_key=from_key,
            read=read,
            write=write,
            timeout=timeout,
        )

    def revoke_permission(
        self,
        role: str,
        key: KeyLike,
        *,
        range_end: KeyLike | None = None,
        prefix: bool = False,
        from_key: bool = False,
        timeout: Duration | None = None,
    ) -> None:
        """Revoke a role's permission for a key or a range of keys.

        Args:
            role: The role name.
            key: The key, or the start of the range. The ``namespace`` setting does not apply.
            range_end: Exclusive end of the range. None selects only ``key``.
            prefix: Select all keys that start with ``key``.
            from_key: Select all keys greater than or equal to ``key``.
            timeout: Timeout in seconds, including retries. None uses the client's ``timeout``.

        Raises:
            Refused: The role has no permission for exactly this range.
        """
        self._core.execute(
            auth.revoke_permission,
            role,
            key,
            range_end=range_end,
            prefix=prefix,
            from_key=from_key,
            timeout=timeout,
        )


__generated__ = True  # for process/reentrancy.py
