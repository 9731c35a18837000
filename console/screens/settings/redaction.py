"""Detection of secret settings, and their removal from messages. No I/O."""

import json
import re
from collections.abc import Collection, Iterable, Iterator, Mapping
from functools import partial
from typing import Any, Final

from ....client.recipes.configuration.release import ROOT
from ....client.recipes.configuration.values import all_values, is_reference
from ...masking import DOTS, Masker, looks_secret, mask
from ...values import json_in
from .described import Description, description_of
from .typed import ABSENT, leaves

MIN_DISTINCTIVE_LENGTH: Final = 6
"""A shorter secret is only replaced as a whole word, because it also occurs by coincidence."""
_RELEASE_KEY: Final = re.compile(rf"{ROOT}/([^/]+)/[^/]+/releases/\d+\Z")
"""Matches the end of a key, because a namespace may precede it."""


def is_secret(path: str, description: Description | None, *values: object) -> bool:
    """Return whether a setting is secret according to its model, its name or one of its values.

    The model and the name decide even if there is no value yet, so that an empty field is masked
    before the user types into it.
    """
    if description is not None and description.is_secret(path):
        return True
    return any(looks_secret(path, each) for each in ("any text", *values) if each is not ABSENT)


def redact(
    message: str, releases: Iterable[Mapping[str, Any]], description: Description | None
) -> str:
    """Replace the secret values of the releases with dots wherever a message quotes them."""
    return _replace(message, _quoted_secrets(message, releases, description))


def masked_messages(
    messages: Iterable[str], releases: Iterable[Mapping[str, Any]], description: Description | None
) -> dict[str, str]:
    """Map each comment or error that contains a secret to its masked form.

    These texts may also quote secrets that are in no release, such as resolved references. Anything
    that looks like a secret is therefore masked too.
    """
    distinct = dict.fromkeys(messages)
    secrets = _quoted_secrets("\n".join(distinct), releases, description)
    masked = {message: mask("", _replace(message, secrets)) for message in distinct}
    return {message: text for message, text in masked.items() if text != message}


def key_masker(models: Mapping[str, type[Any]]) -> Masker:
    """Return a masker for raw keys, which masks a stored release as the Settings screen would.

    A release may have secrets that only its model declares, and its comment may quote them.
    """
    return partial(_mask_key, models)


def _mask_key(models: Mapping[str, type[Any]], name: str, text: str) -> str:
    if (found := _RELEASE_KEY.search(name)) is None:
        return mask(name, text)
    description = description_of(models.get(found[1]))
    release = json_in(text)
    if isinstance(release, dict) and isinstance(values := release.get("values"), dict):
        secrets = {
            spelling
            for path, value in leaves(values).items()
            if is_secret(path, description, value)
            for spelling in _spellings(value)
        }
        return mask(name, _replace(text, secrets))
    if text and description and any(map(description.is_secret, description.settings)):
        return DOTS  # a truncated release, in which the secrets cannot be located
    return mask(name, text)


def _quoted_secrets(
    text: str, releases: Iterable[Mapping[str, Any]], description: Description | None
) -> set[str]:
    found: set[str] = set()
    for values in releases:
        for path, value in leaves(values).items():
            quoted = [each for each in _spellings(value) if each in text]
            if quoted and is_secret(path, description, value):
                found.update(quoted)
    return found


def _spellings(value: object) -> Iterator[str]:
    """Yield each string and number in a value: verbatim, and as Python and JSON escape it."""
    for _, each in all_values(value):
        is_literal = type(each) in (str, int, float) and not is_reference(each)
        if is_literal and (text := str(each).strip()):
            escaped = repr(text), json.dumps(text), json.dumps(text, ensure_ascii=False)
            yield from (text, *(quoted[1:-1] for quoted in escaped))


def _replace(message: str, secrets: Collection[str]) -> str:
    for secret in sorted(secrets, key=len, reverse=True):  # one secret may contain another
        if len(secret) >= MIN_DISTINCTIVE_LENGTH:
            message = message.replace(secret, DOTS)
        else:
            message = re.sub(rf"(?<!\w){re.escape(secret)}(?!\w)", DOTS, message)
    return message
