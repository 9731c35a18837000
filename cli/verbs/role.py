"""``role``: roles and their permissions."""

from __future__ import annotations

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
from .permissions import as_text, print_names, print_role, range_of

_KINDS: Final = {
    "read": authpb.Permission.READ,
    "write": authpb.Permission.WRITE,
    "readwrite": authpb.Permission.READWRITE,
}


@click.group(cls=Verbs, short_help="Manage roles and permissions.")
def role() -> None:
    """Manage roles: which keys their users may read and write."""


@role.command(cls=Verb, short_help="Add a role.")
@click.argument("words", nargs=-1, metavar="NAME")
@with_session
def add(session: Session, words: tuple[str, ...]) -> None:
    """Add a role, without permissions yet: see role grant-permission."""
    check_names(words, 1, "role add command requires role name as its argument")
    change(
        session,
        rpcs.AUTH_ROLE_ADD,
        pb.AuthRoleAddRequest(name=words[0]),
        f"Role {words[0]} created",
    )


@role.command(cls=Verb, short_help="Delete a role.")
@click.argument("words", nargs=-1, metavar="NAME")
@with_session
def delete(session: Session, words: tuple[str, ...]) -> None:
    """Delete a role, and take it from all users."""
    check_names(words, 1, "role delete command requires role name as its argument")
    change(
        session,
        rpcs.AUTH_ROLE_DELETE,
        pb.AuthRoleDeleteRequest(role=words[0]),
        f"Role {words[0]} deleted",
    )


@role.command("list", cls=Verb, short_help="List the roles.")
@click.argument("words", nargs=-1, metavar="")
@with_session
def list_(session: Session, words: tuple[str, ...]) -> None:
    """List the roles."""
    check_count(words, 0, 0, "role list command requires no arguments")
    reply = session.etcd.call(rpcs.AUTH_ROLE_LIST, pb.AuthRoleListRequest())
    print_names(session, reply, reply.roles)


@role.command(cls=Verb, short_help="Show what a role may do.")
@click.argument("words", nargs=-1, metavar="NAME")
@with_session
def get(session: Session, words: tuple[str, ...]) -> None:
    """Show which keys a role may read and write."""
    check_names(words, 1, "role get command requires role name as its argument")
    print_role(session, words[0])


@role.command("grant-permission", cls=Verb, short_help="Let a role read or write keys.")
@click.argument("words", nargs=-1, metavar="NAME read|write|readwrite KEY [RANGE_END]")
@click.option("--prefix", is_flag=True, help="For the keys that start with KEY.")
@click.option("--from-key", is_flag=True, help="For all keys from KEY on.")
@with_session
def grant_permission(
    session: Session, words: tuple[str, ...], prefix: bool, from_key: bool
) -> None:
    """Let a role read or write a key, or the range from KEY to RANGE_END, which is not included."""
    needed = "role grant command requires role name, permission type, and key [endkey]"
    check_count(words, 3, len(words), needed)
    name, kind, *keys = words
    check_utf_8(name)
    if kind.lower() not in _KINDS:
        raise BadArguments(f"invalid permission type: {kind}; read, write or readwrite is needed")
    key, end = range_of(keys, prefix=prefix, from_key=from_key)
    permission = authpb.Permission(permType=_KINDS[kind.lower()], key=key, range_end=end)
    request = pb.AuthRoleGrantPermissionRequest(name=name, perm=permission)
    change(session, rpcs.AUTH_ROLE_GRANT_PERMISSION, request, f"Role {name} updated")


@role.command("revoke-permission", cls=Verb, short_help="Take a permission back.")
@click.argument("words", nargs=-1, metavar="NAME KEY [RANGE_END]")
@click.option("--prefix", is_flag=True, help="The one for the keys that start with KEY.")
@click.option("--from-key", is_flag=True, help="The one for all keys from KEY on.")
@with_session
def revoke_permission(
    session: Session, words: tuple[str, ...], prefix: bool, from_key: bool
) -> None:
    """Take a permission back, named by the range for which it was granted."""
    needed = "role revoke-permission command requires role name and key [endkey]"
    check_count(words, 2, len(words), needed)
    name, *keys = words
    check_utf_8(name)
    key, end = range_of(keys, prefix=prefix, from_key=from_key)
    request = pb.AuthRoleRevokePermissionRequest(role=name, key=key, range_end=end)
    text = f"Permission of {as_text(bytes_of(keys[0]), end)} is revoked from role {name}"
    change(session, rpcs.AUTH_ROLE_REVOKE_PERMISSION, request, text)
