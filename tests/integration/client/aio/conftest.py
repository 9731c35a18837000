"""Fixtures for the tests of locks, elections and recipes."""

from collections.abc import Callable
from typing import Any

import pytest


@pytest.fixture
def set_timeout() -> Callable[[Any, float], None]:
    """Return a function that changes a client's default timeout for its subsequent calls.

    A short timeout makes calls fail quickly in an outage, but must not apply to the setup steps.
    """

    def change(client: Any, seconds: float) -> None:
        caller = getattr(client, "_inner", client)._caller
        caller.options = caller.options._replace(timeout=seconds)

    return change
