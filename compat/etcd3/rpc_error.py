"""A ``grpc.RpcError`` for failed calls, which python-etcd3 applications catch and inspect."""

from types import SimpleNamespace
from typing import TYPE_CHECKING

import grpc

from ...client.errors import CallError, EtcdError, SnapshotCorrupt

if TYPE_CHECKING:
    _GrpcError = grpc.RpcError
else:
    try:  # Some applications catch this private class, because tracebacks show its name.
        from grpc._channel import _InactiveRpcError as _GrpcError
    except ImportError:  # then no application can name it
        _GrpcError = grpc.RpcError

_CODES = {code.value[0]: code for code in grpc.StatusCode}


class RpcError(_GrpcError):
    """A failed call. ``error`` is the native error, which says if a write may have happened."""

    def __init__(self, error: EtcdError) -> None:
        self.error = error
        self._state = SimpleNamespace(code=self.code(), details=self.details())
        self.args = (self._state,)  # applications read both attributes of grpcio's error

    def __reduce__(self) -> tuple[type[RpcError], tuple[EtcdError]]:
        return RpcError, (self.error,)

    def code(self) -> grpc.StatusCode:
        """Return the status code."""
        if isinstance(self.error, CallError):
            return _CODES[self.error.code]
        if isinstance(self.error, SnapshotCorrupt):
            return grpc.StatusCode.DATA_LOSS
        return grpc.StatusCode.UNAVAILABLE  # a stream ended, so the application must reopen it

    def details(self) -> str:
        """Return the server's error message."""
        return self.error.text if isinstance(self.error, CallError) else str(self.error)

    def debug_error_string(self) -> str:
        """Return the full message of the native error."""
        return str(self.error)

    def initial_metadata(self) -> tuple[()]:
        return ()

    def trailing_metadata(self) -> tuple[()]:
        return ()

    def __str__(self) -> str:
        return f"{self.code()}: {self.error}"

    def __repr__(self) -> str:
        return f"<{type(self).__name__} {self}>"
