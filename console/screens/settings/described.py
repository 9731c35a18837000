"""What a program's own model says of its settings: labels, units, limits and choices. No I/O.

::

    size: int = Field(description="Connections to the database", le=100)
    free_from: float = Field(title="Free delivery from", json_schema_extra={"unit": "€"})
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any, Final, TypeAlias

from ....client.recipes.configuration.values import Section, below
from ....client.recipes.mirroring.decoding import adapter
from ...sentences import Sentence, say
from .typed import Kind, Typed, split_path

LONGEST_LABEL: Final = 60
"""A longer description stands below the label."""
DEEPEST: Final = 8
"""Models may contain themselves."""
MAX_CHOICES: Final = 200

Schema: TypeAlias = Mapping[str, Any]


@dataclass(frozen=True, slots=True)
class Described:
    """What is known of a setting, for people."""

    label: str = ""
    """Empty: only its path is known."""
    help: str = ""
    unit: str = ""
    kind: Kind | None = None
    """None: any."""
    choices: Sequence[Typed] = ()
    limits: Sentence = field(default_factory=list)
    default: Typed | None = None
    """What the program takes if it is not set; None: nothing."""


NOTHING: Final = Described()


class Description:
    """All that a model says of its settings."""

    def __init__(self, schema: Schema) -> None:
        self._definitions: Schema = schema.get("$defs", {})
        self._root = schema
        self.settings: Mapping[str, Described] = dict(self._described(schema))
        """The settings that the model names, by their paths."""

    def of(self, path: str) -> Described:
        """Return what is known of any setting, those that a model allows by pattern included."""
        if (found := self.settings.get(path)) is not None:
            return found
        schema, name = self._root, ""
        for name in split_path(path):
            inner = self._resolved(schema)
            within = inner.get("properties", {}).get(name, inner.get("additionalProperties"))
            if not isinstance(within, Mapping):
                return NOTHING
            schema = within
        return self._describe(name, schema, has_name=False)

    def _described(
        self, schema: Schema, path: str = "", depth: int = 0
    ) -> Iterator[tuple[str, Described]]:
        for name, each in self._resolved(schema).get("properties", {}).items():
            here = below(path, name)
            if self._resolved(each).get("properties") and depth < DEEPEST:
                yield from self._described(each, here, depth + 1)
            else:
                yield here, self._describe(name, each)

    def _resolved(self, schema: Schema) -> Schema:
        """Return a schema with what it refers to, and without the choice of null."""
        if "$ref" in schema:
            schema = {**self._definitions.get(schema["$ref"].rpartition("/")[2], {}), **schema}
        options = [each for each in schema.get("anyOf", ()) if each.get("type") != "null"]
        return {**self._resolved(options[0]), **schema} if len(options) == 1 else schema

    def _describe(self, name: str, schema: Schema, *, has_name: bool = True) -> Described:
        said, resolved = str(schema.get("description", "")).strip(), self._resolved(schema)
        title = str(schema.get("title", ""))
        plain = name.replace("_", " ")
        label = plain[:1].upper() + plain[1:] if has_name else ""
        if title and title != name.replace("_", " ").title():
            label = title
        elif said and len(said) <= LONGEST_LABEL and "\n" not in said:
            label, said = said.removesuffix("."), ""
        choices = resolved.get("enum", ())[:MAX_CHOICES]
        return Described(
            label,
            said,
            str(resolved.get("unit", "")),
            self._kind(resolved),
            tuple(map(Typed.of, choices)),
            _limits(resolved),
            Typed.of(schema["default"]) if "default" in schema else None,
        )

    def _kind(self, schema: Schema) -> Kind | None:
        if schema.get("type") == "array":
            return "lines" if self._kind(schema.get("items", {})) == "text" else "json"
        return _KINDS.get(schema.get("type", ""))


_KINDS: Final[Mapping[str, Kind]] = {
    "string": "text",
    "integer": "number",
    "number": "number",
    "boolean": "switch",
    "object": "json",
    "null": "none",
}


def _limits(schema: Schema) -> Sentence:
    """Say between what a number has to be."""
    low, high = schema.get("minimum"), schema.get("maximum")
    if low is not None and high is not None:
        return say("settings.between", low, high)
    if high is not None:
        return say("settings.at-most", high)
    return say("settings.at-least", low) if low is not None else []


_descriptions: Final[dict[Any, Description]] = {}


def description_of(model: type[Any] | None) -> Description | None:
    """Return what a model says of its settings; None: there is no model that names any."""
    if model in (None, dict, Section):
        return None
    if model not in _descriptions:
        try:
            schema = adapter(model).json_schema()
        except RuntimeError:  # JSON has no schema for one of its types; it still checks the values
            schema = {}
        _descriptions[model] = Description(schema)
    return _descriptions[model]
