"""Import and export of an environment's settings as a file."""

import re
from collections.abc import Mapping, Sequence
from typing import Any, Final

from ....client.errors import InvalidArgument
from ....client.formats.suffixes import WRITABLE_FORMATS, Format
from ....client.recipes.configuration.files import Unrepresentable, encode_settings
from ....client.recipes.configuration.redaction import looks_secret
from ....client.recipes.configuration.release import Layer
from ....client.recipes.configuration.values import merged
from ...fields import Fields
from ...screen import ActionRejected, ActionResult, Writer
from ...sentences import say
from ...view_context import ViewContext
from .described import Description, description_of
from .forms import FieldRejected, in_worker, reporting_problems
from .merging import applications, inherited, parse_layer
from .redaction import is_secret
from .replacing import check_writable, publish_reviewed, read_pointer, read_values, review
from .typed import leaves
from .uploads import Upload, choice

MAX_SECRETS_NAMED: Final = 5
_UNSAFE_IN_FILE_NAME: Final = re.compile(r"[^\w-]+")


@reporting_problems
async def preview_import(context: ViewContext, fields: Fields) -> Mapping[str, Any]:
    """Review the release that importing a file would publish."""
    layer = parse_layer(fields.text("thing"))
    await check_writable(context, layer)
    pointer = await read_pointer(context, layer)
    values, warnings = await _imported(context, layer, pointer.release, fields)
    return {"warnings": warnings, **await review(context, layer, pointer, values)}


async def import_file(writer: Writer, fields: Fields) -> ActionResult:
    """Publish the settings in a file as a new release, if release ``base`` is still active."""
    layer, base = parse_layer(fields.text("thing")), fields.number("base")
    values, _ = await _imported(writer.context, layer, base, fields)
    return await publish_reviewed(writer, layer, values, fields, base=base)


async def _imported(
    context: ViewContext, layer: Layer, base: int, fields: Fields
) -> tuple[Mapping[str, Any], Sequence[str]]:
    """Return the values to publish, and any warnings. ``mode`` is ``replace`` or ``merge``."""
    mode = choice(fields.text("mode", ""), "mode", ("replace", "merge"))
    upload = Upload.of(fields, context.models.get(layer.app))
    values, warnings = await in_worker(upload.parse)
    if mode == "merge":
        values = merged([await read_values(context, layer, base), values])
    return values, warnings


@reporting_problems
async def export(context: ViewContext, thing: str) -> Mapping[str, Any]:
    """Return the text of a file with the settings of ``release`` in ``format``.

    ``inherited`` adds the values that the environment currently inherits. The page saves the text
    itself, so it can show warnings first and never downloads an error.
    """
    layer, options = parse_layer(thing), context.options
    file_format = choice(options.get("format", ""), "format", WRITABLE_FORMATS) or "yaml"
    written = options.get("release", "")
    if not re.fullmatch(r"[0-9]{1,18}", written):
        raise InvalidArgument(f"release must be a release number; got {written!r:.40}")
    values = await read_values(context, layer, int(written))
    if options.get("inherited"):
        values = merged([await inherited(context, await applications(context), layer), values])
    stem = _UNSAFE_IN_FILE_NAME.sub("-", f"{layer}-{written}")
    description = description_of(context.models.get(layer.app))
    file = await in_worker(exported, values, file_format, description)
    return {"name": f"{stem}.{file_format}", **file}


def exported(
    values: Mapping[str, Any], file_format: Format, description: Description | None
) -> Mapping[str, Any]:
    """Serialize settings, and name the secrets among them. Raises ActionRejected."""
    try:
        text, warnings = encode_settings(values, file_format)
    except Unrepresentable as error:
        raise FieldRejected("format", say("manage.unrepresentable", str(error))) from None
    except ValueError as error:
        raise ActionRejected(say("manage.not-exported", str(error))) from None
    settings = leaves(values)
    secrets = [
        path
        for path, value in settings.items()
        # The second test excludes empty values and secret:// references.
        if is_secret(path, description, value) and looks_secret("secret", value)
    ]
    return {
        "text": text,
        "count": len(settings),
        "warnings": warnings,
        "secrets": secrets[:MAX_SECRETS_NAMED],
        "secret_count": len(secrets),
    }
