"""The library's masking rule, applied to the console's rows, messages and raw keys. No I/O."""

import re
from collections.abc import Iterable, Mapping
from contextlib import suppress
from functools import partial
from typing import Any, Final

from ....client.errors import InvalidArgument
from ....client.recipes.configuration.masking import (
    Cover,
    Masker,
    covered,
    dots,
    mask,
    secret_spans,
)
from ....client.recipes.configuration.paths import parse_path
from ....client.recipes.configuration.redaction import SettingsMask, looks_secret
from ....client.recipes.configuration.release import ROOT
from ....client.recipes.configuration.secret_names import name_of
from ...values import json_in
from .described import Description, description_of
from .typed import ABSENT

_RELEASE_KEY: Final = re.compile(rf"{ROOT}/([^/]+)/[^/]+/releases/\d+\Z")
"""Matches the end of a key, because a namespace may precede it."""


def is_secret(path: str, description: Description | None, *values: object) -> bool:
    """Return whether a setting is secret according to its model, its name or one of its values.

    The model and the name decide even if there is no value yet, so that an empty field is masked
    before the user types into it.
    """
    with suppress(InvalidArgument):  # The user may still be typing the path.
        if _mask(description).is_declared(parse_path(path)):
            return True
    return any(looks_secret(path, each) for each in ("any text", *values) if each is not ABSENT)


def secret_paths(description: Description | None, *releases: Mapping[str, Any]) -> set[str]:
    """Return the paths of the releases' secrets, which a neighboring ``name`` may also mark."""
    return _mask(description).secret_paths(*releases)


def redact(
    message: str, releases: Iterable[Mapping[str, Any]], description: Description | None
) -> str:
    """Replace the secret values of the releases with dots wherever a message quotes them."""
    return _mask(description).quotes(releases).redact(message)


def masked_messages(
    messages: Iterable[str], releases: Iterable[Mapping[str, Any]], description: Description | None
) -> dict[str, str]:
    """Map each comment or error that contains a secret to its masked form."""
    quotes = _mask(description).quotes(releases)
    masked = {message: quotes.mask(message) for message in set(messages)}
    return {message: text for message, text in masked.items() if text != message}


def key_masker(models: Mapping[str, type[Any]]) -> Masker:
    """Return a masker for raw keys, which masks a stored release as the Settings screen would.

    A release may have secrets that only its model declares, and its comment may quote them.
    """
    return partial(_mask_key, models)


def _mask_key(models: Mapping[str, type[Any]], name: str, text: str, cover: Cover = dots) -> str:
    if (found := _RELEASE_KEY.search(name)) is None or name_of(name).hides(text):
        return mask(name, text, cover)
    rule, release = _mask(description_of(models.get(found[1]))), json_in(text)
    if isinstance(release, dict) and isinstance(values := release.get("values"), dict):
        return covered(text, [*rule.quotes([values]).spans(text), *secret_spans(text)], cover)
    if text and rule.declares_secrets:
        return cover(text)  # a truncated release, in which the secrets cannot be located
    return mask(name, text, cover)


def _mask(description: Description | None) -> SettingsMask:
    return description.mask if description else SettingsMask(None)
