"""``watch``: print changes to keys, and optionally run a command for each event."""

import os
import subprocess
import threading
from collections.abc import Callable, Sequence
from contextlib import suppress
from functools import partial
from typing import Any

import click

from ...client.errors import ClientClosed, Compacted, EtcdError, InvalidArgument
from ...client.keys import bytes_of
from ...client.platforms import wait_for_exit
from ...protos.etcdserverpb import RangeRequest, WatchResponse
from ...protos.mvccpb import Event
from ...protos.rpcs import KV_RANGE
from ..child_process import EnvironmentRejected, start_command
from ..exits import (
    ERROR,
    WATCH_ENDED,
    BadArguments,
    Failure,
    ReaderGone,
    discard_output,
    error_message,
)
from ..flags import INT64, VerbWithCommand
from ..limits import check_size
from ..output.go_json import plain
from ..output.quoting import quoted
from ..session import Session, with_session
from ..signals import keeping_exit_codes
from ..watching import ResponseWatch
from .watch_prompt import read_watches

KEY, RANGE_END = "ETCDCTL_WATCH_KEY", "ETCDCTL_WATCH_RANGE_END"


@click.command(cls=VerbWithCommand, short_help="Watch a key or a range for changes.")
@click.argument("words", metavar="KEY [RANGE_END]", nargs=-1)
@click.option("--prefix", is_flag=True, help="Watch all keys with the prefix KEY.")
@click.option(
    "--rev",
    type=INT64,
    default=0,
    metavar="REVISION",
    help="Start at this revision.  [default: next]",
)
@click.option("--prev-kv", is_flag=True, help="Also print the previous key and value.")
@click.option("--progress-notify", is_flag=True, help="Print the revision periodically while idle.")
@click.option("-i", "--interactive", is_flag=True, help="Read watches from standard input.")
@with_session
def watch(
    session: Session, /, interactive: bool, command: tuple[str, ...] | None, **arguments: Any
) -> None:
    """Watch a key or a range for changes.

    Print each change to KEY, or to the keys from KEY up to RANGE_END, until Ctrl-C.

    A COMMAND runs once per event, with the variables ETCD_WATCH_REVISION, ETCD_WATCH_EVENT_TYPE,
    ETCD_WATCH_KEY and ETCD_WATCH_VALUE. The last three are quoted Go strings. No event is skipped.
    The watch ends with an error if the command fails, or if an event is too large for its
    environment (usually 128 KiB per variable on Linux).

    \b
    Example:
      pinwheel watch --prefix conf/ -- printenv ETCD_WATCH_KEY
    """
    session.out.reject_table_format()
    if interactive and command:
        raise BadArguments("with --interactive, put the command on each line: watch KEY -- COMMAND")
    with keeping_exit_codes():
        if interactive:
            read_watches(partial(_start_in_background, session))
        with _create_watch(session, **arguments) as changes:
            _follow(session, changes, command or ())
    raise Failure("the watch ended", WATCH_ENDED)


def _start_in_background(
    session: Session, words: list[str], on_error: Callable[[Exception], None]
) -> ResponseWatch:
    """Start the watch that an interactive line describes, and follow it in a thread."""
    with click.Context(watch, info_name=watch.name, obj={}) as context:
        watch.parse_args(context, words)
    flags: dict[str, Any] = context.params
    command = flags.pop("command") or ()
    if flags.pop("interactive"):
        raise BadArguments("--interactive cannot be nested")
    changes = _create_watch(session, **flags).open()

    def follow() -> None:
        try:
            _follow(session, changes, command)
        except Exception as error:
            on_error(error)
        finally:
            changes.close()  # otherwise it would buffer events that nothing reads

    threading.Thread(target=follow, daemon=True, name="watch").start()
    return changes


def _create_watch(
    session: Session,
    words: tuple[str, ...],
    prefix: bool,
    rev: int,
    prev_kv: bool,
    progress_notify: bool,
) -> ResponseWatch:
    """Return an unopened watch for the command's arguments."""
    key, *ends = _key_range(words)
    if ends and prefix:
        raise BadArguments("`range_end` and `--prefix` are mutually exclusive")
    try:
        changes = ResponseWatch.of(
            session.etcd,
            bytes_of(key),
            bytes_of(ends[0]) if ends else None,
            prefix=prefix,
            start_revision=rev,
            prev_kv=prev_kv,
            progress_notify=progress_notify,
        )
    except InvalidArgument as error:
        raise BadArguments(str(error)) from error
    check_size(session.flags.get("max_request_bytes"), changes.request)
    return changes


def _key_range(words: Sequence[str]) -> Sequence[str]:
    """Return the key and the optional range end, from the arguments or the environment."""
    key, end = os.environ.get(KEY), os.environ.get(RANGE_END)
    if end and not key:
        raise BadArguments(f"{RANGE_END} requires {KEY}")
    if key and words:
        raise BadArguments(f"the key is given both as an argument and in {KEY}; use only one")
    if key:
        return [key, end] if end else [key]
    if not 1 <= len(words) <= 2:
        raise BadArguments("watch requires KEY and an optional RANGE_END; put a command after --")
    return words


def _follow(session: Session, changes: ResponseWatch, command: Sequence[str]) -> None:
    """Print a watch's events until it ends, and run the command for each event."""
    try:
        for response in changes.responses():
            if command:
                _show_and_run(session, response, command)
            else:
                _show(session, response)
    except ClientClosed:  # the interactive session has ended
        pass
    except Compacted as error:
        if session.out.form != "simple":
            _show(session, _cancellation(session, error))
        message = f"watch was canceled ({error_message(error)})"
        raise Failure(
            f"{message}; the oldest available revision is {error.compact_revision}"
            if error.compact_revision
            else message,
            WATCH_ENDED,
        ) from None
    except EtcdError as error:
        raise Failure(f"watch was canceled ({error_message(error)})", WATCH_ENDED) from None


def _cancellation(session: Session, error: Compacted) -> WatchResponse:
    """Build the final response of a compacted watch, for the machine-readable formats."""
    response = WatchResponse(canceled=True, compact_revision=error.compact_revision or 0)
    with suppress(EtcdError):  # the user may lack read permission
        found = session.etcd.call(KV_RANGE, RangeRequest(key=b"\0", count_only=True))
        response.header.CopyFrom(found.header)
        response.header.ClearField("revision")
    return response


def _show(session: Session, response: WatchResponse) -> None:
    if not response.events and not response.canceled:
        session.out.line(f"progress notify: {response.header.revision}")
    events = [plain(event) for event in response.events]
    as_json: dict[str, object] = {
        "Header": plain(response.header),
        "Events": events,
        "CompactRevision": response.compact_revision,
        "Canceled": response.canceled,
        "Created": False,
    }
    if session.out.since("3.7"):
        as_json |= {"Events": events or None, "CancelReason": ""}
    session.out.reply(response, plain=as_json)


def _show_and_run(session: Session, response: WatchResponse, command: Sequence[str]) -> None:
    """Print a response, and run the command for each of its events."""
    try:
        _show(session, response)
    except ReaderGone:  # other commands then exit with 0, but this one has work left
        discard_output()
        raise Failure(
            f"standard output was closed, so {command[0]} no longer runs;"
            " to ignore the output, redirect it to the null device"
        ) from None
    for event in response.events:
        _run_command(command, event)


def _run_command(command: Sequence[str], event: Event) -> None:
    """Run the command for an event, and raise Failure unless it succeeds.

    The command never runs without the value, because a script would take the value to be empty.
    """
    # etcdctl passes the header's revision. That is ahead while the watch catches up, so a script
    # that resumed from it would skip changes.
    revision = event.kv.mod_revision
    variables = {
        "ETCD_WATCH_REVISION": str(revision).encode(),
        "ETCD_WATCH_EVENT_TYPE": quoted(Event.EventType.Name(event.type)).encode(),
        "ETCD_WATCH_KEY": quoted(event.kv.key).encode(),
        "ETCD_WATCH_VALUE": quoted(event.kv.value).encode(),
    }
    try:
        process = start_command(command, variables, key=event.kv.key, stdin=subprocess.DEVNULL)
    except EnvironmentRejected as error:
        raise Failure(
            f"{error}. The watch ended at revision {revision}. To handle such events, read the"
            f" output of 'watch -w json --rev={revision}' instead of giving a command."
        ) from None
    with process:
        try:
            exit_code = wait_for_exit(process)
        except KeyboardInterrupt:
            process.kill()
            raise
    if exit_code:
        raise Failure(f"{command[0]} exited with code {exit_code}", ERROR)
