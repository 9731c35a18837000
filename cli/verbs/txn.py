"""The ``txn`` command."""

from collections.abc import Callable
from typing import Final

import click

from ...protos.etcdserverpb import TxnRequest
from ...protos.rpcs import KV_TXN
from ..exits import INVALID_INPUT, BadArguments, Failure
from ..flags import Verb
from ..session import Session, with_session
from ..standard_input import input_lines
from .txn_script import condition, operation

_REQUESTS: Final = "requests (get, put, del)"


@click.command(cls=Verb)
@click.argument("words", nargs=-1, metavar="")
@click.option("-i", "--interactive", is_flag=True, help="Prompt for each section.")
@with_session
def txn(session: Session, words: tuple[str, ...], interactive: bool) -> None:
    """Run a transaction from standard input.

    The input has three sections: the comparisons, the requests to run if all comparisons are true,
    and the requests to run otherwise. Each section must end with a blank line, even if it is empty.

    A comparison tests the version, create, mod, value or lease of a key with =, !=, < or >. A
    request is a get, put or del command.

    \b
    Example:
      pinwheel txn <<'END'
      value("door") = "open"
    \b
      put door closed
    \b
      get door
    \b
      END
    """
    if words:
        raise BadArguments("txn accepts no arguments; pass the transaction on standard input")
    session.out.reject_table_format()

    def section[T](title: str, parse: Callable[[str], T]) -> list[T]:
        if interactive:
            session.out.line(f"{title}:")
        return [parse(line) for line in iter(lambda: _next_line(title), "")]

    request = TxnRequest(
        compare=section("compares", condition),
        success=section(f"success {_REQUESTS}", operation),
        failure=section(f"failure {_REQUESTS}", operation),
    )
    session.out.reply(session.etcd.call(KV_TXN, request))


def _next_line(section: str) -> str:
    line = input_lines().readline()
    if not line.endswith("\n"):  # a truncated transaction must not run
        raise Failure(
            f"unexpected end of input in the {section}, so nothing was run;"
            " end each of the three sections with a blank line",
            INVALID_INPUT,
        )
    return line.strip()
