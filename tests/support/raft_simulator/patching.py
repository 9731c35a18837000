"""The function that plants bugs."""

from __future__ import annotations

from typing import Any, Protocol


class Patch(Protocol):
    """Replaces an attribute of the product while the mutant is active."""

    def __call__(self, target: Any, attribute: str, value: Any, /) -> None: ...
