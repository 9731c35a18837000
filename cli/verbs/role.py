"""The ``role`` commands."""

from typing import Final

import click

from ...client.keys import bytes_of
from ...protos import authpb, rpcs
from ...protos import etcdserverpb as pb
from ..exits import BadArguments
from ..flags import Verb, Verbs
from ..session import Session, with_session
from .arguments import check_count, check_names, check_utf_8
from .changes import change
from .permissions import describe_range, print_names, print_role, range_of

_PERMISSION_TYPES: Final = {
    "read": authpb.Permission.READ,
    "write": authpb.Permission.WRITE,
    "readwrite": authpb.Permission.READWRITE,
}


@click.group(cls=Verbs)
def role() -> None:
    """Manage roles and their permissions."""


@role.command(cls=Verb)
@click.argument("words", nargs=-1, metavar="NAME")
@with_session
def add(session: Session, words: tuple[str, ...]) -> None:
    """Add a role.

    The role has no permissions until you run 'role grant-permission'.
    """
    check_names(words, 1, "role add command requires role name as its argument")
    change(
        session,
        rpcs.AUTH_ROLE_ADD,
        pb.AuthRoleAddRequest(name=words[0]),
        f"Role {words[0]} created",
    )


@role.command(cls=Verb)
@click.argument("words", nargs=-1, metavar="NAME")
@with_session
def delete(session: Session, words: tuple[str, ...]) -> None:
    """Delete a role, and revoke it from all users."""
    check_names(words, 1, "role delete command requires role name as its argument")
    change(
        session,
        rpcs.AUTH_ROLE_DELETE,
        pb.AuthRoleDeleteRequest(role=words[0]),
        f"Role {words[0]} deleted",
    )


@role.command("list", cls=Verb)
@click.argument("words", nargs=-1, metavar="")
@with_session
def list_(session: Session, words: tuple[str, ...]) -> None:
    """List all roles."""
    check_count(words, 0, 0, "role list command requires no arguments")
    reply = session.etcd.call(rpcs.AUTH_ROLE_LIST, pb.AuthRoleListRequest())
    print_names(session, reply, reply.roles)


@role.command(cls=Verb)
@click.argument("words", nargs=-1, metavar="NAME")
@with_session
def get(session: Session, words: tuple[str, ...]) -> None:
    """Show a role's permissions."""
    check_names(words, 1, "role get command requires role name as its argument")
    print_role(session, words[0])


@role.command("grant-permission", cls=Verb)
@click.argument("words", nargs=-1, metavar="NAME read|write|readwrite KEY [RANGE_END]")
@click.option("--prefix", is_flag=True, help="Grant access to all keys with the prefix KEY.")
@click.option(
    "--from-key", is_flag=True, help="Grant access to all keys greater than or equal to KEY."
)
@with_session
def grant_permission(
    session: Session, words: tuple[str, ...], prefix: bool, from_key: bool
) -> None:
    """Grant a role access to a key or a range of keys.

    With RANGE_END, the permission covers all keys from KEY up to, but not including, RANGE_END.

    \b
    Example:
      pinwheel role grant-permission app readwrite --prefix config/
    """
    message = "role grant command requires role name, permission type, and key [endkey]"
    check_count(words, 3, len(words), message)
    name, kind, *keys = words
    check_utf_8(name)
    if kind.lower() not in _PERMISSION_TYPES:
        raise BadArguments(f"invalid permission type: {kind}; use read, write or readwrite")
    key, end = range_of(keys, prefix=prefix, from_key=from_key)
    permission = authpb.Permission(permType=_PERMISSION_TYPES[kind.lower()], key=key, range_end=end)
    request = pb.AuthRoleGrantPermissionRequest(name=name, perm=permission)
    change(session, rpcs.AUTH_ROLE_GRANT_PERMISSION, request, f"Role {name} updated")


@role.command("revoke-permission", cls=Verb)
@click.argument("words", nargs=-1, metavar="NAME KEY [RANGE_END]")
@click.option("--prefix", is_flag=True, help="Revoke a permission granted with --prefix.")
@click.option("--from-key", is_flag=True, help="Revoke a permission granted with --from-key.")
@with_session
def revoke_permission(
    session: Session, words: tuple[str, ...], prefix: bool, from_key: bool
) -> None:
    """Revoke a permission from a role.

    The key or range must be the same as when the permission was granted.
    """
    message = "role revoke-permission command requires role name and key [endkey]"
    check_count(words, 2, len(words), message)
    name, *keys = words
    check_utf_8(name)
    key, end = range_of(keys, prefix=prefix, from_key=from_key)
    request = pb.AuthRoleRevokePermissionRequest(role=name, key=key, range_end=end)
    text = f"Permission of {describe_range(bytes_of(keys[0]), end)} is revoked from role {name}"
    change(session, rpcs.AUTH_ROLE_REVOKE_PERMISSION, request, text)
