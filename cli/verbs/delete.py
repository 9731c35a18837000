"""``del``: delete keys."""

from __future__ import annotations

import sys
import time
from typing import Any, Final

import click

from ...protos.etcdserverpb import DeleteRangeRequest
from ...protos.rpcs import KV_DELETE_RANGE
from ..flags import Verb
from ..output import stderr
from ..output.quoting import quoted
from ..session import Session, with_session
from .ranges import range_of

SECONDS_TO_CANCEL: Final = 2.0


@click.command("del", cls=Verb, short_help="Delete a key, or a range of keys.")
@click.argument("words", metavar="KEY [RANGE_END]", nargs=-1)
@click.option("--prefix", is_flag=True, help="Delete the keys that start with KEY.")
@click.option("--from-key", is_flag=True, help="Delete all keys from KEY on.")
@click.option("--prev-kv", is_flag=True, help="Print what was deleted.")
@click.option("--range", "is_range", is_flag=True, help="Delete a range without a pause.")
@with_session
def delete(session: Session, /, is_range: bool, **words_and_flags: Any) -> None:
    """Delete a key, or the range from KEY to RANGE_END, which is not included.

    Prints how many keys were deleted. At a terminal there are 2 seconds to cancel the deletion of a
    range: with del a b, b is no second key.
    """
    session.out.refuse_table()
    request = delete_request(**words_and_flags)
    if len(words_and_flags["words"]) == 2 and not is_range and sys.stderr.isatty():
        _let_cancel(request)
    session.out.reply(session.etcd.call(KV_DELETE_RANGE, request))


def _let_cancel(request: DeleteRangeRequest) -> None:
    start, end = quoted(request.key), quoted(request.range_end)
    stderr.notice(f"All keys from {start} up to {end} are deleted in 2 seconds.")
    stderr.notice("Ctrl-C cancels that; --range does not wait.")
    time.sleep(SECONDS_TO_CANCEL)


def delete_request(
    words: tuple[str, ...], prefix: bool, from_key: bool, prev_kv: bool
) -> DeleteRangeRequest:
    """Return the request for the command's arguments."""
    start, end = range_of(words, prefix=prefix, from_key=from_key)
    return DeleteRangeRequest(key=start, range_end=end, prev_kv=prev_kv)
