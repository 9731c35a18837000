"""``snapshot``: save a member's store to a file, look into one, and begin a cluster from it."""

from __future__ import annotations

from pathlib import Path

import click

from ...client.errors import EtcdError
from ..exits import NOT_SAVED, Failure, about_file, explained
from ..flags import FILE, INT64, Verb, Verbs
from ..output import stderr
from ..output.amounts import size
from ..output.fields import Bare
from ..output.listing import show
from ..output.progress import Progress
from ..session import Session, with_session
from .arguments import check_count


@click.group(cls=Verbs, short_help="Save and restore the whole store.")
def snapshot() -> None:
    """Save the store of a cluster to a file, and begin a new cluster from it."""


@snapshot.command(cls=Verb, short_help="Save a member's store to a file.")
@click.argument("words", nargs=-1, type=FILE, metavar="FILE")
@with_session
def save(session: Session, words: tuple[str, ...]) -> None:
    """Save a member's store to FILE, for etcdutl snapshot restore or pinwheel snapshot restore.

    The file gets its name when it is complete and its digest is verified. There is no time limit
    without --command-timeout.
    """
    check_count(words, 1, 1, "snapshot save expects one argument")
    path = Path(words[0])
    with Progress() as progress:

        def received(done: int, remaining: int) -> None:
            total = done + remaining
            progress.update(done / total if total else None, f"{size(done)} of {size(total)}")

        timeout = session.flags.get("command_timeout")
        try:
            saved = session.etcd.maintenance.snapshot(path, progress=received, timeout=timeout)
        except EtcdError as error:
            raise Failure(f"no snapshot was saved: {explained(error)}", NOT_SAVED) from error
        except OSError as error:
            raise Failure(f"no snapshot was saved: {about_file(error)}", NOT_SAVED) from error
    session.out.text(f"Snapshot saved at {words[0]}")
    if saved.version and session.out.since("3.6"):
        session.out.text(f"Server version {saved.version}")


@snapshot.command(cls=Verb, short_help="Show what is in a snapshot.")
@click.argument("words", nargs=-1, type=FILE, metavar="FILE")
@with_session
def status(session: Session, words: tuple[str, ...]) -> None:
    """Show a snapshot's hash, last revision, number of rows and size, and check its digest."""
    check_count(words, 1, 1, "snapshot status requires exactly one argument")
    from .server_files import status_of

    found = status_of(Path(words[0]))
    is_former = not session.out.since("3.6")
    keys = found.rows if is_former else found.keys
    shown = {
        "hash": found.hash,
        "revision": found.revision,
        "totalKey": keys,
        "totalSize": found.size_bytes,
        "version": found.version,
    }
    header = ["hash", "revision", "total keys", "total size", "version"]
    row = [f"{found.hash:x}", found.revision, keys, size(found.size_bytes), found.version]
    if is_former:
        del shown["version"], header[-1], row[-1]
    names = ("Hash", "Revision", "Keys", "Size", "Version")
    show(
        session.out,
        header,
        [row],
        json=shown,
        fields=((name, Bare(value)) for name, value in zip(names, shown.values(), strict=False)),
    )


@snapshot.command(cls=Verb, short_help="Make a member's directory from a snapshot.")
@click.argument("words", nargs=-1, type=FILE, metavar="FILE")
@click.option("--name", help="The member's name.  [default]")
@click.option("--data-dir", type=FILE, help="The directory to make.  [NAME.etcd]")
@click.option("--wal-dir", type=FILE, help="The directory of its log.  [in --data-dir]")
@click.option("--initial-cluster", help="The new cluster: name=peer URL, with commas between.")
@click.option("--initial-cluster-token", help="A name for the new cluster.")
@click.option("--initial-advertise-peer-urls", help="Where other members will reach this one.")
@click.option("--bump-revision", help="Raise the revision by this number, for clients that wait.")
@click.option("--mark-compacted", is_flag=True, help="Count everything up to there as compacted.")
@click.option("--skip-hash-check", is_flag=True, help="Accept a copy of member/snap/db.")
@click.option("--initial-memory-map-size", type=INT64, expose_value=False, hidden=True)
def restore(words: tuple[str, ...], **given: str | bool | None) -> None:
    """Make the data directory of a member of a new cluster, for the bundled server.

    Each member is restored from the same file. For members of etcd itself use etcdutl snapshot
    restore.
    """
    check_count(words, 1, 1, "snapshot restore requires exactly one argument")
    from .server_files import restore as restore_files

    flags = [
        f"--{name.replace('_', '-')}={str(value).lower() if value is True else value}"
        for name, value in given.items()
        if value
    ]
    done = restore_files([*flags, str(Path(words[0]).absolute())])
    stderr.notice(f"{done}, for the server pinwheel serve")
