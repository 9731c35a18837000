"""The ``user`` commands."""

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
    help="Prompt twice for the password. Pass --interactive=false to read it from the first line"
    " of standard input.  [default: true]",
)


@click.group(cls=Verbs)
def user() -> None:
    """Manage users, their passwords and their roles."""


@user.command(cls=Verb)
@click.argument("words", nargs=-1, metavar="NAME[:PASSWORD]")
@_interactive
@click.option(
    "--new-user-password",
    default="",
    metavar="PASSWORD",
    help="The password. It is visible in the process list.",
)
@click.option(
    "--no-password", is_flag=True, help="Add a user who can log in only with a client certificate."
)
@with_session
def add(
    session: Session,
    words: tuple[str, ...],
    interactive: bool,
    new_user_password: str,
    no_password: bool,
) -> None:
    """Add a user.

    Prompts for the password if none is given. The user has no permissions until you grant a role
    with 'user grant-role'.

    \b
    Examples:
      pinwheel user add alice
      pinwheel user add bob --interactive=false < password.txt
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
    is_passwordless = no_password and not new_user_password
    request = pb.AuthUserAddRequest(
        name=name, password=password, options=authpb.UserAddOptions(no_password=is_passwordless)
    )
    change(session, rpcs.AUTH_USER_ADD, request, f"User {name} created")


@user.command(cls=Verb)
@click.argument("words", nargs=-1, metavar="NAME")
@_interactive
@with_session
def passwd(session: Session, words: tuple[str, ...], interactive: bool) -> None:
    """Change a user's password.

    \b
    Examples:
      pinwheel user passwd alice
      pinwheel user passwd bob --interactive=false < password.txt
    """
    check_names(words, 1, "user passwd command requires user name as its argument")
    password = _new_password(session, words[0], interactive)
    request = pb.AuthUserChangePasswordRequest(name=words[0], password=password)
    change(session, rpcs.AUTH_USER_CHANGE_PASSWORD, request, "Password updated")


def _new_password(session: Session, name: str, interactive: bool) -> str:
    if interactive:
        return passwords.ask_twice(name)
    return passwords.read(login_follows=passwords.prompts_for_login(session.flags))


@user.command(cls=Verb)
@click.argument("words", nargs=-1, metavar="NAME")
@with_session
def delete(session: Session, words: tuple[str, ...]) -> None:
    """Delete a user."""
    check_names(words, 1, "user delete command requires user name as its argument")
    request = pb.AuthUserDeleteRequest(name=words[0])
    change(session, rpcs.AUTH_USER_DELETE, request, f"User {words[0]} deleted")


@user.command("list", cls=Verb)
@click.argument("words", nargs=-1, metavar="")
@with_session
def list_(session: Session, words: tuple[str, ...]) -> None:
    """List all users."""
    check_count(words, 0, 0, "user list command requires no arguments")
    reply = session.etcd.call(rpcs.AUTH_USER_LIST, pb.AuthUserListRequest())
    print_names(session, reply, reply.users)


@user.command(cls=Verb)
@click.argument("words", nargs=-1, metavar="NAME")
@click.option("--detail", is_flag=True, help="Also show the permissions of each role.")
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


@user.command("grant-role", cls=Verb)
@click.argument("words", nargs=-1, metavar="NAME ROLE")
@with_session
def grant_role(session: Session, words: tuple[str, ...]) -> None:
    """Grant a role to a user."""
    check_names(words, 2, "user grant command requires user name and role name as its argument")
    name, role = words
    request = pb.AuthUserGrantRoleRequest(user=name, role=role)
    change(session, rpcs.AUTH_USER_GRANT_ROLE, request, f"Role {role} is granted to user {name}")


@user.command("revoke-role", cls=Verb)
@click.argument("words", nargs=-1, metavar="NAME ROLE")
@with_session
def revoke_role(session: Session, words: tuple[str, ...]) -> None:
    """Revoke a role from a user."""
    check_names(words, 2, "user revoke-role requires user name and role name as its argument")
    name, role = words
    request = pb.AuthUserRevokeRoleRequest(name=name, role=role)
    change(session, rpcs.AUTH_USER_REVOKE_ROLE, request, f"Role {role} is revoked from user {name}")
