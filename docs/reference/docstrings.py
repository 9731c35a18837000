"""A griffe extension that adapts the docstrings to the Markdown reference.

It converts Sphinx roles (``:class:`Client```) to links, and hides members that are marked
``:meta private:``.
"""

import re
from typing import Any

import griffe

LAZY_MODULE = re.compile(r"\blazy\w*\.")
ROLE = re.compile(r":(?:class|meth|func|data|mod|attr):`~?\.?([\w.]+)`")
LITERAL_BLOCK = re.compile(r"::$", re.MULTILINE)
PRIVATE = ":meta private:"


class Docstrings(griffe.Extension):
    """Adapts the package after griffe has read it."""

    def on_package(self, *, pkg: griffe.Module, **_: Any) -> None:
        """Remove the private members, and convert all docstrings to Markdown."""
        self._adapt(pkg)

    def _adapt(self, scope: griffe.Module | griffe.Class) -> None:
        for name, member in list(scope.members.items()):
            if isinstance(member, griffe.Alias):
                continue
            if member.docstring and PRIVATE in member.docstring.value:
                del scope.members[name]
                continue
            if isinstance(member, griffe.Module | griffe.Class):
                self._adapt(member)
            elif isinstance(member, griffe.Function):
                name_types_as_public(member)
            if member.docstring:
                member.docstring.value = markdown(member.docstring.value, scope)


def name_types_as_public(function: griffe.Function) -> None:
    """Let ``lazy.Lock`` be ``Lock``, as applications import it."""
    for each in (function, *(function.overloads or ())):
        for annotated, name in [(each, "returns"), *((p, "annotation") for p in each.parameters)]:
            text = str(getattr(annotated, name) or "")
            if LAZY_MODULE.search(text):
                setattr(annotated, name, LAZY_MODULE.sub("", text))


def markdown(text: str, scope: griffe.Module | griffe.Class) -> str:
    """Convert a docstring's roles to links, and the marks of its literal blocks."""

    def link(role: re.Match[str]) -> str:
        try:
            target = scope.resolve(role[1])
        except griffe.NameResolutionError:
            target = f"etcd_pinwheel.{role[1]}"
        return f'<autoref optional identifier="{target}"><code>{role[1]}</code></autoref>'

    return ROLE.sub(link, LITERAL_BLOCK.sub(":", text))
