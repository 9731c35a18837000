"""The client port: gRPC over HTTP/2 and plain HTTP/1.1, with none of etcd's logic.

Begin with :class:`.Listener`. ``http2_connection`` is the asyncio side of http2, and
``grpc_call`` runs one call.
"""

from .limits import GRPC_OVERHEAD_BYTES, Limits
from .listener import Listener
from .origins import Origins

__all__ = ["GRPC_OVERHEAD_BYTES", "Limits", "Listener", "Origins"]
