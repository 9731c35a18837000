"""Labels, units, limits, choices and secrets from an application's settings model. No I/O.

::

    size: int = Field(description="Connections to the database", le=100)
    free_from: float = Field(title="Free delivery from", json_schema_extra={"unit": "€"})
"""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any, Final, TypeAlias

from ....client.recipes.configuration.paths import below
from ....client.recipes.configuration.redaction import SettingsMask
from ....client.recipes.configuration.values import Section
from ....client.recipes.mirroring.decoding import adapter
from ...sentences import Sentence, say
from .typed import InvalidValue, Kind, Typed, split_path

MAX_LABEL_LENGTH: Final = 60
"""A longer description is shown as help text instead of as the label."""
MAX_NESTING: Final = 8
"""The depth at which recursive models are no longer expanded into rows."""
MAX_CHOICES: Final = 200
_HIDDEN_DEFAULT: Final = "**********"
"""pydantic's placeholder for a ``SecretStr`` default."""

Schema: TypeAlias = Mapping[str, Any]


@dataclass(frozen=True, slots=True)
class Described:
    """The model's metadata for one setting."""

    label: str = ""
    """Empty if only the path is known."""
    help: str = ""
    unit: str = ""
    kind: Kind | None = None
    """None if the model allows any kind."""
    choices: Sequence[Typed] = ()
    limits: Sentence = field(default_factory=list)
    default: Typed | None = None
    """The value that the application uses if the setting is missing, if any."""


NOTHING: Final = Described()


class Description:
    """The metadata of all settings in a model's JSON schema."""

    def __init__(self, schema: Schema, mask: SettingsMask) -> None:
        self.mask = mask
        self._definitions: Schema = schema.get("$defs", {})
        self._root = schema
        self.settings: Mapping[str, Described] = dict(self._described(schema))
        """The settings that the model declares, by path."""

    def of(self, path: str) -> Described:
        """Return the metadata of any setting, including an entry of a free-form mapping."""
        if (found := self.settings.get(path)) is not None:
            return found
        try:
            names = split_path(path)
        except InvalidValue:  # A remark about the whole release has an empty path.
            return NOTHING
        schema, name = self._root, ""
        for name in names:
            inner = self._resolved(schema)
            within = inner.get("properties", {}).get(name, inner.get("additionalProperties"))
            if not isinstance(within, Mapping):
                return NOTHING
            schema = within
        return self._describe(name, schema, has_name=False)

    def _definition(self, schema: Schema) -> Schema | None:
        """Return the definition that a schema refers to, if any."""
        return self._definitions.get(schema.get("$ref", "").rpartition("/")[2])

    def _described(
        self, schema: Schema, path: str = "", depth: int = 0
    ) -> Iterator[tuple[str, Described]]:
        for name, each in self._resolved(schema).get("properties", {}).items():
            here = below(path, name)
            if isinstance(defaults := schema.get("default"), Mapping) and name in defaults:
                # The default of a whole section overrides the defaults of its fields
                each = {**each, "default": defaults[name]}
            if self._resolved(each).get("properties") and depth < MAX_NESTING:
                yield from self._described(each, here, depth + 1)
            else:
                yield here, self._describe(name, each)

    def _resolved(self, schema: Schema) -> Schema:
        """Inline a schema's reference, and unwrap an optional type."""
        if "$ref" in schema:
            schema = {**(self._definition(schema) or {}), **schema}
        options = [each for each in schema.get("anyOf", ()) if each.get("type") != "null"]
        return {**self._resolved(options[0]), **schema} if len(options) == 1 else schema

    def _describe(self, name: str, schema: Schema, *, has_name: bool = True) -> Described:
        help_text, resolved = str(schema.get("description", "")).strip(), self._resolved(schema)
        title = str(schema.get("title", ""))
        plain = name.replace("_", " ")
        label = plain[:1].upper() + plain[1:] if has_name else ""
        if title and title != name.replace("_", " ").title():
            label = title
        elif help_text and len(help_text) <= MAX_LABEL_LENGTH and "\n" not in help_text:
            label, help_text = help_text.removesuffix("."), ""
        choices = resolved.get("enum", ())[:MAX_CHOICES]
        has_default = "default" in schema and schema["default"] != _HIDDEN_DEFAULT
        return Described(
            label,
            help_text,
            str(resolved.get("unit", "")),
            self._kind(resolved),
            tuple(map(Typed.of, choices)),
            _limits(resolved),
            Typed.of(schema["default"]) if has_default else None,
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
    """Describe the allowed range of a number."""
    low, high = schema.get("minimum"), schema.get("maximum")
    if low is not None and high is not None:
        return say("settings.between", low, high)
    if high is not None:
        return say("settings.at-most", high)
    return say("settings.at-least", low) if low is not None else []


_descriptions: Final[dict[Any, Description]] = {}


def description_of(model: type[Any] | None) -> Description | None:
    """Return a model's metadata, or None if there is no model that declares settings."""
    if model in (None, dict, Section):
        return None
    if model not in _descriptions:
        try:
            schema = adapter(model).json_schema()
        except RuntimeError:  # a type has no JSON schema, but the model still validates
            schema = {}
        _descriptions[model] = Description(schema, SettingsMask(model))
    return _descriptions[model]
