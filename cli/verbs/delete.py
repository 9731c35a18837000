"""The ``del`` command."""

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

CANCEL_DELAY_SECONDS: Final = 2.0


@click.command("del", cls=Verb)
@click.argument("words", metavar="KEY [RANGE_END]", nargs=-1)
@click.option("--prefix", is_flag=True, help="Delete all keys with the prefix KEY.")
@click.option("--from-key", is_flag=True, help="Delete all keys greater than or equal to KEY.")
@click.option("--prev-kv", is_flag=True, help="Print the deleted keys and values.")
@click.option(
    "--range", "is_range", is_flag=True, help="Delete a range without the 2-second delay."
)
@with_session
def delete(session: Session, /, is_range: bool, **params: Any) -> None:
    """Delete a key or a range of keys.

    Prints the number of deleted keys.

    Two arguments are a range, not two keys: everything from KEY up to, but not including, RANGE_END
    is deleted. In a terminal, you have 2 seconds to cancel that with Ctrl-C.

    \b
    Examples:
      pinwheel del config/color
      pinwheel del --prefix config/
    """
    session.out.reject_table_format()
    request = delete_request(**params)
    if len(params["words"]) == 2 and not is_range and sys.stderr.isatty():
        _warn_and_wait(request)
    session.out.reply(session.etcd.call(KV_DELETE_RANGE, request))


def _warn_and_wait(request: DeleteRangeRequest) -> None:
    start, end = quoted(request.key), quoted(request.range_end)
    stderr.notice(f"Deleting all keys from {start} up to {end} in 2 seconds.")
    stderr.notice("Press Ctrl-C to cancel. Pass --range to skip this delay.")
    time.sleep(CANCEL_DELAY_SECONDS)


def delete_request(
    words: tuple[str, ...], prefix: bool, from_key: bool, prev_kv: bool
) -> DeleteRangeRequest:
    """Build the request from the command's arguments and flags."""
    start, end = range_of(words, prefix=prefix, from_key=from_key)
    return DeleteRangeRequest(key=start, range_end=end, prev_kv=prev_kv)
