"""Stubs for etcd's services, with one method per RPC like the stubs that protoc generates."""

from collections.abc import Callable
from typing import Any, ClassVar, Final

from ...protos import rpcs
from .calls import StubClient
lazy from ...client.transport.grpcio.channels import multi_callable

_RPCS: Final = {rpc.path: rpc for rpc in rpcs.ALL}


class Stub:
    """The RPCs of one service, sent over a grpcio channel or through a client's balancer."""

    service: ClassVar[str]

    def __init__(self, channel: Any) -> None:
        self._channel = channel

    def __getattr__(self, name: str) -> Callable[..., Any]:
        rpc = _RPCS.get(f"/etcdserverpb.{self.service}/{name}")
        if rpc is None:
            raise AttributeError(f"etcd's {self.service} service has no RPC {name!r}")
        if isinstance(self._channel, StubClient):
            method = self._channel.stub_method(rpc)
        else:
            method = multi_callable(self._channel, rpc)
        setattr(self, name, method)  # cache it, so that later lookups skip __getattr__
        return method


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
