"""Context variables for background work, whose interceptors may read them."""

from collections.abc import Iterator
from contextlib import contextmanager, suppress
from contextvars import Context

from .flow import Flow


@contextmanager
def variables_of(context: Context) -> Iterator[None]:
    """Set a context's variables within a block. Unlike ``Context.run``, the block may wait."""
    tokens = [variable.set(value) for variable, value in context.items()]
    try:
        yield
    finally:
        with suppress(ValueError):  # abandoned work is finalized in an arbitrary context
            for token in tokens:
                token.var.reset(token)


def with_variables[T](context: Context, flow: Flow[T]) -> Flow[T]:
    """Run a flow with a context's variables."""
    with variables_of(context):
        return (yield from flow)
