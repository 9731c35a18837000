"""The ``put`` command."""

import sys

import click

from ...client.keys import bytes_of, text_of
from ...client.platforms import END_OF_INPUT_KEYS
from ...protos.etcdserverpb import PutRequest
from ...protos.rpcs import KV_PUT
from ..exits import BadArguments
from ..flags import Verb
from ..output import stderr
from ..session import Session, with_session
from ..standard_input import input_lines
from .arguments import lease_id


@click.command(cls=Verb)
@click.argument("words", metavar="KEY [VALUE]", nargs=-1)
@click.option(
    "--lease", default="0", metavar="ID", help="Attach the key to this lease (hexadecimal ID)."
)
@click.option("--prev-kv", is_flag=True, help="Print the previous key and value.")
@click.option("--ignore-value", is_flag=True, help="Keep the key's current value.")
@click.option("--ignore-lease", is_flag=True, help="Keep the key's current lease.")
@with_session
def put(
    session: Session,
    words: tuple[str, ...],
    lease: str,
    prev_kv: bool,
    ignore_value: bool,
    ignore_lease: bool,
) -> None:
    """Set the value of a key.

    Without VALUE, the value is read from standard input and stored byte for byte.

    \b
    Examples:
      pinwheel put config/color blue
      pinwheel put config/logo < logo.png
      pinwheel put -- config/offset -5    # a value that starts with a dash
    """
    session.out.reject_table_format()
    if len(words) == 1 and not ignore_value:
        words = (*words, _read_value())
    request = put_request(words, lease, prev_kv, ignore_value, ignore_lease)
    session.out.reply(session.etcd.call(KV_PUT, request))


def put_request(
    words: tuple[str, ...], lease: str, prev_kv: bool, ignore_value: bool, ignore_lease: bool
) -> PutRequest:
    """Build the request from the command's arguments and flags."""
    match words:
        case (key,) if ignore_value:
            value = ""
        case (key, value) if not ignore_value:
            pass
        case (_, _, _, *_):
            raise BadArguments("put accepts only one value; quote a value that contains spaces")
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


def _read_value() -> str:
    if sys.stdin.isatty():
        stderr.notice(f"Enter the value, then press {END_OF_INPUT_KEYS}:")
    value = input_lines().read_rest()
    if not value:  # a script with missing input must not erase the value
        raise BadArguments("no value: standard input is empty; pass '' for an empty value")
    return text_of(value)
