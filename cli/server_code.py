"""Installation hint for commands that need the bundled server's dependencies."""

from collections.abc import Iterator
from contextlib import contextmanager

from ..server_stub.extras import how_to_install
from .exits import Failure


@contextmanager
def server_code() -> Iterator[None]:
    """Turn a missing server dependency into a Failure that says how to install it."""
    try:
        yield
    except ModuleNotFoundError as missing:
        if not (hint := how_to_install(missing)):
            raise
        raise Failure(f"{missing}; {hint}") from missing
