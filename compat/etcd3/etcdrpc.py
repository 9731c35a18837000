"""etcd's messages and service stubs, under the names that protoc generates."""

from ...protos import authpb, etcdserverpb, mvccpb
from ...protos.etcdserverpb import *  # noqa: F403
from . import stubs
from .stubs import AuthStub as AuthStub
from .stubs import ClusterStub as ClusterStub
from .stubs import KVStub as KVStub
from .stubs import LeaseStub as LeaseStub
from .stubs import MaintenanceStub as MaintenanceStub
from .stubs import WatchStub as WatchStub

auth_pb2 = authpb
kv_pb2 = mvccpb
rpc_pb2 = etcdserverpb
rpc_pb2_grpc = stubs
