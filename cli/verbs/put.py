"""``put``: write a key."""

from __future__ import annotations

import sys

import click

from ...client.keys import bytes_of, text_of
from ...protos.etcdserverpb import PutRequest
from ...protos.rpcs import KV_PUT
from ..exits import BadArguments
from ..flags import Verb
from ..output import stderr
from ..session import Session, with_session
from .arguments import lease_id


@click.command(cls=Verb, short_help="Write a key.")
@click.argument("words", metavar="KEY [VALUE]", nargs=-1)
@click.option("--lease", default="0", help="The lease that the key ends with, as a hexadecimal id.")
@click.option("--prev-kv", is_flag=True, help="Print the key as it was before.")
@click.option("--ignore-value", is_flag=True, help="Keep the present value.")
@click.option("--ignore-lease", is_flag=True, help="Keep the present lease.")
@with_session
def put(
    session: Session,
    words: tuple[str, ...],
    lease: str,
    prev_kv: bool,
    ignore_value: bool,
    ignore_lease: bool,
) -> None:
    """Write a key. Without VALUE the value is read from standard input.

    Write -- before a value that starts with a dash: put -- KEY -5.
    """
    session.out.refuse_table()
    if len(words) == 1 and not ignore_value:
        words = (*words, _standard_input())
    request = put_request(words, lease, prev_kv, ignore_value, ignore_lease)
    session.out.reply(session.etcd.call(KV_PUT, request))


def put_request(
    words: tuple[str, ...], lease: str, prev_kv: bool, ignore_value: bool, ignore_lease: bool
) -> PutRequest:
    """Return the request for the command's arguments, the value among them."""
    match words:
        case (key,) if ignore_value:
            value = ""
        case (key, value) if not ignore_value:
            pass
        case (_, _, _, *_):
            raise BadArguments("put takes one value: write quotes around one with spaces")
        case _:
            raise BadArguments("put requires KEY and VALUE, or KEY with --ignore-value")
    return PutRequest(
        key=bytes_of(key),
        value=bytes_of(value),
        lease=lease_id(lease),
        prev_kv=prev_kv,
        ignore_value=ignore_value,
        ignore_lease=ignore_lease,
    )


def _standard_input() -> str:
    if sys.stdin.isatty():
        stderr.notice("Type the value, and Ctrl-D at its end:")
    value = sys.stdin.buffer.read()
    if not value:  # a job without an input must not empty the key
        raise BadArguments("no value: standard input is empty; write '' for an empty value")
    return text_of(value)
