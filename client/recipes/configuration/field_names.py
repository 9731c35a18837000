"""Recovery of a nested field's spelling from its lowercased name."""

from collections.abc import Iterator, Mapping
from types import UnionType
from typing import (
    Annotated,
    Any,
    NewType,
    TypeAliasType,
    TypeVar,
    Union,
    get_args,
    get_origin,
    get_type_hints,
)

from pydantic import AliasChoices, AliasPath
from pydantic.fields import FieldInfo


def member(annotation: Any, name: Any) -> tuple[Any, Any]:
    """Return the spelling and the annotation of a name inside a model, dataclass or mapping.

    An exact match takes precedence. A name that matches no field is returned unchanged.
    """
    kinds = list(union_members(annotation))
    fields = [each for kind in kinds for each in _fields(kind)]
    for spelled, inner in sorted(fields, key=lambda each: each[0] != name):
        if name in (spelled, spelled.lower()):
            return spelled, inner
    for kind in kinds:
        origin = get_origin(kind)
        if isinstance(origin, type) and issubclass(origin, Mapping) and get_args(kind):
            return name, get_args(kind)[-1]
    return name, Any


def respelled(annotation: Any, value: Any) -> Any:
    """Return a value with its lowercased names spelled as the annotation's fields are."""
    if type(value) is not dict:
        return value
    result = {}
    for name, inner in value.items():
        spelled, kind = member(annotation, name)
        result[name if spelled in value else spelled] = respelled(kind, inner)
    return result


def union_members(annotation: Any) -> Iterator[Any]:
    """Yield the alternatives of an annotation, without ``Annotated`` and type aliases."""
    origin = get_origin(annotation)
    if origin is Annotated:
        yield from union_members(get_args(annotation)[0])
    elif isinstance(annotation, TypeAliasType):
        yield from union_members(annotation.__value__)
    elif isinstance(origin, TypeAliasType):
        given = dict(zip(origin.__type_params__, get_args(annotation), strict=False))
        for each in union_members(origin.__value__):
            yield from union_members(given.get(each, each)) if isinstance(each, TypeVar) else [each]
    elif isinstance(annotation, NewType):
        yield from union_members(annotation.__supertype__)
    elif origin in (Union, UnionType):
        for each in get_args(annotation):
            yield from union_members(each)
    else:
        yield annotation


def aliases(field: FieldInfo) -> list[str | AliasPath]:
    """Return the validation aliases of a field."""
    alias = field.validation_alias
    if isinstance(alias, AliasChoices):
        return alias.choices
    return [alias] if alias else []


def input_names(name: str, field: FieldInfo) -> Iterator[str]:
    """Yield the names under which validation may look for a field, starting with its aliases."""
    for alias in aliases(field):
        yield str(alias.path[0]) if isinstance(alias, AliasPath) else alias
    yield name


def _fields(kind: Any) -> Iterator[tuple[str, Any]]:
    """Yield the input names and annotations of a model, dataclass or TypedDict."""
    if hasattr(kind, "__pydantic_fields__"):
        for name, field in kind.__pydantic_fields__.items():
            yield from ((each, field.annotation) for each in input_names(name, field))
    elif hasattr(kind, "__dataclass_fields__") or hasattr(kind, "__required_keys__"):
        try:
            yield from get_type_hints(kind).items()
        except NameError:  # An annotation refers to a local name.
            yield from ((name, Any) for name in kind.__annotations__)
