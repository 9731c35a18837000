"""``user``: users, their passwords and roles."""

from __future__ import annotations

import click

from ...protos import authpb, rpcs
from ...protos import etcdserverpb as pb
from .. import passwords
from ..exits import BadArguments
from ..flags import Verb, Verbs
from ..session import Session, with_session
from .arguments import check_count, check_names, check_utf_8
from .changes import change
from .permissions import print_names, print_role

_interactive = click.option(
    "--interactive/--no-interactive",
    default=True,
    help="Ask for the password at the terminal; =false: read it from standard input.",
)


@click.group(cls=Verbs, short_help="Manage users.")
def user() -> None:
    """Manage users: their passwords and roles."""


@user.command(cls=Verb, short_help="Add a user.")
@click.argument("words", nargs=-1, metavar="NAME[:PASSWORD]")
@_interactive
@click.option("--new-user-password", default="", help="The password. Other programs can see it.")
@click.option("--no-password", is_flag=True, help="Let only a certificate name this user.")
@with_session
def add(
    session: Session,
    words: tuple[str, ...],
    interactive: bool,
    new_user_password: str,
    no_password: bool,
) -> None:
    """Add a user, who may do nothing yet: see user grant-role.

    The password is asked for, unless it is given in one of the other ways.
    """
    check_names(words, 1, "user add command requires user name as its argument")
    check_utf_8(new_user_password)
    name, colon, password = words[0], "", new_user_password
    if not new_user_password and not no_password:
        name, colon, password = words[0].partition(":")
        if not name:
            raise BadArguments("empty user name is not allowed")
        if not colon:
            password = _new_password(session, name, interactive)
    is_without = no_password and not new_user_password
    request = pb.AuthUserAddRequest(
        name=name, password=password, options=authpb.UserAddOptions(no_password=is_without)
    )
    change(session, rpcs.AUTH_USER_ADD, request, f"User {name} created")


@user.command(cls=Verb, short_help="Change a user's password.")
@click.argument("words", nargs=-1, metavar="NAME")
@_interactive
@with_session
def passwd(session: Session, words: tuple[str, ...], interactive: bool) -> None:
    """Change a user's password, which is asked for."""
    check_names(words, 1, "user passwd command requires user name as its argument")
    password = _new_password(session, words[0], interactive)
    request = pb.AuthUserChangePasswordRequest(name=words[0], password=password)
    change(session, rpcs.AUTH_USER_CHANGE_PASSWORD, request, "Password updated")


def _new_password(session: Session, name: str, interactive: bool) -> str:
    if interactive:
        return passwords.ask_twice(name)
    return passwords.read(login_follows=passwords.prompts_for_login(session.flags))


@user.command(cls=Verb, short_help="Delete a user.")
@click.argument("words", nargs=-1, metavar="NAME")
@with_session
def delete(session: Session, words: tuple[str, ...]) -> None:
    """Delete a user."""
    check_names(words, 1, "user delete command requires user name as its argument")
    request = pb.AuthUserDeleteRequest(name=words[0])
    change(session, rpcs.AUTH_USER_DELETE, request, f"User {words[0]} deleted")


@user.command("list", cls=Verb, short_help="List the users.")
@click.argument("words", nargs=-1, metavar="")
@with_session
def list_(session: Session, words: tuple[str, ...]) -> None:
    """List the users."""
    check_count(words, 0, 0, "user list command requires no arguments")
    reply = session.etcd.call(rpcs.AUTH_USER_LIST, pb.AuthUserListRequest())
    print_names(session, reply, reply.users)


@user.command(cls=Verb, short_help="Show a user's roles.")
@click.argument("words", nargs=-1, metavar="NAME")
@click.option("--detail", is_flag=True, help="Show what the roles may do.")
@with_session
def get(session: Session, words: tuple[str, ...], detail: bool) -> None:
    """Show a user's roles."""
    check_names(words, 1, "user get command requires user name as its argument")
    out = session.out
    reply = session.etcd.call(rpcs.AUTH_USER_GET, pb.AuthUserGetRequest(name=words[0]))
    if not detail:
        roles = "".join(f" {role}" for role in reply.roles)
        out.reply(reply, lambda: out.text(f"User: {words[0]}", f"Roles:{roles}"))
        return
    out.text(f"User: {words[0]}")
    for role in reply.roles:
        out.line()
        print_role(session, role)


@user.command("grant-role", cls=Verb, short_help="Give a user a role.")
@click.argument("words", nargs=-1, metavar="NAME ROLE")
@with_session
def grant_role(session: Session, words: tuple[str, ...]) -> None:
    """Give a user a role."""
    check_names(words, 2, "user grant command requires user name and role name as its argument")
    name, role = words
    request = pb.AuthUserGrantRoleRequest(user=name, role=role)
    change(session, rpcs.AUTH_USER_GRANT_ROLE, request, f"Role {role} is granted to user {name}")


@user.command("revoke-role", cls=Verb, short_help="Take a role from a user.")
@click.argument("words", nargs=-1, metavar="NAME ROLE")
@with_session
def revoke_role(session: Session, words: tuple[str, ...]) -> None:
    """Take a role from a user."""
    check_names(words, 2, "user revoke-role requires user name and role name as its argument")
    name, role = words
    request = pb.AuthUserRevokeRoleRequest(name=name, role=role)
    change(session, rpcs.AUTH_USER_REVOKE_ROLE, request, f"Role {role} is revoked from user {name}")
