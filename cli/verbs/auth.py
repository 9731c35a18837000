"""``auth``: whether the cluster asks for users."""

from __future__ import annotations

import click

from ...client.errors import Refused
from ...protos import etcdserverpb as pb
from ...protos import rpcs
from ..flags import Verb, Verbs
from ..session import Session, with_session
from .arguments import check_count

_ROOT_HAS_NO_ROLE = "etcdserver: root user does not have root role"


@click.group(cls=Verbs, short_help="Turn authentication on or off.")
def auth() -> None:
    """Turn authentication on or off, or show whether it is on."""


@auth.command(cls=Verb, short_help="Ask for users from now on.")
@click.argument("words", nargs=-1, metavar="")
@with_session
def enable(session: Session, words: tuple[str, ...]) -> None:
    """Let the cluster ask for users from now on. The user root must exist: user add root.

    It gets the role root, if it does not have it.
    """
    check_count(words, 0, 0, "auth enable command does not accept any arguments")
    try:
        session.etcd.call(rpcs.AUTH_AUTH_ENABLE, pb.AuthEnableRequest())
    except Refused as refused:
        if refused.text != _ROOT_HAS_NO_ROLE:
            raise
        session.etcd.call(rpcs.AUTH_ROLE_ADD, pb.AuthRoleAddRequest(name="root"))
        grant = pb.AuthUserGrantRoleRequest(user="root", role="root")
        session.etcd.call(rpcs.AUTH_USER_GRANT_ROLE, grant)
        session.etcd.call(rpcs.AUTH_AUTH_ENABLE, pb.AuthEnableRequest())
    session.out.line("Authentication Enabled")


@auth.command(cls=Verb, short_help="Let everybody in again.")
@click.argument("words", nargs=-1, metavar="")
@with_session
def disable(session: Session, words: tuple[str, ...]) -> None:
    """Let everybody in again. Users and roles stay."""
    check_count(words, 0, 0, "auth disable command does not accept any arguments")
    session.etcd.call(rpcs.AUTH_AUTH_DISABLE, pb.AuthDisableRequest())
    session.out.line("Authentication Disabled")


@auth.command(cls=Verb, short_help="Show whether the cluster asks for users.")
@click.argument("words", nargs=-1, metavar="")
@with_session
def status(session: Session, words: tuple[str, ...]) -> None:
    """Show whether the cluster asks for users, and how often users and roles have changed."""
    check_count(words, 0, 0, "auth status command does not accept any arguments")
    reply = session.etcd.call(rpcs.AUTH_AUTH_STATUS, pb.AuthStatusRequest())

    def simple() -> None:
        session.out.line(f"Authentication Status: {str(reply.enabled).lower()}")
        session.out.line(f"AuthRevision: {reply.authRevision}")

    session.out.reply(reply, simple)
