"""The ``auth`` commands."""

from typing import Final

import click

from ...client.errors import Refused
from ...protos import etcdserverpb as pb
from ...protos import rpcs
from ..flags import Verb, Verbs
from ..session import Session, with_session
from .arguments import check_count

_ROOT_HAS_NO_ROLE: Final = "etcdserver: root user does not have root role"


@click.group(cls=Verbs)
def auth() -> None:
    """Enable, disable or check authentication."""


@auth.command(cls=Verb)
@click.argument("words", nargs=-1, metavar="")
@with_session
def enable(session: Session, words: tuple[str, ...]) -> None:
    """Enable authentication.

    The root user must exist. It is granted the root role if necessary.

    \b
    Example:
      pinwheel user add root
      pinwheel auth enable
    """
    check_count(words, 0, 0, "auth enable command does not accept any arguments")
    try:
        session.etcd.call(rpcs.AUTH_AUTH_ENABLE, pb.AuthEnableRequest())
    except Refused as error:
        if error.text != _ROOT_HAS_NO_ROLE:
            raise
        session.etcd.call(rpcs.AUTH_ROLE_ADD, pb.AuthRoleAddRequest(name="root"))
        grant = pb.AuthUserGrantRoleRequest(user="root", role="root")
        session.etcd.call(rpcs.AUTH_USER_GRANT_ROLE, grant)
        session.etcd.call(rpcs.AUTH_AUTH_ENABLE, pb.AuthEnableRequest())
    session.out.line("Authentication Enabled")


@auth.command(cls=Verb)
@click.argument("words", nargs=-1, metavar="")
@with_session
def disable(session: Session, words: tuple[str, ...]) -> None:
    """Disable authentication.

    Every client then has full access. Users and roles are kept.
    """
    check_count(words, 0, 0, "auth disable command does not accept any arguments")
    session.etcd.call(rpcs.AUTH_AUTH_DISABLE, pb.AuthDisableRequest())
    session.out.line("Authentication Disabled")


@auth.command(cls=Verb)
@click.argument("words", nargs=-1, metavar="")
@with_session
def status(session: Session, words: tuple[str, ...]) -> None:
    """Show whether authentication is enabled.

    Also shows the auth revision, which increases with each change to a user or role.
    """
    check_count(words, 0, 0, "auth status command does not accept any arguments")
    reply = session.etcd.call(rpcs.AUTH_AUTH_STATUS, pb.AuthStatusRequest())

    def simple() -> None:
        session.out.line(f"Authentication Status: {str(reply.enabled).lower()}")
        session.out.line(f"AuthRevision: {reply.authRevision}")

    session.out.reply(reply, simple)
