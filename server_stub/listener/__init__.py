"""The client port: gRPC over HTTP/2 and plain HTTP/1.1, independent of etcd's services.

Start with :class:`.Listener`. ``http2_connection`` drives the sans-I/O ``http2`` package with
asyncio, and ``grpc_call`` runs one call.
"""

from .limits import GRPC_OVERHEAD_BYTES, Limits
from .listener import Listener
from .origins import Origins

__all__ = ["GRPC_OVERHEAD_BYTES", "Limits", "Listener", "Origins"]
