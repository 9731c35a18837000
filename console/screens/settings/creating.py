"""New applications and environments. Each comes into existence with its first release."""

from collections.abc import Mapping, Sequence
from contextlib import suppress
from typing import Any, Final

from ....client.recipes.configuration.files import encode_settings
from ....client.recipes.configuration.release import Layer, Pointer
from ...fields import Fields
from ...screen import ActionResult, Writer
from ...sentences import Sentence, say
from ...sources.applications import Active
from ...view_context import ViewContext
from .described import description_of
from .forms import FieldRejected, in_worker, reporting_problems
from .merging import applications, parse_layer
from .redaction import is_secret
from .replacing import check_writable, publish_reviewed, read_pointer, review
from .typed import InvalidValue, apply_changes
from .uploads import Upload

MAX_NAME_LENGTH: Final = 100


@reporting_problems
async def preview(context: ViewContext, fields: Fields) -> Mapping[str, Any]:
    """Review the first release of ``app`` in ``env``."""
    layer = await _new_layer(context, fields)
    values, warnings = await _first_values(context, layer, fields)
    return {"warnings": warnings, **await review(context, layer, Pointer(), values)}


async def create(writer: Writer, fields: Fields) -> ActionResult:
    """Publish the first release of ``app`` in ``env``."""
    layer = await _new_layer(writer.context, fields)
    values, _ = await _first_values(writer.context, layer, fields)
    return await publish_reviewed(writer, layer, values, fields, base=0)


async def _first_values(
    context: ViewContext, layer: Layer, fields: Fields
) -> tuple[Mapping[str, Any], Sequence[str]]:
    upload = Upload.of(fields, context.models.get(layer.app))
    return ({}, ()) if upload.is_blank else await in_worker(upload.parse)


async def _new_layer(context: ViewContext, fields: Fields) -> Layer:
    """Return the layer to create. Raises ActionRejected if its name is invalid or taken.

    With ``kind`` set to ``environment``, the application may have releases in other environments.
    Otherwise it must have none: a new ``default`` would change what those environments inherit.
    """
    layer = Layer(fields.text("app"), fields.text("env"))
    is_new_app = fields.text("kind", "") != "environment"
    if is_new_app and (problem := name_problem(layer.app)):
        raise FieldRejected("app", problem)
    if problem := name_problem(layer.env):
        raise FieldRejected("env", problem)
    layer = parse_layer(str(layer))
    await check_writable(context, layer)
    known = (await applications(context)).layers.items()
    if is_new_app and any(each.app == layer.app and active != Active() for each, active in known):
        raise FieldRejected("app", say("manage.app-exists", layer.app))
    if await read_pointer(context, layer) != Pointer():
        raise FieldRejected("env", say("manage.env-exists", layer.app, layer.env))
    return layer


def name_problem(name: str) -> Sentence | None:
    """Return why a name is not valid for a new application or environment, or None."""
    if not name:
        return say("manage.name-empty")
    if "/" in name:
        return say("manage.name-slash")
    if not name.isprintable() or name != name.strip():
        return say("manage.name-invisible")
    return say("manage.name-long", MAX_NAME_LENGTH) if len(name) > MAX_NAME_LENGTH else None


async def defaults(context: ViewContext, app: str) -> Mapping[str, str]:
    """Return the defaults of an application's model as YAML, or an empty text if it has none."""
    values = model_defaults(context.models.get(app))
    return {"text": encode_settings(values, "yaml")[0] if values else ""}


def model_defaults(model: type[Any] | None) -> Mapping[str, Any]:
    """Return a model's default values, except for secrets, which do not belong in a release."""
    description = description_of(model)
    found = {}
    for path, setting in description.settings.items() if description else ():
        if setting.default is not None and not is_secret(path, description, setting.default.text):
            with suppress(InvalidValue):  # JSON has no infinity.
                found[path] = setting.default.value()
    return apply_changes({}, found)
