"""Writes a program that uses a whole surface with its types, for type checkers.

Each signature becomes a protocol, which today's function or method must implement: it must accept
the same arguments, and its result must be assignable to the same type.
"""

import itertools
import re
from collections.abc import Iterator
from typing import Final

from .surface import COMPAT, MODULES, OVERLOAD, Table, prefix_of

HEAD: Final = """
# mypy: disable-error-code=type-arg
import _asyncio, abc, asyncio, collections, concurrent.futures, contextlib
import datetime, enum, os, pathlib, random, signal
import grpc, opentelemetry.trace, prometheus_client.registry
import starlette.applications, starlette.requests, tenacity
from collections.abc import *
from types import *
from types import EllipsisType as ellipsis
from typing import *

from etcd_pinwheel import *
from etcd_pinwheel import balancers, console, testing
from etcd_pinwheel.client import balancing, errors, interceptors
from etcd_pinwheel.server_stub import local
"""
UNKNOWN: Final = "errors.Code"
"""``client.errors`` imports this name but does not export it to type checkers."""
OPEN_UNIONS: Final = ("RequestAwareEvent", "RequestAwareAction")
"""The balancer interface may gain events and their actions, so programs use these by name."""


def typed_program(surface: Table) -> str:
    """Write the program for the public modules of a surface.

    ``compat.etcd3`` is left out because python-etcd3, whose interface it copies, is untyped.
    """
    lines = [HEAD]
    for module in MODULES:
        if module.startswith(COMPAT):
            continue
        for name, row in surface.get(module, {}).items():
            written = prefix_of(module) + name
            if isinstance(row, dict):
                lines += [f"def _(it: {written}) -> None:", *_uses("it", row, written)]
                if constructor := row.get("()"):
                    lines += _use(written, constructor.replace("-> None", f"-> {written}"), written)
            elif row.rpartition(".")[2] == name:  # re-exported from that module
                is_class = name[0].isupper() and not name.isupper()
                lines += [f"def _(it: {written}) -> {row}: return it" if is_class else written]
            elif row.startswith("= "):
                lines += [f"def _(it: {written}) -> {row[2:]}: return it"]
            else:
                lines += _use(written, row, "")
    program = "\n".join(lines).replace(UNKNOWN, "Any")
    for name in OPEN_UNIONS:
        if members := surface.get("etcd_pinwheel.balancers", {}).get(name):
            program = program.replace(members.removeprefix("= "), f"balancers.{name}")
    return program


def _uses(expression: str, table: Table, kind: str) -> Iterator[str]:
    """Use each attribute of an object, in the body of a function."""
    yield "    pass"
    for name, row in table.items():
        if name in ("class", "()") or name.startswith("__") or f"{name}{OVERLOAD}1" in table:
            continue
        name = name.partition(OVERLOAD)[0]
        is_typed_dict = table.get("class") == "dict, object"
        part = f"{expression}[{name!r}]" if is_typed_dict else f"{expression}.{name}"
        if isinstance(row, dict):
            yield from _uses(part, row, "Any")
        else:
            yield from ("    " + line for line in _use(part, row, kind))


_number = itertools.count()


def _use(expression: str, row: str, kind: str) -> Iterator[str]:
    """Assign the expression to a variable of the old type; it is an error if it has become Any."""
    row = re.sub(r"\bSelf\b", kind, row)
    # The surface has the annotation inside @contextmanager
    row = row.replace("-> Iterator[None]", "-> contextlib.AbstractContextManager[None]")
    number = next(_number)
    if row.startswith("="):
        yield expression
    elif row.startswith(("(", "async (")):
        asynchronous = "async " if row.startswith("async ") else ""
        parameters = (
            row.removeprefix("async ").replace("(", "(self, ", 1).replace("(self, )", "(self)")
        )
        yield f"class P{number}(Protocol):"
        yield f"    {asynchronous}def __call__{parameters}: ..."
        yield f"_{number}: P{number} = {expression}"
        yield f"assert_type({expression}, Any)  # type: ignore[assert-type]"
    else:
        yield f"_{number}: {row} = {expression}"
