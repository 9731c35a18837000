"""grpcio's client for some methods of etcd."""

from typing import Any

from etcd_pinwheel.protos import rpcs
from etcd_pinwheel.protos.rpc import Rpc


class Stubs:
    """The stubs of a channel of ``grpc.aio``."""

    def __init__(self, channel: Any) -> None:
        self.channel = channel
        self.put = channel.unary_unary(*codec(rpcs.KV_PUT))
        self.snapshot = channel.unary_stream(*codec(rpcs.MAINTENANCE_SNAPSHOT))
        self.watch = channel.stream_stream(*codec(rpcs.WATCH_WATCH))


def codec(rpc: Rpc[Any, Any]) -> tuple[str, Any, Any]:
    return rpc.path, rpc.request.SerializeToString, rpc.reply.FromString
