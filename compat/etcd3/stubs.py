"""The stubs of etcd's services: each RPC is a function, as in the stubs that protoc generates."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any, ClassVar, Final

from ...protos import rpcs
from .calls import Calls

_RPCS: Final = {rpc.path: rpc for rpc in rpcs.ALL}


class Stub:
    """The RPCs of one service: over a channel of grpcio's, or through a client's balancer."""

    service: ClassVar[str]

    def __init__(self, channel: Any) -> None:
        self._channel = channel

    def __getattr__(self, name: str) -> Callable[..., Any]:
        rpc = _RPCS.get(f"/etcdserverpb.{self.service}/{name}")
        if rpc is None:
            raise AttributeError(f"etcd's service {self.service} has no RPC {name!r}")
        if isinstance(self._channel, Calls):
            function = self._channel.function_of(rpc)
        else:
            from ...client.transport.grpcio.channels import multi_callable

            function = multi_callable(self._channel, rpc)
        setattr(self, name, function)  # the next use finds it there
        return function


class AuthStub(Stub):
    service = "Auth"


class ClusterStub(Stub):
    service = "Cluster"


class KVStub(Stub):
    service = "KV"


class LeaseStub(Stub):
    service = "Lease"


class MaintenanceStub(Stub):
    service = "Maintenance"


class WatchStub(Stub):
    service = "Watch"
