"""The parts of applying an auth entry in which etcd and earlier bundled members differ.

The base class does what etcd does. :class:`LegacyAuthRules` replays the logs of bundled members
before 1.0.0. :mod:`..apply.rules` selects between them.
"""

import base64
import hashlib
import re
from bisect import bisect_left, insort
from collections.abc import Sequence
from operator import attrgetter
from typing import Final, TypeAlias

lazy import bcrypt

from ...protos import etcdserverpb as pb
from ...protos.authpb import Permission
from ...protos.errors import NO_PASSWORD_USER, Code, Refusal, Refused
from .keys import PermittedKeys
from .names import encode_name, is_utf8
from .permission_order import with_permission

PasswordRequest: TypeAlias = pb.AuthUserAddRequest | pb.AuthUserChangePasswordRequest

READ_TYPES: Final = (Permission.READ, Permission.READWRITE)
WRITE_TYPES: Final = (Permission.WRITE, Permission.READWRITE)
MAX_PASSWORD_BYTES: Final = 72
"""bcrypt's limit."""
_BASE64: Final = re.compile(rb"[A-Za-z0-9+/]*={0,2}")
_DEFAULT_BCRYPT_PREFIX: Final = b"$2b$10$"
_KEY: Final = attrgetter("key")


class AuthRules:
    """etcd's behavior."""

    max_name_bytes = 32_768
    """bbolt's key limit. An etcd exits when it applies an entry that adds a longer name."""

    def check_name_length(self, name: str) -> None:
        """Raise ``Refused`` if the name of a new user or role is too long."""
        if len(encode_name(name)) > self.max_name_bytes:
            limit = self.max_name_bytes
            text = f"etcdserver: the name of a user or role is longer than {limit} bytes"
            raise Refused(Refusal(Code.INVALID_ARGUMENT, text))

    def password_hash(self, request: PasswordRequest, revision: int) -> bytes:
        """Return the password hash that an entry sets at this auth revision.

        Raises:
            Refused: The entry has no usable password. etcd reports that as NO_PASSWORD_USER.
        """
        if request.password and not request.hashedPassword:
            return _hash_plaintext(encode_name(request.password), request.name, revision)
        # Go's decoder skips line breaks and requires exact padding.
        encoded = encode_name(request.hashedPassword).translate(None, b"\r\n")
        if len(encoded) % 4 or not _BASE64.fullmatch(encoded):
            raise Refused(NO_PASSWORD_USER)
        return base64.b64decode(encoded)

    def skips(self, request: pb.AuthUserChangePasswordRequest) -> bool:
        """Return whether a password change has no effect, whatever the user's options."""
        return False

    def grant(self, permissions: Sequence[Permission], granted: Permission) -> list[Permission]:
        """Return a role's permissions after a grant.

        etcd compares only the first permission with the same key. If that one has another end, the
        grant is added, even if the role already has a permission for the same range.
        """
        new = Permission(permType=granted.permType, key=granted.key, range_end=granted.range_end)
        at = bisect_left(permissions, new.key, key=_KEY)
        if at < len(permissions) and has_same_range(permissions[at], new):
            return [*permissions[:at], new, *permissions[at + 1 :]]
        return with_permission(permissions, new)

    def permits(self, keys: PermittedKeys, key: bytes, range_end: bytes) -> bool:
        """Return whether `keys` gives access to a key or range."""
        return keys.covers(key, range_end)


class LegacyAuthRules(AuthRules):
    """The behavior of bundled members up to release 68782b6. It must never change."""

    max_name_bytes = 511

    def password_hash(self, request: PasswordRequest, revision: int) -> bytes:
        """Ignore a plaintext password, and decode the hash with Python's rules."""
        try:
            return base64.b64decode(request.hashedPassword, validate=True)
        except ValueError:
            raise Refused(NO_PASSWORD_USER) from None

    def skips(self, request: pb.AuthUserChangePasswordRequest) -> bool:
        """Skip an entry whose password or hash is not UTF-8."""
        return not (is_utf8(request.password) and is_utf8(request.hashedPassword))

    def grant(self, permissions: Sequence[Permission], granted: Permission) -> list[Permission]:
        """Replace the first permission for the same range, or insert after all equal keys."""
        result = list(permissions)
        for at, each in enumerate(result):
            if has_same_range(each, granted):
                result[at] = granted
                return result
        insort(result, granted, key=_KEY)
        return result

    def permits(self, keys: PermittedKeys, key: bytes, range_end: bytes) -> bool:
        """Treat an inverted range like its key alone."""
        return keys.union.covers(key, range_end)


ETCD_RULES: Final = AuthRules()
LEGACY_RULES: Final = LegacyAuthRules()


def has_same_range(one: Permission, other: Permission | pb.AuthRoleRevokePermissionRequest) -> bool:
    """Return whether both have the same key and range end."""
    return one.key == other.key and one.range_end == other.range_end


def exceeds(permissions: Sequence[Permission], granted: Permission) -> bool:
    """Return whether a permission for exactly the range of `granted` allows more than it does."""
    return any(
        each.permType in types and granted.permType not in types
        for each in permissions
        if has_same_range(each, granted)
        for types in (READ_TYPES, WRITE_TYPES)
    )


def _hash_plaintext(password: bytes, name: str, revision: int) -> bytes:
    """Hash the plaintext password of an entry that etcd 3.4 or earlier wrote.

    This blocks the apply loop, as it does in etcd. The salt is derived from the entry, so that
    replaying the log gives the same record.
    """
    if len(password) > MAX_PASSWORD_BYTES:
        raise Refused(NO_PASSWORD_USER)
    digest = hashlib.sha256(b"%d %b" % (revision, encode_name(name))).hexdigest()
    # A salt has 22 Base64 digits. The last one carries only two bits, and "." is zero.
    return bcrypt.hashpw(password, _DEFAULT_BCRYPT_PREFIX + digest[:21].encode() + b".")
