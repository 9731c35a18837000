"""Placeholders that a framework would fill in, such as Spring's ``${HOST}`` and Rails's ``<%= %>``.

Filling them in would publish the publisher's environment, and keeping them would usually publish a
wrong value. Quotes say nothing about the intent, because frameworks also fill in quoted values.
"""

import re
from collections.abc import Iterator, Mapping
from itertools import islice
from typing import Any, Final

from ...formats.suffixes import Format
from .file_options import FileOptions, OptionNeeded
from .paths import Steps, path_text

_MAX_NAMED: Final = 5
# Each alternative stops where the next placeholder starts, which keeps the search linear
_PLACEHOLDER: Final = re.compile(r"\$\{[^\W\d][^{}]*[{}]|<%=(?:(?!<%=).)*?%>", re.DOTALL)
_INI_PLACEHOLDER: Final = re.compile(rf"{_PLACEHOLDER.pattern}|%\([A-Z][A-Z0-9_]*\)s", re.DOTALL)
"""A lowercase name, as in ``%(message)s``, is usually part of a log format."""


def check_placeholders(
    values: Mapping[str, Any], file_format: Format, options: FileOptions
) -> None:
    """Raise OptionNeeded if a value has a placeholder, unless the options say to keep it."""
    if options.placeholders == "keep" or file_format == "env":  # A .env file has been expanded.
        return
    pattern = _INI_PLACEHOLDER if file_format == "ini" else _PLACEHOLDER
    paths = [path_text(each) for each in islice(_find(pattern, values), _MAX_NAMED + 1)]
    if not paths:
        return
    names = ", ".join(paths[:_MAX_NAMED]) + (" and more" if len(paths) > _MAX_NAMED else "")
    raise OptionNeeded(
        "placeholders",
        f"{names} {'has' if len(paths) == 1 else 'have'} a placeholder that is not filled in",
        "write the value or a secret:// reference, or "
        f"pass {options.spell('placeholders', 'keep')} to keep the text",
    )


def _find(pattern: re.Pattern[str], container: Any) -> Iterator[Steps]:
    """Yield the path of each string that has the pattern. Only those paths are built."""
    for step, value in container.items() if isinstance(container, dict) else enumerate(container):
        if isinstance(value, str):
            if pattern.search(value):
                yield (_as_step(step, container),)
        elif isinstance(value, (dict, list, tuple)):
            for steps in _find(pattern, value):
                yield _as_step(step, container), *steps


def _as_step(step: Any, container: Any) -> Any:
    """Return a name as a string, so that YAML's ``404:`` is not shown as a list position."""
    return str(step) if isinstance(container, dict) else step
