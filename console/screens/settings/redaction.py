"""Detection of secret settings, and their removal from messages. No I/O."""

from __future__ import annotations

import json
import re
from collections.abc import Collection, Iterable, Iterator, Mapping
from typing import Any, Final

from ....client.recipes.configuration.values import all_values, is_reference
from ...masking import DOTS, looks_secret, mask
from .described import Description
from .typed import ABSENT, leaves

MIN_DISTINCTIVE_LENGTH: Final = 6
"""A shorter secret is only replaced as a whole word, because it also occurs by coincidence."""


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
            yield from (text, repr(text)[1:-1], json.dumps(text)[1:-1])


def _replace(message: str, secrets: Collection[str]) -> str:
    for secret in sorted(secrets, key=len, reverse=True):  # one secret may contain another
        if len(secret) >= MIN_DISTINCTIVE_LENGTH:
            message = message.replace(secret, DOTS)
        else:
            message = re.sub(rf"(?<!\w){re.escape(secret)}(?!\w)", DOTS, message)
    return message
