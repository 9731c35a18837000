"""``get``: read keys."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, Final, TypeVar

import click

from ...client.errors import CallError
from ...protos.errors import Code
from ...protos.etcdserverpb import RangeRequest, RangeResponse
from ...protos.rpcs import KV_RANGE, KV_RANGE_STREAM
from ..exits import BAD_FEATURE, BadArguments, Failure
from ..flags import INT64, Verb, completing
from ..output.simple import write
from ..session import Session, with_session
from .arguments import consistency_flag, is_serializable
from .ranges import range_of

Choice = TypeVar("Choice")

_TARGETS: Final = {
    "CREATE": RangeRequest.CREATE,
    "KEY": RangeRequest.KEY,
    "MODIFY": RangeRequest.MOD,
    "VALUE": RangeRequest.VALUE,
    "VERSION": RangeRequest.VERSION,
}
_ORDERS: Final = {"ASCEND": RangeRequest.ASCEND, "DESCEND": RangeRequest.DESCEND}


@click.command(cls=Verb, short_help="Read a key, or a range of keys.")
@click.argument("words", metavar="KEY [RANGE_END]", nargs=-1)
@click.option("--prefix", is_flag=True, help="Read the keys that start with KEY.")
@click.option("--from-key", is_flag=True, help="Read all keys from KEY on.")
@click.option("--limit", type=INT64, default=0, help="The most keys to return.")
@click.option("--rev", type=INT64, default=0, help="Read as of this revision.")
@click.option("--order", default="", shell_complete=completing(*_ORDERS), help="ASCEND or DESCEND.")
@click.option(
    "--sort-by",
    default="",
    shell_complete=completing(*_TARGETS),
    help="CREATE, KEY, MODIFY, VALUE or VERSION.",
)
@consistency_flag
@click.option("--keys-only", is_flag=True, help="Leave out the values.")
@click.option("--count-only", is_flag=True, help="Return only the number of keys.")
@click.option("--print-value-only", is_flag=True, help="Print only values.")
@click.option("--min-mod-rev", type=INT64, default=0, help="Only keys changed since then.")
@click.option("--max-mod-rev", type=INT64, default=0, help="Only keys not changed after that.")
@click.option("--min-create-rev", type=INT64, default=0, help="Only keys created since then.")
@click.option("--max-create-rev", type=INT64, default=0, help="Only keys created until then.")
@click.option("--stream", is_flag=True, help="Have the answer sent in parts: for large ranges.")
@with_session
def get(session: Session, /, print_value_only: bool, stream: bool, **words_and_flags: Any) -> None:
    """Read a key, or the range from KEY to RANGE_END, which is not included."""
    session.out.refuse_table()
    if words_and_flags["count_only"] and session.out.form == "simple":
        raise BadArguments("--count-only needs another format: -w fields or -w json")
    if print_value_only and session.out.form != "simple":
        raise BadArguments("--print-value-only is for the format simple")
    request = range_request(**words_and_flags)
    reply = _stream_range(session, request) if stream else session.etcd.call(KV_RANGE, request)
    session.out.reply(reply, lambda: write(session.out, reply, only_values=print_value_only))


def range_request(
    words: tuple[str, ...],
    prefix: bool,
    from_key: bool,
    limit: int,
    rev: int,
    order: str,
    sort_by: str,
    consistency: str,
    keys_only: bool,
    count_only: bool,
    min_mod_rev: int,
    max_mod_rev: int,
    min_create_rev: int,
    max_create_rev: int,
) -> RangeRequest:
    """Return the request for the command's arguments."""
    for kind, least, most in (
        ("mod", min_mod_rev, max_mod_rev),
        ("create", min_create_rev, max_create_rev),
    ):
        if 0 < most < least:
            told = f"--min-{kind}-rev={least} is above --max-{kind}-rev={most}"
            raise Failure(f"{told}: no key is in between", BAD_FEATURE)
    start, end = range_of(words, prefix=prefix, from_key=from_key)
    return RangeRequest(
        key=start,
        range_end=end,
        limit=limit,
        revision=rev,
        serializable=is_serializable(consistency),
        keys_only=keys_only,
        count_only=count_only,
        sort_target=_choice("--sort-by", sort_by.upper(), _TARGETS),
        sort_order=_choice("--order", order.upper(), _ORDERS),
        min_mod_revision=max(min_mod_rev, 0),
        max_mod_revision=max(max_mod_rev, 0),
        min_create_revision=max(min_create_rev, 0),
        max_create_revision=max(max_create_rev, 0),
    )


def _choice(flag: str, word: str, choices: Mapping[str, Choice]) -> Choice | None:
    if word and word not in choices:
        raise Failure(f"{flag} is one of {', '.join(choices)}, not {word}", BAD_FEATURE)
    return choices.get(word)


def _stream_range(session: Session, request: RangeRequest) -> RangeResponse:
    """Read a range with RangeStream, which etcd has since 3.7, and merge its parts."""
    whole = RangeResponse()
    try:
        for part in session.etcd.stream(KV_RANGE_STREAM, request, timeout=session.config.timeout):
            whole.MergeFrom(part.range_response)
    except CallError as error:
        if error.code is Code.UNIMPLEMENTED:
            raise Failure(f"{error.text}: leave out --stream") from error
        raise
    return whole
