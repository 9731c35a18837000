"""The ``downgrade`` commands, which etcdctl has had since 3.6."""

import click

from ...protos import etcdserverpb as pb
from ...protos import rpcs
from ..flags import Verb, Verbs
from ..session import Session, with_session
from .arguments import check_count
from .changes import change

_VERSION_REQUIRED = "downgrade requires one target version, such as 3.6"


@click.group(cls=Verbs)
def downgrade() -> None:
    """Downgrade the cluster to the previous minor version."""


@downgrade.command(cls=Verb)
@click.argument("words", nargs=-1, metavar="VERSION")
@with_session
def validate(session: Session, words: tuple[str, ...]) -> None:
    """Check whether the cluster can be downgraded.

    VERSION is the target version, such as 3.6. The cluster is not changed.
    """
    check_count(words, 1, 1, _VERSION_REQUIRED)
    _request(session, pb.DowngradeRequest.VALIDATE, words[0], "validate")


@downgrade.command(cls=Verb)
@click.argument("words", nargs=-1, metavar="VERSION")
@with_session
def enable(session: Session, words: tuple[str, ...]) -> None:
    """Start a downgrade.

    VERSION is the target version, such as 3.6. Afterward, restart the members with the older
    binary, one at a time.
    """
    check_count(words, 1, 1, _VERSION_REQUIRED)
    _request(session, pb.DowngradeRequest.ENABLE, words[0], "enable")


@downgrade.command(cls=Verb)
@click.argument("words", nargs=-1, metavar="")
@with_session
def cancel(session: Session, words: tuple[str, ...]) -> None:
    """Cancel the downgrade in progress."""
    _request(session, pb.DowngradeRequest.CANCEL, "", "cancel")


def _request(
    session: Session, action: pb.DowngradeRequest.DowngradeAction, version: str, name: str
) -> None:
    request = pb.DowngradeRequest(action=action, version=version)
    change(
        session,
        rpcs.MAINTENANCE_DOWNGRADE,
        request,
        lambda reply: f"Downgrade {name} success, cluster version {reply.version}",
    )
