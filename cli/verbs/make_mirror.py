"""``make-mirror``: keep a copy of keys in another cluster."""

from __future__ import annotations

import time
from collections.abc import Callable
from typing import Final, Protocol

import click

from ...client.config import Config
from ...client.endpoints import parse_endpoints
from ...client.errors import MirrorConflict
from ...client.keys import bytes_of
from ...client.recipes.mirroring.lag import MirrorLag
from .. import passwords
from ..exits import BadArguments, Failure
from ..flags import FILE, INT64, Verb, is_denied
from ..output import stderr
from ..output.output import Output
from ..output.progress import Progress
from ..session import Session, with_session
from .arguments import check_count

COUNT_SECONDS: Final = 30.0
"""How often etcdctl prints the number of keys."""
LOOK_SECONDS: Final = 1.0


@click.command("make-mirror", cls=Verb, short_help="Keep a copy of keys in another cluster.")
@click.argument("words", nargs=-1, metavar="DESTINATION")
@click.option("--prefix", default="", help="Copy the keys that start with this.  [all]")
@click.option("--dest-prefix", default="", help="What they start with there.  [the same]")
@click.option("--no-dest-prefix", is_flag=True, help="Leave the prefix out there.")
@click.option(
    "--overwrite", is_flag=True, help="Replace what the destination has there. Not for services."
)
@click.option(
    "--rev", type=INT64, default=0, help="Copy only changes from this revision on.  [everything]"
)
@click.option(
    "--max-txn-ops",
    type=click.IntRange(2),
    default=128,
    metavar="INTEGER",
    help="The most operations of a transaction there.  [128]",
)
@click.option("--merge", is_flag=True, help="While it is behind, write several revisions as one.")
@click.option(
    "--dest-cacert", type=FILE, help="The certificate authorities to trust there, a PEM file."
)
@click.option("--dest-cert", type=FILE, help="The client's certificate there, a PEM file.")
@click.option("--dest-key", type=FILE, help="Its key, a PEM file.")
@click.option(
    "--dest-insecure-transport",
    is_flag=True,
    help="=false: with TLS there, also without a certificate.",
)
@click.option("--dest-user", help="The user there: name, or name:password.")
@click.option("--dest-password", help="The user's password there.")
@with_session
def make_mirror(
    session: Session,
    words: tuple[str, ...],
    prefix: str,
    dest_prefix: str,
    no_dest_prefix: bool,
    overwrite: bool,
    rev: int,
    max_txn_ops: int,
    merge: bool,
    dest_cacert: str | None,
    dest_cert: str | None,
    dest_key: str | None,
    dest_insecure_transport: bool,
    dest_user: str | None,
    dest_password: str | None,
) -> None:
    """Copy keys to the cluster at DESTINATION, and then every change, until it is interrupted.

    Started again, it continues where it was. Every 30 seconds it prints how many keys it has
    written; a terminal also shows how far the copy is behind.
    """
    check_count(words, 1, 1, "make-mirror takes one destination argument")
    if dest_prefix and no_dest_prefix:
        raise BadArguments(
            "`--dest-prefix` and `--no-dest-prefix` cannot be set at the same time, choose one"
        )
    login = (
        passwords.credentials(dest_user, dest_password or None, "Destination Password")
        if dest_user
        else {}
    )
    has_tls = bool(dest_cacert or dest_cert) or is_denied("dest_insecure_transport")
    there = Config(
        endpoints=parse_endpoints(words[0], has_tls=has_tls),
        ca=dest_cacert,
        cert=dest_cert,
        key=dest_key,
        username=login.get("username"),
        password=login.get("password"),
        timeout=session.config.timeout,
        connect_timeout=session.config.connect_timeout,
    )
    mirror = session.etcd.make_mirror(
        session.client(there),
        prefix=bytes_of(prefix),
        dest_prefix=b"" if no_dest_prefix else bytes_of(dest_prefix or prefix),
        overwrite=overwrite,
        merge=merge,
        start_revision=max(rev, 0),
        max_txn_ops=max_txn_ops,
    )
    try:
        with mirror, Progress() as progress:
            follow(mirror, session.out, progress)
    except MirrorConflict as conflict:
        told = str(conflict).replace("overwrite=True", "--overwrite")
        raise Failure(told.replace("start_revision", "--rev")) from conflict


class Mirror(Protocol):
    """What is shown of a mirror."""

    @property
    def copied(self) -> int: ...
    @property
    def lag(self) -> MirrorLag: ...
    @property
    def last_error(self) -> str: ...

    def wait(self, timeout: float | None = None) -> None:
        """Wait while it copies; raise what has ended it."""


def follow(
    mirror: Mirror, out: Output, progress: Progress, clock: Callable[[], float] = time.monotonic
) -> None:
    """Show how a mirror does, until it ends with an error or is interrupted."""
    count_at = clock() + COUNT_SECONDS
    known = ""
    while True:
        mirror.wait(LOOK_SECONDS)
        trouble = mirror.last_error.partition("\n")[0]
        if trouble != known:
            progress.clear()
            stderr.notice(f"Waiting: {trouble}" if trouble else "Copying again")
            known = trouble
        if clock() >= count_at:
            progress.clear()
            out.line(str(mirror.copied))
            count_at += COUNT_SECONDS
        progress.update(None, f"{mirror.copied} keys written, {_behind(mirror.lag)}")


def _behind(lag: MirrorLag) -> str:
    if lag.seconds == float("inf"):
        return "the first copy is under way"
    return f"{lag.revisions} revisions behind, as of {lag.seconds:.0f} s ago"
