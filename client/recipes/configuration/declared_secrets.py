"""The settings that a model declares secret: its secret types and its ``writeOnly`` fields."""

from collections.abc import Iterable, Mapping
from typing import Any

from pydantic import Secret
from pydantic.json_schema import GenerateJsonSchema
from pydantic_core import PydanticOmit

from ..mirroring.decoding import adapter
from .model_paths import routes
from .paths import Steps

type Schema = Mapping[str, Any]


class DeclaredSecrets:
    """The secret fields of a model, found in its JSON schema.

    pydantic marks ``SecretStr`` and ``SecretBytes`` fields as ``writeOnly``.
    """

    def __init__(self, model: type[Any]) -> None:
        self._model = model
        self._root = adapter(model).json_schema(by_alias=False, schema_generator=_Generator)

    def covers(self, steps: Steps, *, with_contents: bool) -> bool:
        """Return whether a setting is a secret field or part of one.

        ``with_contents`` also counts a setting that has a secret field inside.
        """
        # The schema has the fields' own names, and a release may have aliases or variables.
        paths = {steps, *(route.steps for route in routes(self._model, steps))}
        return any(self._is_write_only(path, with_contents=with_contents) for path in paths)

    def _is_write_only(self, steps: Steps, *, with_contents: bool) -> bool:
        schemas = self._variants([self._root])
        for step in steps:
            schemas = self._variants(child for each in schemas for child in _children(each, step))
            if not schemas or any(each.get("writeOnly") for each in schemas):
                return bool(schemas)
        inside = self._variants(schemas, with_contents=with_contents)
        return any(each.get("writeOnly") for each in inside)

    def _variants(self, schemas: Iterable[object], *, with_contents: bool = False) -> list[Schema]:
        """Expand references and unions. ``with_contents`` also descends into fields and items."""
        found: dict[int, Schema] = {}  # by identity, because a model may be recursive
        pending = list(schemas)
        while pending:
            schema = pending.pop()
            if not isinstance(schema, Mapping) or id(schema) in found:
                continue
            found[id(schema)] = schema
            definition = schema.get("$ref", "").rpartition("/")[2]
            pending.append(self._root.get("$defs", {}).get(definition))
            pending += [each for key in ("anyOf", "oneOf", "allOf") for each in schema.get(key, ())]
            if with_contents:
                pending += _children(schema, None)
        return list(found.values())


def _children(schema: Schema, step: str | int | None) -> list[object]:
    """Return the schemas that may apply to a name or list position, or all for None.

    Names match in any case, as they do for pydantic-settings models.
    """
    items = [schema.get("items"), *schema.get("prefixItems", ())]
    fields: Schema = schema.get("properties", {})
    free_form = [schema.get("additionalProperties"), *schema.get("patternProperties", {}).values()]
    if step is None:
        return [*items, *fields.values(), *free_form]
    if isinstance(step, int):
        return items
    return [each for name, each in fields.items() if name.lower() == step.lower()] or free_form


class _Generator(GenerateJsonSchema):
    """A schema generator that loses no secret field."""

    def generate_inner(self, schema: Any) -> dict[str, Any]:
        """Include the fields that ``SkipJsonSchema`` would leave out."""
        try:
            return super().generate_inner(schema)
        except PydanticOmit:
            unannotated: Any = {**schema, "metadata": {}}
            return super().generate_inner(unannotated) if schema.get("metadata") else {}

    def function_after_schema(self, schema: Any) -> dict[str, Any]:
        """Mark every secret type. pydantic gives ``Secret[int]`` the schema of a plain ``int``."""
        convert = schema["function"]["function"]
        is_from_pydantic = getattr(convert, "__module__", "") == Secret.__module__
        if is_from_pydantic and convert.__qualname__.startswith(Secret.__name__):
            return {"writeOnly": True}
        return super().function_after_schema(schema)

    def handle_invalid_for_json_schema(self, schema: Any, error_info: str) -> dict[str, Any]:
        """Allow any value, because one type without a schema must not hide the other fields."""
        return {}

    def emit_warning(self, kind: Any, detail: str) -> None:
        """Stay silent, because the warnings are about defaults, which do not matter here."""
