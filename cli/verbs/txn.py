"""``txn``: several requests at once, if conditions hold."""

from __future__ import annotations

from collections.abc import Callable
from typing import TypeVar

import click

from ...protos.etcdserverpb import TxnRequest
from ...protos.rpcs import KV_TXN
from ..exits import INVALID_INPUT, BadArguments, Failure
from ..flags import Verb
from ..session import Session, with_session
from ..standard_input import input_lines
from .txn_script import condition, operation

T = TypeVar("T")

REQUESTS = "requests (get, put, del):"


@click.command(cls=Verb, short_help="Carry out several requests at once, if conditions hold.")
@click.argument("words", nargs=-1, metavar="")
@click.option("-i", "--interactive", is_flag=True, help="Ask for each part.")
@with_session
def txn(session: Session, words: tuple[str, ...], interactive: bool) -> None:
    """Read a transaction from standard input, and carry it out.

    It has three parts, each ended by an empty line: conditions on version, create, mod, value or
    lease of a key; requests for when all of them hold; requests for when they do not.

    \b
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
        raise BadArguments("txn takes no arguments: it reads the transaction from standard input")
    session.out.refuse_table()

    def part(title: str, read: Callable[[str], T]) -> list[T]:
        if interactive:
            session.out.line(title)
        return [read(line) for line in iter(lambda: _next_line(title), "")]

    request = TxnRequest(
        compare=part("compares:", condition),
        success=part(f"success {REQUESTS}", operation),
        failure=part(f"failure {REQUESTS}", operation),
    )
    session.out.reply(session.etcd.call(KV_TXN, request))


def _next_line(part: str) -> str:
    line = input_lines().readline()
    if not line.endswith("\n"):  # what was cut off must not be carried out
        raise Failure(
            f"the input ends within the {part[:-1]}; an empty line ends them", INVALID_INPUT
        )
    return line.strip()
