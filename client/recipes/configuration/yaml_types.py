"""The choice between the meanings of a YAML file's unquoted scalars, by a model's types.

The choice comes after profiles are selected and names are nested, when each scalar is at its final
path. So an alias is decided separately at each use, and a value that does not apply is ignored.
A use without a type, such as the anchor's own block, takes the meaning that the others agree on.
"""

from annotationlib import Format
from collections.abc import Iterator, Mapping, Sequence, Set
from datetime import time, timedelta
from enum import Enum
from ipaddress import IPv6Address
from numbers import Number
from pathlib import PurePath
from types import NoneType
from typing import (
    Any,
    Final,
    Literal,
    TypeAlias,
    TypeAliasType,
    get_args,
    get_origin,
    get_type_hints,
)

lazy from pydantic import BeforeValidator, PlainValidator, SecretBytes, SecretStr, WrapValidator

from ...formats.yaml_scalars import Scalar, with_values
from ..mirroring.decoding import is_typed_dict
from .model_paths import routes, types_at
from .values import Section

Types: TypeAlias = Sequence[Any]
_UNKNOWN: Final[Types] = (Any,)


class _Converted:
    """A mark among a field's types: one of the model's validators sees the value first."""


def decide_scalars(
    values: Mapping[Any, Any], model: type[Any] | None
) -> tuple[dict[Any, Any], list[str]]:
    """Return settings with a value for each scalar, and a message for each one that has none."""
    decider = _Decider({})
    types = _UNKNOWN if model in (None, Section, dict) else _alternatives(model)
    decided = decider.decide(values, types)
    if decider.problems and decider.chosen:  # An anchor comes before the uses that decide it.
        decider = _Decider(decider.chosen)
        decided = decider.decide(values, types)
    return decided, [message for _, message in sorted(decider.problems)]


class _Decider:
    """A walk through settings and, in step with it, through the types of a model."""

    def __init__(self, earlier: Mapping[int, Set[Any]]) -> None:
        self._earlier = earlier
        """The ``chosen`` of an earlier walk through the same settings."""
        self.problems: set[tuple[int, str]] = set()
        """The line and the message for each scalar that is still ambiguous."""
        self.chosen: dict[int, set[Any]] = {}
        """The meanings that types have given to each scalar, by its offset."""
        self._found: dict[tuple[int, str | int], tuple[Any, Types]] = {}
        """The types inside a type, by its ID. Holding the type keeps its ID from being reused."""

    def decide(self, value: Any, types: Types) -> Any:
        if isinstance(value, Scalar):
            return self._scalar(value, types)
        if isinstance(value, Mapping):
            return self._section(value, types)
        if isinstance(value, list):
            return [self.decide(each, self._inside(types, at)) for at, each in enumerate(value)]
        return with_values(value, lambda each: self._scalar(each, _UNKNOWN))  # !!set or !!pairs

    def _section(self, values: Mapping[Any, Any], types: Types) -> dict[Any, Any]:
        if sum(map(_has_fields, types)) > 1:
            types = [kind for kind in types if self._has_tags_of(kind, values)] or types
        name_types = [each for kind in types for each in _name_types(kind)]
        section: dict[Any, Any] = {}
        for written, inner in values.items():
            name = with_values(written, lambda each: self._scalar(each, name_types, is_name=True))
            if name in section:
                raise ValueError(f"the name {name!r} appears twice, written in two ways")
            is_nested = isinstance(inner, Scalar | Mapping | list)
            inner_types = self._inside(types, str(name)) if is_nested else _UNKNOWN
            section[name] = self.decide(inner, inner_types)
        return section

    def _has_tags_of(self, kind: Any, values: Mapping[Any, Any]) -> bool:
        """Return whether a section fits the ``Literal`` fields of a union's member."""
        for name, value in values.items() if _has_fields(kind) else ():
            types = self._inside([kind], str(name))
            is_tag = bool(types) and all(map(_is_literal, types))
            is_scalar = isinstance(value, Scalar)
            meanings = (value.value, value.value_1_1) if is_scalar else (with_values(value),)
            if is_tag and not any(_accepts(types, each) for each in meanings):
                return False
        return True

    def _scalar(self, scalar: Scalar, types: Types, *, is_name: bool = False) -> Any:
        if _Converted in types and not scalar.is_ambiguous:
            return scalar.value
        if timedelta in types and scalar.text.count(":") == 2:
            return self._choose(scalar, scalar.text)  # In base 60, it is the same duration.
        meanings = [scalar.value, scalar.value_1_1] if scalar.is_ambiguous else [scalar.value]
        accepted = [each for each in meanings if _accepts(types, each)]
        if not accepted and _accepts(types, scalar.text):
            return self._choose(scalar, scalar.text)  # For example, version 1.10 is not 1.1.
        if not scalar.is_ambiguous:
            return scalar.value
        is_decided = len(accepted) == 1
        # A time or a pair of ports is more likely to be in the wrong field than to be in base 60
        if is_decided and (isinstance(accepted[0], str) or ":" not in scalar.text):
            return self._choose(scalar, accepted[0])
        elsewhere = self._earlier.get(scalar.offset, frozenset())
        if len(elsewhere) == 1 and all(kind is Any for kind in types):
            return next(iter(elsewhere))
        self.problems.add((scalar.line, scalar.describe_ambiguity(is_name=is_name)))
        return scalar.value

    def _choose(self, scalar: Scalar, meaning: Any) -> Any:
        self.chosen.setdefault(scalar.offset, set()).add(meaning)
        return meaning

    def _inside(self, types: Types, step: str | int) -> Types:
        inner: list[Any] = []
        for kind in types:
            if kind is Any:
                return _UNKNOWN
            if (id(kind), step) not in self._found:
                self._found[id(kind), step] = kind, _types_inside(kind, step)
            inner += self._found[id(kind), step][1]
        return inner


def _types_inside(kind: Any, step: str | int) -> Types:
    if kind is _Converted:
        return [kind]
    if _is_subclass(kind, Set):  # A set has no paths, but a file writes it as a list.
        return _alternatives(next(iter(get_args(kind)), Any))
    found = routes(kind, (step,))
    if not found and not getattr(kind, "model_config", {}).get("case_sensitive", True):
        found = routes(kind, (str(step).lower(),))  # A BaseSettings ignores the case of names.
    types = [each for route in found for each in _alternatives(route.kind)]
    if _has_fields(kind) and any(_is_converted(kind, route.steps[0]) for route in found):
        types.append(_Converted)
    return types


def _is_converted(kind: Any, field: str | int) -> bool:
    """Return whether a validator receives a field's input before its type is checked."""
    if decorators := getattr(kind, "__pydantic_decorators__", None):
        validators = [each.info for each in decorators.field_validators.values()]
        validators = [each for each in validators if {field, "*"} & set(each.fields)]
        validators += [each.info for each in decorators.model_validators.values()]
        if any(each.mode != "after" for each in validators):
            return True
    hints = get_type_hints(get_origin(kind) or kind, include_extras=True, format=Format.FORWARDREF)
    pending, seen = [hints.get(str(field))], set[int]()
    for part in pending:
        if isinstance(part, BeforeValidator | PlainValidator | WrapValidator):
            return True
        if id(part) not in seen:  # An alias may be recursive.
            seen.add(id(part))
            pending += [part.__value__] if isinstance(part, TypeAliasType) else get_args(part)
    return False


def _alternatives(annotation: Any) -> list[Any]:
    """Return the members of a union, without the aliases and wrappers around them."""
    members = types_at(annotation, ())
    if members == [annotation] or members == [Any]:
        return members
    return [each for member in members for each in _alternatives(member)]


def _name_types(kind: Any) -> Iterator[Any]:
    """Yield the types of the names in a section of this type."""
    if _is_subclass(kind, Mapping) and not is_typed_dict(get_origin(kind) or kind):
        yield from _alternatives(next(iter(get_args(kind)), Any))
    elif _has_fields(kind):
        yield str
    elif kind is Any:
        yield Any


def _accepts(types: Types, value: Any) -> bool:
    return any(_is_meant_for(kind, value) for kind in types)


def _is_meant_for(kind: Any, value: Any) -> bool:
    """Return whether a type is a reason to read a scalar as this value.

    This is stricter than validation, which would also convert the string "0644" to a number.
    """
    if kind is Any:
        return True
    if _is_literal(kind) or _is_subclass(kind, Enum):
        members = (getattr(each, "value", each) for each in get_args(kind) or kind)
        return any(type(each) is type(value) and each == value for each in members)
    if kind is bool:
        return isinstance(value, bool)
    if _is_subclass(kind, Number, timedelta):
        return isinstance(value, int | float) and not isinstance(value, bool)
    if _is_subclass(kind, str, bytes, PurePath, time, IPv6Address, SecretStr, SecretBytes):
        return isinstance(value, str)
    # Any other class, such as date, may have its own conversions
    return not (
        _is_subclass(kind, NoneType, _Converted, Mapping, Sequence, Set) or _has_fields(kind)
    )


def _is_literal(kind: Any) -> bool:
    return get_origin(kind) is Literal


def _has_fields(kind: Any) -> bool:
    origin = get_origin(kind) or kind
    marks = ("__pydantic_fields__", "__dataclass_fields__")
    return is_typed_dict(origin) or any(hasattr(origin, each) for each in marks)


def _is_subclass(kind: Any, *bases: type[Any]) -> bool:
    origin = get_origin(kind) or kind
    return isinstance(origin, type) and issubclass(origin, bases)
