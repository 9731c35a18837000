"""``watch``: print changes of keys, or run a command for each."""

from __future__ import annotations

import os
import subprocess
import threading
from collections.abc import Sequence
from contextlib import suppress
from functools import partial
from typing import Any

import click

from ...client.errors import ClientClosed, Compacted, EtcdError, InvalidArgument
from ...client.keys import bytes_of
from ...protos.etcdserverpb import RangeRequest, WatchResponse
from ...protos.mvccpb import Event
from ...protos.rpcs import KV_RANGE
from ..child_process import EnvironmentRejected, start_command
from ..exits import ERROR, WATCH_ENDED, BadArguments, Failure, ReaderGone, about_file, explained
from ..flags import INT64, VerbWithCommand
from ..limits import check_size
from ..output import stderr
from ..output.go_json import plain
from ..output.quoting import quoted
from ..session import Session, with_session
from ..watching import ResponseWatch
from .watch_prompt import read_watches

KEY, RANGE_END = "ETCDCTL_WATCH_KEY", "ETCDCTL_WATCH_RANGE_END"


@click.command(cls=VerbWithCommand, short_help="Print changes of keys as they happen.")
@click.argument("words", metavar="KEY [RANGE_END]", nargs=-1)
@click.option("--prefix", is_flag=True, help="Watch the keys that start with KEY.")
@click.option("--rev", type=INT64, default=0, help="Begin with the changes of this revision.")
@click.option("--prev-kv", is_flag=True, help="Print the key as it was before, too.")
@click.option("--progress-notify", is_flag=True, help="Print how far it is when nothing changes.")
@click.option("-i", "--interactive", is_flag=True, help="Read watches from standard input.")
@with_session
def watch(
    session: Session, /, interactive: bool, command: tuple[str, ...] | None, **words_and_flags: Any
) -> None:
    """Print changes of a key, or of the range from KEY to RANGE_END, until Ctrl-C.

    With a command after --, it is run for each change, with the variables ETCD_WATCH_KEY,
    ETCD_WATCH_VALUE, ETCD_WATCH_EVENT_TYPE and ETCD_WATCH_REVISION.

    \b
    pinwheel watch --prefix conf/ -- sh -c 'echo $ETCD_WATCH_KEY'
    """
    session.out.refuse_table()
    if interactive:
        read_watches(partial(_begin, session))
    with _made(session, **words_and_flags) as changes:
        _follow(session, changes, command or ())
    raise Failure("the watch has ended", WATCH_ENDED)


def _begin(session: Session, words: list[str]) -> ResponseWatch:
    """Start a watch for a line of arguments, and follow it in the background."""
    with click.Context(watch, info_name=watch.name, obj={}) as context:
        watch.parse_args(context, words)
    flags: dict[str, Any] = context.params
    command = flags.pop("command") or ()
    if flags.pop("interactive"):
        raise BadArguments("it is interactive already")
    changes = _made(session, **flags).open()

    def follow() -> None:
        try:
            _follow(session, changes, command)
        except Failure as failure:
            stderr.notice(str(failure))
        except OSError as error:
            stderr.notice(about_file(error))
        except ReaderGone:
            pass
        finally:
            changes.close()  # otherwise it would buffer events that nothing reads

    threading.Thread(target=follow, daemon=True, name="watch").start()
    return changes


def _made(
    session: Session,
    words: tuple[str, ...],
    prefix: bool,
    rev: int,
    prev_kv: bool,
    progress_notify: bool,
) -> ResponseWatch:
    """Return a watch for the command's arguments."""
    key, *ends = _watched(words)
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


def _watched(words: Sequence[str]) -> Sequence[str]:
    """Return the key, and perhaps the end of a range, from the arguments or the variables."""
    key, end = os.environ.get(KEY), os.environ.get(RANGE_END)
    if end and not key:
        raise BadArguments(f"{RANGE_END} is set, and {KEY} is not")
    if key and words:
        raise BadArguments(f"give the key either as an argument or as {KEY}")
    if key:
        return [key, end] if end else [key]
    if not 1 <= len(words) <= 2:
        raise BadArguments("a key is needed, and perhaps the end of a range; a command follows --")
    return words


def _follow(session: Session, changes: ResponseWatch, command: Sequence[str]) -> None:
    """Print a watch's changes until it ends, and run the command for each."""
    try:
        for response in changes.responses():
            _show(session, response)
            for event in response.events:
                if command:
                    _run(command, event, response.header.revision)
    except ClientClosed:  # at the end of an interactive one
        pass
    except Compacted as error:
        if session.out.form != "simple":
            _show(session, _cancellation(session, error))
        told = f"watch was canceled ({explained(error)})"
        raise Failure(
            f"{told}; {error.compact_revision} is the oldest revision left"
            if error.compact_revision
            else told,
            WATCH_ENDED,
        ) from None
    except EtcdError as error:
        raise Failure(f"watch was canceled ({explained(error)})", WATCH_ENDED) from None


def _cancellation(session: Session, error: Compacted) -> WatchResponse:
    """Return the response for programs that read how a watch has ended."""
    response = WatchResponse(canceled=True, compact_revision=error.compact_revision or 0)
    with suppress(EtcdError):  # the user may not be allowed to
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


def _run(command: Sequence[str], event: Event, revision: int) -> None:
    """Run the command for an event, or warn and skip it if the event does not fit.

    Running it without the value would be worse: a script would take the value to be empty.
    """
    variables = {
        "ETCD_WATCH_REVISION": str(revision).encode(),
        "ETCD_WATCH_EVENT_TYPE": quoted(Event.EventType.Name(event.type)).encode(),
        "ETCD_WATCH_KEY": quoted(event.kv.key).encode(),
        "ETCD_WATCH_VALUE": quoted(event.kv.value).encode(),
    }
    try:
        process = start_command(command, variables, key=event.kv.key, stdin=subprocess.DEVNULL)
    except EnvironmentRejected as error:
        stderr.warning(
            f"{error}. Skipped the event at revision {event.kv.mod_revision}; the watch continues."
            " To handle such events, read the output of `watch -w json`."
        )
        return
    with process:
        try:
            exit_code = process.wait()
        except KeyboardInterrupt:
            process.kill()
            raise
    if exit_code:
        raise Failure(f"{command[0]} exited with code {exit_code}", ERROR)
