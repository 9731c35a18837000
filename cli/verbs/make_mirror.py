"""The ``make-mirror`` command."""

import time
from collections.abc import Callable
from typing import Final, Protocol

import click

from ...client.config import Config
from ...client.endpoints import parse_endpoints
from ...client.errors import ConfigError, MirrorConflict
from ...client.keys import bytes_of
from ...client.recipes.mirroring.lag import MirrorLag
from .. import passwords
from ..exits import BadArguments, Failure
from ..flags import FILE, INT64, Verb, is_set_to_false, reject_empty
from ..output import stderr
from ..output.output import Output
from ..output.progress import Progress
from ..session import Session, with_session
from .arguments import check_count

COUNT_INTERVAL_SECONDS: Final = 30.0
"""The interval at which the key count is printed, as in etcdctl."""
POLL_INTERVAL_SECONDS: Final = 1.0


@click.command("make-mirror", cls=Verb)
@click.argument("words", nargs=-1, metavar="DESTINATION")
@click.option(
    "--prefix",
    default="",
    metavar="PREFIX",
    help="Mirror the keys with this prefix.  [default: all keys]",
)
@click.option(
    "--dest-prefix",
    default="",
    metavar="PREFIX",
    help="Replace --prefix with this prefix in the destination.",
)
@click.option("--no-dest-prefix", is_flag=True, help="Strip --prefix in the destination.")
@click.option(
    "--overwrite",
    is_flag=True,
    help="Replace or delete existing keys under the destination prefix. Do not set this in a"
    " service: a restart after a failover would discard newer writes.",
)
@click.option(
    "--rev",
    type=INT64,
    default=0,
    metavar="REVISION",
    help="Skip the initial copy, and mirror the changes from this revision on.",
)
@click.option(
    "--max-txn-ops",
    type=click.IntRange(2),
    default=128,
    metavar="COUNT",
    help="Limit of operations per transaction in the destination.  [default: 128]",
)
@click.option(
    "--merge", is_flag=True, help="Catch up faster by merging several revisions into one write."
)
@click.option(
    "--dest-cacert",
    type=FILE,
    callback=reject_empty,
    metavar="FILE",
    help="CA bundle (PEM) to verify the destination.",
)
@click.option(
    "--dest-cert",
    type=FILE,
    callback=reject_empty,
    metavar="FILE",
    help="Client certificate (PEM) for the destination.",
)
@click.option(
    "--dest-key",
    type=FILE,
    callback=reject_empty,
    metavar="FILE",
    help="Private key (PEM) for --dest-cert.",
)
@click.option(
    "--dest-insecure-transport",
    is_flag=True,
    help="Pass --dest-insecure-transport=false to use TLS even without certificate flags.",
)
@click.option("--dest-user", metavar="NAME[:PASSWORD]", help="User for the destination.")
@click.option("--dest-password", metavar="PASSWORD", help="Password for --dest-user.")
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
    """Mirror keys to another cluster.

    Copies the keys to the cluster at the DESTINATION endpoints, then replicates every change until
    Ctrl-C. A restarted mirror resumes where it stopped.

    Prints the number of keys written every 30 seconds. A terminal also shows the replication lag.

    \b
    Example:
      pinwheel make-mirror 10.1.0.1:2379 --prefix config/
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
    has_tls = bool(dest_cacert or dest_cert) or is_set_to_false("dest_insecure_transport")
    source = session.config
    try:
        destination = Config(
            endpoints=parse_endpoints(words[0], has_tls=has_tls),
            ca=dest_cacert,
            cert=dest_cert,
            key=dest_key,
            key_password=source.key_password,
            username=login.get("username"),
            password=login.get("password"),
            timeout=source.timeout,
            connect_timeout=source.connect_timeout,
        )
    except ConfigError as error:
        raise BadArguments(f"invalid destination: {error}") from error
    mirror = session.etcd.make_mirror(
        session.client(destination),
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
        message = str(conflict).replace("overwrite=True", "--overwrite")
        raise Failure(message.replace("start_revision", "--rev")) from conflict


class Mirror(Protocol):
    """The part of a mirror's interface that :func:`follow` uses."""

    @property
    def copied(self) -> int: ...
    @property
    def lag(self) -> MirrorLag: ...
    @property
    def last_error(self) -> str: ...

    def wait(self, timeout: float | None = None) -> None:
        """Wait up to ``timeout`` seconds, and raise the error that stopped the mirror, if any."""


def follow(
    mirror: Mirror, out: Output, progress: Progress, clock: Callable[[], float] = time.monotonic
) -> None:
    """Report a mirror's progress until it fails or is interrupted."""
    count_at = clock() + COUNT_INTERVAL_SECONDS
    reported_error = ""
    while True:
        mirror.wait(POLL_INTERVAL_SECONDS)
        error = mirror.last_error.partition("\n")[0]
        if error != reported_error:
            progress.clear()
            stderr.notice(f"Retrying: {error}" if error else "Mirroring resumed")
            reported_error = error
        if clock() >= count_at:
            progress.clear()
            out.line(str(mirror.copied))
            count_at += COUNT_INTERVAL_SECONDS
        progress.update(None, f"{mirror.copied} keys written, {_describe_lag(mirror.lag)}")


def _describe_lag(lag: MirrorLag) -> str:
    if lag.seconds == float("inf"):
        return "initial copy in progress"
    return f"{lag.revisions} revisions behind, as of {lag.seconds:.0f} s ago"
