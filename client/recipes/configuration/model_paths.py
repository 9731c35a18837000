"""The paths that a model allows, and where their values are in an instance of the model.

A path may use the names that a release stores, such as aliases and the variables of a ``.env``
file, or the names of the model's attributes.
"""

import sys
from annotationlib import Format, ForwardRef
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import is_dataclass
from typing import Any, NamedTuple, TypeVar, get_args, get_origin, get_type_hints

lazy from pydantic import AliasPath
lazy from pydantic.fields import FieldInfo

from ..mirroring.decoding import is_typed_dict
from .paths import Steps
from .values import Section
lazy from .base_settings import input_steps
lazy from .field_names import aliases, union_members


class Route(NamedTuple):
    """A place in a model's instances."""

    steps: Steps
    """The attributes, keys and list positions that lead to the place."""
    kind: Any
    """The type at the place, or ``Any`` if the model does not say."""


def routes(model: Any, steps: Steps) -> list[Route]:
    """Return the places that a path may name, one for each member of a union that has it."""
    if model in (Section, dict):  # This needs no pydantic.
        return [Route(steps, Any)]
    found = list(_routes(model, steps))
    if not found and is_base_settings(model):
        found = list(_routes(model, input_steps(model, steps)))
    return found


def types_at(model: Any, steps: Steps) -> list[Any]:
    """Return the types that a model allows at a path, or an empty list if it has no such path."""
    return [route.kind for route in routes(model, steps)]


def is_base_settings(model: Any) -> bool:
    """Return whether a model is a pydantic-settings class."""
    library = sys.modules.get("pydantic_settings")  # Only its models need it to be installed.
    return library is not None and library.BaseSettings in getattr(model, "__mro__", ())


def _routes(annotation: Any, steps: Steps) -> Iterator[Route]:
    for kind in union_members(annotation):
        if getattr(kind, "__pydantic_root_model__", False):
            root = kind.__pydantic_fields__["root"].annotation
            inside = steps[1:] if steps[:1] == ("root",) else steps
            for route in _routes(root, inside):
                yield Route(("root", *route.steps), route.kind) if steps else Route((), route.kind)
        elif kind in (Any, object) or isinstance(kind, TypeVar | ForwardRef):
            yield Route(steps, Any)
        elif not steps:
            yield Route((), kind)
        else:
            for step, inner, used in _entries(kind, steps):
                for route in _routes(inner, steps[used:]):
                    yield Route((step, *route.steps), route.kind)


def _entries(kind: Any, steps: Steps) -> Iterator[tuple[str | int, Any, int]]:
    """Yield each way into a type: the step to take, the inner type, and how many steps it uses."""
    origin, arguments, step = get_origin(kind) or kind, get_args(kind), steps[0]
    if not isinstance(origin, type):
        return
    if isinstance(step, int):
        if issubclass(origin, tuple) and arguments and ... not in arguments:
            yield from ((step, item, 1) for item in arguments[step : step + 1])
        elif issubclass(origin, Sequence) and not issubclass(origin, str | bytes):
            yield step, arguments[0] if arguments else Any, 1
    elif issubclass(origin, Mapping) and not is_typed_dict(origin):
        yield step, arguments[-1] if arguments else Any, 1
    elif fields := list(_matching_fields(origin, steps)):
        yield from fields
    elif _is_computed_or_extra(origin, step):
        yield step, Any, 1


def _matching_fields(kind: type[Any], steps: Steps) -> Iterator[tuple[str, Any, int]]:
    """Yield the field that has the path's first step as its name, then those that read it."""
    fields, first = _fields(kind), str(steps[0])
    if first in fields:
        yield first, fields[first].annotation, 1
    for name, field in fields.items():
        for alias in aliases(field):
            spelling = tuple(alias.path) if isinstance(alias, AliasPath) else (alias,)
            if spelling == steps[: len(spelling)]:
                yield name, field.annotation, len(spelling)
        # The fields of other classes do not show what an enclosing model's alias generator does.
        may_be_renamed = first not in fields and not hasattr(kind, "__pydantic_fields__")
        if may_be_renamed and _letters(name) == _letters(first):
            yield name, field.annotation, 1


def _letters(name: str) -> str:
    return name.replace("_", "").replace("-", "").lower()


def _fields(kind: type[Any]) -> Mapping[str, FieldInfo]:
    """Return the fields of a pydantic model, a dataclass, a TypedDict or a named tuple."""
    if hasattr(kind, "model_rebuild"):  # Resolve the references to classes that were defined later.
        kind.model_rebuild(raise_errors=False)
    if hasattr(kind, "__pydantic_fields__"):
        return dict(kind.__pydantic_fields__)
    if not (is_dataclass(kind) or is_typed_dict(kind) or hasattr(kind, "_fields")):
        return {}
    hints = get_type_hints(kind, include_extras=True, format=Format.FORWARDREF)
    fields = {name: FieldInfo.from_annotation(hint) for name, hint in hints.items()}
    for name, field in getattr(kind, "__dataclass_fields__", {}).items():
        if isinstance(field.default, FieldInfo):
            fields[name] = FieldInfo.from_annotated_attribute(hints[name], field.default)
    return fields


def _is_computed_or_extra(kind: type[Any], name: str) -> bool:
    """Return whether instances may have a value that is not a field, such as a property."""
    config = getattr(kind, "model_config", None) or getattr(kind, "__pydantic_config__", {})
    is_attribute = hasattr(kind, name) and not callable(getattr(kind, name))
    return is_attribute or config.get("extra") == "allow"
