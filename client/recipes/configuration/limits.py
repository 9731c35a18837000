"""Limits on the size of settings. ``nesting.MAX_DEPTH`` limits their depth."""

import math
from collections.abc import Iterable, Mapping
from itertools import repeat
from typing import Any, Final

from ....base.text.nesting import MAX_DEPTH, TooDeep

MAX_RELEASE_BYTES: Final = 1_000_000
"""Small enough that a release and the pointer fit into etcd's default 1.5 MiB request limit."""

MAX_PATHS_LENGTH: Final = 50_000_000
"""The total length of the paths of all settings, which diffs and flat formats spell out."""

MAX_READABLE_DEPTH: Final = 250
"""The depth of the deepest readable release. Earlier versions published beyond ``MAX_DEPTH``."""


def check_stored(values: object) -> None:
    """Raise ValueError if an application cannot load a stored release. etcd limits its size."""
    check_limits(values, math.inf, MAX_READABLE_DEPTH)


def check_limits(values: object, max_bytes: float, max_depth: int = MAX_DEPTH) -> None:
    """Raise ValueError if values are too deep, or certain to exceed ``max_bytes`` as JSON.

    The check stops at the limit, so it is fast even if the values share or contain themselves.
    """
    size = -2  # The top level has no separator.
    paths_length = 0
    pending: list[tuple[Any, int, int]] = [((values,), 0, 0)]
    while pending:
        container, depth, path_length = pending.pop()
        if depth > max_depth:
            raise TooDeep(max_depth)
        paths_length += path_length * len(container)
        if paths_length > MAX_PATHS_LENGTH:
            limit = f"the limit of {MAX_PATHS_LENGTH:,} characters"
            raise ValueError(f"the paths of all settings together exceed {limit}")
        names: Iterable[Any] = repeat(None)
        if not isinstance(container, list | tuple):
            size += sum(len(name) + 4 for name in container if isinstance(name, str))
            names, container = container.keys(), container.values()
        size += 3 * len(container)  # the shortest value, and a separator or the brackets
        items = container if size - len(container) <= max_bytes else ()
        for name, each in zip(names, items, strict=False):
            if isinstance(each, str):
                size += len(each)
            elif isinstance(each, list | tuple | dict | Mapping):
                size -= 1  # Its own items pay for it.
                name_length = len(name) if isinstance(name, str) else 0
                pending.append((each, depth + 1, path_length + name_length))
        if size > max_bytes:
            raise ValueError(f"the size exceeds the limit of {max_bytes:,} bytes")
