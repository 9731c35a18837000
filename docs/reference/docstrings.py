"""Shows the same API in the reference as ``help()``.

griffe, which reads the code for mkdocstrings, does not run it. Where a client's method is made from
an operation (``get = blocking(kv.get)``), it sees an attribute without a docstring. And docstrings
refer to other names with roles (``:class:`Client```), which Markdown does not have.
"""

from __future__ import annotations

import ast
import inspect
import re
from importlib import import_module
from typing import Any

import griffe

ROLE = re.compile(r":(?:class|meth|func|data|mod|attr):`~?\.?([\w.]+)`")
FACES = ("etcd_pinwheel.client.aio.", "etcd_pinwheel.client.sync.")
LITERAL_BLOCK = re.compile(r"::$", re.MULTILINE)


class Docstrings(griffe.Extension):
    """Completes the package after griffe has read it."""

    def on_package(self, *, pkg: griffe.Module, **_: Any) -> None:
        """Add the methods that are made, and convert all docstrings to Markdown."""
        self._complete(pkg, pkg)

    def _complete(self, scope: griffe.Module | griffe.Class, package: griffe.Module) -> None:
        for name, member in list(scope.members.items()):
            if isinstance(member, griffe.Alias):
                continue
            if isinstance(member, griffe.Module | griffe.Class):
                self._complete(member, package)
            elif isinstance(member, griffe.Attribute) and (method := made_method(member, package)):
                member = method
                scope.set_member(name, method)
            elif isinstance(member, griffe.Function):
                name_types_as_public(member)
            if member.docstring:
                member.docstring.value = markdown(member.docstring.value, scope)


def made_method(attribute: griffe.Attribute, package: griffe.Module) -> griffe.Function | None:
    """Return the method that a call assigns in a class of the client; None if it is no method."""
    owner = attribute.parent
    if not isinstance(owner, griffe.Class) or not isinstance(attribute.value, griffe.ExprCall):
        return None
    if not owner.path.startswith(FACES):  # importing others may need an extra
        return None
    made = vars(getattr(import_module(owner.module.path), owner.name)).get(attribute.name)
    if not inspect.isfunction(made):
        return None
    signature = inspect.signature(made)
    source = package[made.__module__.partition(".")[2]]  # where the annotations' names are known

    def annotation(text: str) -> griffe.Expr | str | None:
        return griffe.safe_get_annotation(ast.parse(text, mode="eval").body, parent=source)

    parameters = [
        griffe.Parameter(
            each.name,
            annotation=None if each.annotation is each.empty else annotation(each.annotation),
            kind=griffe.ParameterKind(each.kind.description),
            default=None if each.default is each.empty else repr(each.default),
        )
        for each in signature.parameters.values()
    ]
    return griffe.Function(
        attribute.name,
        parameters=griffe.Parameters(*parameters),
        returns=annotation(signature.return_annotation),
        docstring=griffe.Docstring(inspect.getdoc(made) or ""),
        lineno=attribute.lineno,
        endlineno=attribute.endlineno,
    )


def name_types_as_public(function: griffe.Function) -> None:
    """Let ``recipes.Lock`` be ``Lock``, as programs import it."""
    for each in (function, *(function.overloads or ())):
        for annotated, name in [(each, "returns"), *((p, "annotation") for p in each.parameters)]:
            text = str(getattr(annotated, name) or "")
            if "recipes." in text:
                setattr(annotated, name, text.replace("recipes.", ""))


def markdown(text: str, scope: griffe.Module | griffe.Class) -> str:
    """Convert a docstring's roles to links, and the marks of its literal blocks."""

    def link(role: re.Match[str]) -> str:
        try:
            target = scope.resolve(role[1])
        except griffe.NameResolutionError:
            target = f"etcd_pinwheel.{role[1]}"
        return f'<autoref optional identifier="{target}"><code>{role[1]}</code></autoref>'

    return ROLE.sub(link, LITERAL_BLOCK.sub(":", text))
