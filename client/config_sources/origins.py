"""Completion of errors about settings: where a value was written, without the secrets in it.

A typo can move a password into another setting's value, as a wrong indentation does in YAML. So an
error shows a value only if it does not look like more than one setting.
"""

import re
from collections.abc import Mapping, Sequence
from typing import Final

from ..errors import ConfigError
from .source import Source

_HAS_SETTING: Final = re.compile(r"@|:\s|[\s;,&][\w-]*[a-z][:=]", re.IGNORECASE)
"""Text with credentials, or with the name and the separator of a further setting."""
_SECRET_NAME: Final = re.compile(r"(?i)(?<![./])(password|token|authorization|proxy(?=.http))[:=]")
"""The start of a secret setting within another value. ``proxy:2379`` is an address instead."""


def cite(error: ConfigError, sources: Sequence[Source]) -> None:
    """Add the variable or the line that has the setting of an error, and hide possible secrets."""
    name = re.split(r"[.\[]", str(error.field))[0]
    for source in reversed(sources):
        where = source.origin(name)
        if where or name in source.settings:
            problem = redact(error.problem, source.settings.get(name))
            if problem != error.problem:  # the cause would show the value
                error.__cause__, error.__suppress_context__ = None, True
            subject = str(error).removesuffix(error.problem)  # unlike field, it is safe to show
            error.problem = f"{problem} ({where})" if where else problem
            error.args = (f"{subject}{error.problem}",)
            return


def redact(message: str, value: object) -> str:
    """Replace the parts of a value in a message that may hold a secret with their description."""
    if isinstance(value, str):
        if _HAS_SETTING.search(value):
            message = message.replace(repr(value), "text that may include a secret")
        if name := _SECRET_NAME.search(value):
            # The message may show only a part of the value, or a path that ends with it
            before, found, _ = message.partition(name[0])
            message = f"{before}{found}..." if found else message
    if isinstance(value, Mapping) and value:
        message, value = message.replace(repr(value), "a table"), [*value, *value.values()]
    if isinstance(value, list | tuple):
        for each in value:
            message = redact(message, each)
    return message
