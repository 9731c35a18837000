"""The client's errors as those of tooz."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager

from tooz import ToozError
from tooz.coordination import OperationTimedOut, ToozConnectionError

from ...error_handler.retry_modes import is_temporary
from ...errors import EtcdError


@contextmanager
def tooz_errors() -> Iterator[None]:
    """Raise tooz's error for each of the client's, which becomes its ``cause``."""
    try:
        yield
    except EtcdError as error:
        raise _kind_of(error)(str(error), cause=error) from error


def _kind_of(error: EtcdError) -> type[ToozError]:
    if isinstance(error, TimeoutError):
        return OperationTimedOut
    # Programs try again after a ToozConnectionError, which suits every outage
    return ToozConnectionError if is_temporary(error) else ToozError
