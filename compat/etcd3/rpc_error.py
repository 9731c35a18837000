"""The error of a call as grpcio has it: programs for python-etcd3 catch that, and read its code."""

from __future__ import annotations

from types import SimpleNamespace
from typing import TYPE_CHECKING

import grpc

from ...client.errors import CallError, EtcdError, SnapshotCorrupt

if TYPE_CHECKING:
    _Raised = grpc.RpcError
else:
    from grpc import _channel

    # Some programs catch the class that they have seen in a traceback, private as it is
    _Raised = getattr(_channel, "_InactiveRpcError", grpc.RpcError)

_CODES = {code.value[0]: code for code in grpc.StatusCode}


class RpcError(_Raised):
    """A failed call. ``error`` is the client's own, which says if a write may have happened."""

    def __init__(self, error: EtcdError) -> None:
        self.error = error
        self._state = SimpleNamespace(code=self.code(), details=self.details())
        self.args = (self._state,)  # programs have found both in grpcio's

    def __reduce__(self) -> tuple[type[RpcError], tuple[EtcdError]]:
        return RpcError, (self.error,)

    def code(self) -> grpc.StatusCode:
        """Return the status code."""
        if isinstance(self.error, CallError):
            return _CODES[self.error.code]
        if isinstance(self.error, SnapshotCorrupt):
            return grpc.StatusCode.DATA_LOSS
        return grpc.StatusCode.UNAVAILABLE  # a stream has ended: the program has to begin anew

    def details(self) -> str:
        """Return the server's text."""
        return self.error.text if isinstance(self.error, CallError) else str(self.error)

    def debug_error_string(self) -> str:
        """Return all that is known."""
        return str(self.error)

    def initial_metadata(self) -> tuple[()]:
        return ()

    def trailing_metadata(self) -> tuple[()]:
        return ()

    def __str__(self) -> str:
        return f"{self.code()}: {self.error}"

    def __repr__(self) -> str:
        return f"<{type(self).__name__} {self}>"
