"""Types and signatures as text that uses public names only.

``KeyLike`` is written ``str | bytes | ...``, since a program may not know the alias, and a type
without a public name is ``Any``. The text is valid Python, so it can be parsed and type-checked.
"""

import ast
import inspect
import sys
import types
import typing
from annotationlib import Format, get_annotations
from collections import ChainMap
from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass
from enum import Enum
from functools import cache
from typing import Any

BARE = {"builtins", "typing", "collections.abc", "types"}
"""Modules whose names are written without the module."""
TYPE_VARIABLES = (typing.TypeVar, typing.TypeVarTuple, typing.ParamSpecArgs, typing.ParamSpecKwargs)


class Names(ChainMap[str, Any]):
    """What the annotations in some modules can name."""

    def __getitem__(self, name: str) -> Any:
        value = super().__getitem__(name)
        if isinstance(value, types.LazyImportType):
            return value.resolve()
        return evaluate(value, self) if isinstance(value, str) else value  # an alias in quotes

    def within(self, *definitions: Any) -> Names:
        """Add the type parameters of some functions or classes."""
        found = (each for owner in definitions for each in getattr(owner, "__type_params__", ()))
        return self.new_child({each.__name__: each for each in found})


def names_of(*modules: str) -> Names:
    found = [sys.modules[module] for module in modules]
    return Names(*map(vars, found), *map(_names_for_checkers, found), vars(typing))


@cache
def _names_for_checkers(module: types.ModuleType) -> dict[str, Any]:
    """Import what a module imports under TYPE_CHECKING."""
    names = {"__name__": module.__name__, "__package__": module.__package__}
    for node in ast.parse(inspect.getsource(module)).body:
        if isinstance(node, ast.If) and ast.unparse(node.test) == "TYPE_CHECKING":
            exec(compile(ast.Module(node.body, []), module.__name__, "exec"), names)
    return names


def signature_of(function: Callable[..., Any]) -> inspect.Signature:
    """Return a signature with annotations as text, which may use names that only checkers see."""
    return inspect.signature(function, annotation_format=Format.STRING)


def annotations_of(owner: type | types.ModuleType) -> dict[str, str]:
    """Return the annotations of a class or module as text."""
    return get_annotations(owner, format=Format.STRING)


def evaluate(annotation: Any, names: Names) -> Any:
    """Return the type that an annotation stands for."""
    if isinstance(annotation, typing.ForwardRef):
        annotation = annotation.__forward_arg__
    if annotation is inspect.Parameter.empty:
        return Any
    while isinstance(annotation, str):  # an annotation in quotes is a string within a string
        annotation = eval(annotation, {}, names)
    return annotation


def is_ours(value: Any) -> bool:
    return str(getattr(value, "__module__", "")).startswith("etcd_pinwheel.")


@dataclass(frozen=True)
class Spelling:
    """How the types of one release are written."""

    public: Mapping[int, str]
    """The public name of each class, by the id of the class."""

    def type(self, value: Any) -> str:
        if isinstance(value, typing.TypeAliasType):
            return self.type(value.__value__)
        origin, arguments = typing.get_origin(value), typing.get_args(value)
        if isinstance(origin, typing.TypeAliasType):
            return self.type(origin.__value__[arguments])
        if value is None or value is types.NoneType:
            return "None"
        if value is types.TracebackType:
            return "TracebackType"  # it calls itself otherwise
        if value is Ellipsis or isinstance(value, typing.ParamSpec):
            return "..."
        if isinstance(value, list):  # the parameters of a callable
            return f"[{', '.join(map(self.type, value))}]"
        if id(value) in self.public and is_ours(value) and inspect.isclass(value):
            return self.public[id(value)]
        if origin in (types.UnionType, typing.Union):
            return " | ".join(dict.fromkeys(map(self.type, arguments)))
        if origin is typing.Literal:
            return f"Literal[{', '.join(map(repr, arguments))}]"
        if arguments and not is_ours(origin):
            return f"{self.type(origin)}[{', '.join(map(self.type, arguments))}]"
        if isinstance(value, TYPE_VARIABLES):
            return "Any"
        if is_ours(value) or not value.__module__:  # messages of protobuf have no module
            return "Any"
        name = getattr(value, "__qualname__", None) or value._name
        return name if value.__module__ in BARE else f"{value.__module__}.{name}"

    def signature(self, function: Callable[..., Any], names: Names, *, bound: bool = False) -> str:
        """Write the parameters and the result; a ``bound`` method is written without self."""
        signature, names = signature_of(function), names.within(function)
        parameters = list(_keywords_unpacked(signature, names))[bound:]
        written = []
        keywords_only = False
        for parameter in parameters:
            if parameter.kind is parameter.KEYWORD_ONLY and not keywords_only:
                written.append("*")
            keywords_only |= parameter.kind in (parameter.KEYWORD_ONLY, parameter.VAR_POSITIONAL)
            written.append(self._parameter(parameter))
        if positional := sum(each.kind is each.POSITIONAL_ONLY for each in parameters):
            written.insert(positional, "/")
        returned = self.type(evaluate(signature.return_annotation, names))
        return f"({', '.join(written)}) -> {returned}"

    def _parameter(self, parameter: inspect.Parameter) -> str:
        bare = parameter.replace(annotation=parameter.empty, default=parameter.empty)
        default = parameter.default
        written = f"{bare}: {self.type(parameter.annotation)}"
        return written if default is parameter.empty else f"{written} = {self.value(default)}"

    def value(self, value: Any) -> str:
        """Write a default; ``...`` stands for one that is not a literal."""
        if isinstance(value, Enum):
            return f"{self.type(type(value))}.{value.name}"
        try:
            ast.literal_eval(repr(value))
        except SyntaxError, ValueError:
            return "..."
        return repr(value)


def _keywords_unpacked(signature: inspect.Signature, names: Names) -> Iterator[inspect.Parameter]:
    """Yield the parameters with their types, ``**settings: Unpack[Settings]`` one by one."""
    for parameter in signature.parameters.values():
        annotation = evaluate(parameter.annotation, names)
        if typing.get_origin(annotation) is not typing.Unpack:
            yield parameter.replace(annotation=annotation)
            continue
        (table,) = typing.get_args(annotation)
        for name, each in annotations_of(table).items():
            kind = evaluate(each, names_of(table.__module__))
            yield inspect.Parameter(name, parameter.KEYWORD_ONLY, default=object(), annotation=kind)
