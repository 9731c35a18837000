"""Finds the changes of a surface that break programs."""

import ast
from collections.abc import Iterator
from itertools import zip_longest

from .surface import OVERLOAD, Table


def breakage(old: Table, new: Table, path: str = "") -> Iterator[str]:
    """Yield a line for each part of ``old`` that is missing or incompatible in ``new``."""
    for name, promised in old.items():
        if OVERLOAD in name:
            continue  # the ways to call a method; its own row takes all of them
        where = f"{path}.{name}" if path else name
        if name not in new:
            yield f"{where} is missing"
        elif isinstance(promised, dict) and isinstance(new[name], dict):
            yield from breakage(promised, new[name], where)
        else:
            yield from (
                f"{where}: {problem}" for problem in _row_breakage(name, promised, new[name])
            )


def _row_breakage(name: str, old: str, new: str) -> Iterator[str]:
    if name == "class":
        yield from (
            f"is no {base} any more" for base in old.split(", ") if base not in new.split(", ")
        )
    elif old.startswith(("(", "async (")):
        yield from signature_breakage(old, new)
    elif old.startswith("= "):  # a member of an enum, or a union of types
        yield from (
            f"was {each}" for each in old[2:].split(" | ") if each not in new[2:].split(" | ")
        )


def signature_breakage(old: str, new: str) -> Iterator[str]:
    """Yield the reasons why a call may fail that ``old`` accepts. Types are left to mypy."""
    if old.startswith("async ") != new.startswith("async "):
        yield "was async" if old.startswith("async ") else "is async now"
    before, after = _arguments(old), _arguments(new)
    taken = [parameter.arg for parameter in (*after.posonlyargs, *after.args)]
    for position, parameter in enumerate((*before.posonlyargs, *before.args)):
        if parameter.arg not in taken[position : position + 1] and not after.vararg:
            yield f"argument {position + 1} was {parameter.arg}"
    names = {*taken, *(parameter.arg for parameter in after.kwonlyargs)}
    for parameter in (*before.args, *before.kwonlyargs):
        if parameter.arg not in names and not after.kwarg:
            yield f"takes no {parameter.arg}= now"
    for kind in ("vararg", "kwarg"):
        if getattr(before, kind) and not getattr(after, kind):
            yield f"takes no {'*' if kind == 'vararg' else '**'}{getattr(before, kind).arg} now"
    yield from _default_breakage(_defaults(before), _defaults(after))


def _default_breakage(before: dict[str, str], after: dict[str, str]) -> Iterator[str]:
    for name, default in after.items():
        if default == "needed" and before.get(name) != "needed":
            yield f"needs {name} now"
        elif before.get(name, "...") not in ("...", "needed", default):
            yield f"{name} was {before[name]} by default, is {default}"


def _arguments(signature: str) -> ast.arguments:
    (function,) = ast.parse(f"def f{signature.removeprefix('async ')}: ...").body
    assert isinstance(function, ast.FunctionDef)
    return function.args


def _defaults(arguments: ast.arguments) -> dict[str, str]:
    """Return the default of each parameter; ``needed`` where it has none."""
    positional = reversed((*arguments.posonlyargs, *arguments.args))
    pairs = [
        *zip_longest(positional, reversed(arguments.defaults)),
        *zip(arguments.kwonlyargs, arguments.kw_defaults, strict=True),
    ]
    return {
        parameter.arg: ast.unparse(default) if default else "needed"
        for parameter, default in pairs
        if parameter
    }
