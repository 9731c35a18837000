"""The functions that plant bugs."""

import inspect
import re
import textwrap
from collections.abc import Callable, Mapping
from typing import Any, Protocol


class Patch(Protocol):
    """Replaces an attribute of the product while the mutant is active."""

    def __call__(self, target: Any, attribute: str, value: Any, /) -> None: ...


def edited(function: Callable[..., Any], replacements: Mapping[str, str]) -> Callable[..., Any]:
    """Compile a function again, with some of its source text replaced.

    Raises:
        ValueError: A text does not occur exactly once, because the function has changed.
    """
    source = textwrap.dedent(inspect.getsource(function))
    for old in replacements:
        if (count := source.count(old)) != 1:
            raise ValueError(f"{function.__qualname__} must contain {old!r} once; found {count}")
    pattern = "|".join(map(re.escape, replacements))
    source = re.sub(pattern, lambda match: replacements[match[0]], source)
    # The new code inherits this module's postponed annotations.
    code = compile(source, f"<edited {function.__qualname__}>", "exec")
    defined: dict[str, Any] = {}
    exec(code, function.__globals__, defined)
    return defined[function.__name__]
