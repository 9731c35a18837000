"""Settings as entries for Find, with the titles and secrets that their models declare. No I/O."""

from collections.abc import Container, Iterable, Mapping, Sequence
from dataclasses import dataclass
from typing import Any

from ...client.recipes.configuration.masking import DOTS
from ...client.recipes.configuration.release import Layer, Release
from ...client.recipes.configuration.values import DEFAULT_ENV
from ..matching import Attribute, Entry
from ..sources.catalog import value_text
from .settings.described import Description, description_of
from .settings.redaction import is_secret, secret_paths
from .settings.typed import ABSENT, leaves


@dataclass(frozen=True, slots=True)
class ModelIndexer:
    """The catalog's ``SettingsIndexer``. It is hashable, because it identifies the catalog."""

    models: tuple[tuple[str, type[Any]], ...]

    def layers(self, stored: Iterable[Layer]) -> Sequence[Layer]:
        layers = list(stored)
        apps = {layer.app for layer in layers}
        return layers + [Layer(app, DEFAULT_ENV) for app, _ in self.models if app not in apps]

    def entries(self, layer: Layer, active: int, releases: Sequence[Release]) -> Sequence[Entry]:
        """Return the model's settings, the active release's, and those that a canary changes."""
        description = description_of(dict(self.models).get(layer.app))
        values = {each.number: leaves(each.values) for each in releases}
        current = values.pop(active, {})
        declared = dict.fromkeys(description.settings if description else (), ABSENT)
        secrets = secret_paths(description, *(each.values for each in releases))
        entries = [
            _entry(layer, description, secrets, *each, {}) for each in (declared | current).items()
        ]
        for number, canary in values.items():
            entries += [
                _entry(layer, description, secrets, path, value, {"release": str(number)})
                for path, value in canary.items()
                if path not in current or value_text(value) != value_text(current[path])
            ]
        return entries


def _entry(
    layer: Layer,
    description: Description | None,
    secrets: Container[str],
    path: str,
    value: object,
    options: Mapping[str, str],
) -> Entry:
    attributes: list[tuple[Attribute, str]] = []
    if description is not None:
        attributes.append(("title", description.of(path).label))
    text = ""
    if value is not ABSENT:
        is_hidden = path in secrets or is_secret(path, description, value)
        text = DOTS if is_hidden else value_text(value)
        attributes.append(("value", text))
    return Entry("setting", path, str(layer), attributes, text, {"setting": path, **options})
