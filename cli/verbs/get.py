"""The ``get`` command."""

from collections.abc import Callable, Mapping
from typing import Any, Final

import click

from ...client.operations.kv import drop_default_order
from ...protos.etcdserverpb import RangeRequest
from ..exits import BAD_FEATURE, BadArguments, Failure
from ..flags import INT64, Verb, completing
from ..output.simple import write
from ..session import Session, with_session
from .arguments import consistency_flag, is_serializable
from .ranges import range_of
from .scans import read_range, stream_range

_TARGETS: Final = {
    "CREATE": RangeRequest.CREATE,
    "KEY": RangeRequest.KEY,
    "MODIFY": RangeRequest.MOD,
    "VALUE": RangeRequest.VALUE,
    "VERSION": RangeRequest.VERSION,
}
_ORDERS: Final = {"ASCEND": RangeRequest.ASCEND, "DESCEND": RangeRequest.DESCEND}


def _revision_flag[Command: Callable[..., Any]](
    name: str, text: str
) -> Callable[[Command], Command]:
    return click.option(name, type=INT64, default=0, metavar="REVISION", help=text)


@click.command(cls=Verb)
@click.argument("words", metavar="KEY [RANGE_END]", nargs=-1)
@click.option("--prefix", is_flag=True, help="Get all keys with the prefix KEY.")
@click.option("--from-key", is_flag=True, help="Get all keys greater than or equal to KEY.")
@click.option(
    "--limit",
    type=INT64,
    default=0,
    metavar="COUNT",
    help="Get at most this many keys.  [default: no limit]",
)
@_revision_flag("--rev", "Read at this revision.  [default: latest]")
@click.option(
    "--order",
    default="",
    metavar="ORDER",
    shell_complete=completing(*_ORDERS),
    help="Sort order: ASCEND or DESCEND.  [default: ASCEND]",
)
@click.option(
    "--sort-by",
    default="",
    metavar="FIELD",
    shell_complete=completing(*_TARGETS),
    help="Sort by CREATE, KEY, MODIFY, VALUE or VERSION.  [default: KEY]",
)
@consistency_flag
@click.option("--keys-only", is_flag=True, help="Get the keys without their values.")
@click.option(
    "--count-only", is_flag=True, help="Get only the number of keys. Requires -w fields or -w json."
)
@click.option("--print-value-only", is_flag=True, help="Print the values without their keys.")
@_revision_flag("--min-mod-rev", "Skip keys last modified before this revision.")
@_revision_flag("--max-mod-rev", "Skip keys last modified after this revision.")
@_revision_flag("--min-create-rev", "Skip keys created before this revision.")
@_revision_flag("--max-create-rev", "Skip keys created after this revision.")
@click.option("--stream", is_flag=True, help="Stream a large range in chunks. Requires etcd 3.7.")
@with_session
def get(session: Session, /, print_value_only: bool, stream: bool, **params: Any) -> None:
    """Get a key or a range of keys.

    With RANGE_END, gets all keys from KEY up to, but not including, RANGE_END.

    \b
    Examples:
      pinwheel get config/color --print-value-only
      pinwheel get --prefix config/
      pinwheel get --prefix '' --keys-only    # list all keys
    """
    session.out.reject_table_format()
    if params["count_only"] and session.out.form == "simple":
        raise BadArguments("--count-only requires -w fields or -w json")
    if print_value_only and session.out.form != "simple":
        raise BadArguments(f"--print-value-only requires -w simple; got -w {session.out.form}")
    request = range_request(**params)
    reply = stream_range(session, request) if stream else read_range(session, request)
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
    """Build the request from the command's arguments and flags."""
    for kind, minimum, maximum in (
        ("mod", min_mod_rev, max_mod_rev),
        ("create", min_create_rev, max_create_rev),
    ):
        if 0 < maximum < minimum:
            message = f"--min-{kind}-rev={minimum} must not exceed --max-{kind}-rev={maximum}"
            raise Failure(message, BAD_FEATURE)
    start, end = range_of(words, prefix=prefix, from_key=from_key)
    request = RangeRequest(
        key=start,
        range_end=end,
        limit=limit,
        revision=rev,
        serializable=is_serializable(consistency),
        keys_only=keys_only,
        count_only=count_only,
        sort_target=_choice("--sort-by", sort_by, _TARGETS),
        sort_order=_choice("--order", order, _ORDERS),
        min_mod_revision=max(min_mod_rev, 0),
        max_mod_revision=max(max_mod_rev, 0),
        min_create_revision=max(min_create_rev, 0),
        max_create_revision=max(max_create_rev, 0),
    )
    return drop_default_order(request)


def _choice[Choice](flag: str, word: str, choices: Mapping[str, Choice]) -> Choice | None:
    if word and word.upper() not in choices:
        raise Failure(f"{flag} must be one of {', '.join(choices)}; got {word!r}", BAD_FEATURE)
    return choices.get(word.upper())
