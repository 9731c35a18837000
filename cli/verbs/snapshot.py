"""The ``snapshot`` commands."""

import os
from pathlib import Path

import click

from ...base.text.escaping import escape_line
from ...client.errors import Corrupt, EtcdError, LearnerCannotServe, NoLeader
from ..exits import NOT_SAVED, Failure, error_message, file_error_message
from ..flags import FILE, INT64, Verb, Verbs
from ..output import stderr
from ..output.amounts import size
from ..output.fields import Bare
from ..output.listing import show
from ..output.progress import Progress
from ..session import Session, with_session
from .arguments import check_count
lazy from .server_files import restore as restore_files
lazy from .server_files import status_of


@click.group(cls=Verbs)
def snapshot() -> None:
    """Save, inspect and restore snapshots."""


@snapshot.command(cls=Verb)
@click.argument("words", nargs=-1, type=FILE, metavar="FILE")
@click.option(
    "--allow-stale",
    is_flag=True,
    help="Accept a snapshot that may lack acknowledged writes, as from a member without a quorum.",
)
@with_session
def save(session: Session, words: tuple[str, ...], allow_stale: bool) -> None:
    """Save a snapshot of a member's database.

    The snapshot has every write that was acknowledged before the command started. A member that
    cannot prove this, because it has no quorum or is a learner, is skipped.

    FILE appears only after the snapshot is complete and its checksum is verified. There is no
    timeout unless --command-timeout is set.

    Restore the file with 'pinwheel snapshot restore' or 'etcdutl snapshot restore'.
    """
    check_count(words, 1, 1, "snapshot save expects one argument")
    path = Path(words[0])
    with Progress() as progress:

        def report_progress(done: int, remaining: int) -> None:
            total = done + remaining
            progress.update(done / total if total else None, f"{size(done)} of {size(total)}")

        timeout = session.flags.get("command_timeout")
        try:
            saved = session.etcd.maintenance.snapshot(
                path, progress=report_progress, allow_stale=allow_stale, timeout=timeout
            )
        except (NoLeader, LearnerCannotServe, Corrupt) as error:  # their advice names the flag
            message = escape_line(error.explanation)
            raise Failure(f"snapshot not saved: {message}", NOT_SAVED) from error
        except EtcdError as error:
            raise Failure(f"snapshot not saved: {error_message(error)}", NOT_SAVED) from error
        except OSError as error:
            raise Failure(f"snapshot not saved: {file_error_message(error)}", NOT_SAVED) from error
    session.out.text(f"Snapshot saved at {words[0]}")
    if saved.version and session.out.since("3.6"):
        session.out.text(f"Server version {saved.version}")


@snapshot.command(cls=Verb)
@click.argument("words", nargs=-1, type=FILE, metavar="FILE")
@with_session
def status(session: Session, words: tuple[str, ...]) -> None:
    """Show the status of a snapshot file.

    Prints the snapshot's hash, revision, key count, size and storage version. If the file has a
    checksum, it is verified first.
    """
    check_count(words, 1, 1, "snapshot status requires exactly one argument")
    info = status_of(Path(words[0]))
    is_before_3_6 = not session.out.since("3.6")
    keys = info.rows if is_before_3_6 else info.keys
    document = {
        "hash": info.hash,
        "revision": info.revision,
        "totalKey": keys,
        "totalSize": info.size_bytes,
        "version": info.version,
    }
    header = ["hash", "revision", "total keys", "total size", "version"]
    row = [f"{info.hash:x}", info.revision, keys, size(info.size_bytes), info.version]
    if is_before_3_6:
        del document["version"], header[-1], row[-1]
    names = ("Hash", "Revision", "Keys", "Size", "Version")
    show(
        session.out,
        header,
        [row],
        json=document,
        fields=((name, Bare(value)) for name, value in zip(names, document.values(), strict=False)),
    )


@snapshot.command(cls=Verb)
@click.argument("words", nargs=-1, type=FILE, metavar="FILE")
@click.option("--name", metavar="NAME", help="Name of the member.  [default: default]")
@click.option(
    "--data-dir", type=FILE, metavar="DIR", help="Data directory to create.  [default: NAME.etcd]"
)
@click.option(
    "--wal-dir",
    type=FILE,
    metavar="DIR",
    help="Write-ahead log directory.  [default: member/wal in --data-dir]",
)
@click.option(
    "--initial-cluster",
    metavar="NAME=URL,...",
    help="Names and peer URLs of the new cluster's members.  [default: only this member]",
)
@click.option(
    "--initial-cluster-token",
    metavar="TOKEN",
    help="Token that makes the new cluster's IDs unique.  [default: etcd-cluster]",
)
@click.option(
    "--initial-advertise-peer-urls",
    metavar="URLS",
    help="Comma-separated peer URLs of this member.  [default: http://localhost:2380]",
)
@click.option(
    "--bump-revision",
    metavar="COUNT",
    help="Add this amount to the revision, so that clients never see it decrease."
    " Requires --mark-compacted.",
)
@click.option(
    "--mark-compacted",
    is_flag=True,
    help="Mark all earlier revisions as compacted. Requires --bump-revision.",
)
@click.option(
    "--skip-hash-check",
    is_flag=True,
    help="Accept a file without a checksum, such as a copy of member/snap/db.",
)
@click.option("--initial-memory-map-size", type=INT64, expose_value=False, hidden=True)
def restore(words: tuple[str, ...], **params: str | bool | None) -> None:
    """Restore a snapshot into a new data directory.

    The directory is for a bundled server in a new cluster. Restore every member from the same FILE.
    For an etcd member, use 'etcdutl snapshot restore' instead.

    \b
    Example:
      pinwheel snapshot restore backup.db --data-dir restored.etcd
      pinwheel serve --data-dir restored.etcd
    """
    check_count(words, 1, 1, "snapshot restore requires exactly one argument")
    flags = [
        f"--{name.replace('_', '-')}={str(value).lower() if value is True else value}"
        for name, value in params.items()
        if value
    ]
    # "./" keeps a name from being read as a flag, and needs no access to the parent directories
    summary = restore_files([*flags, os.path.join(os.curdir, words[0])])
    stderr.notice(f"{summary}. Start it with 'pinwheel serve'.")
