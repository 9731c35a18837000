"""Translation of client errors to tooz errors."""

from collections.abc import Iterator
from contextlib import contextmanager

from tooz import ToozError
from tooz.coordination import OperationTimedOut, ToozConnectionError

from ...error_handler.retry_modes import is_temporary
from ...errors import EtcdError


@contextmanager
def tooz_errors() -> Iterator[None]:
    """Re-raise client errors as tooz errors, with the original as ``cause``."""
    try:
        yield
    except EtcdError as error:
        raise _tooz_error_type(error)(str(error), cause=error) from error


def _tooz_error_type(error: EtcdError) -> type[ToozError]:
    if isinstance(error, TimeoutError):
        return OperationTimedOut
    # Applications retry after a ToozConnectionError, which is right for any temporary failure.
    return ToozConnectionError if is_temporary(error) else ToozError
