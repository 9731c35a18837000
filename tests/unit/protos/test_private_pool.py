"""Our messages do not conflict with those of other packages, and need no protoc at run time."""

import subprocess
import sys

import pytest
from google.protobuf import descriptor_pool

from etcd_pinwheel.protos import etcdserverpb, rpcs


def test_the_default_pool_has_none_of_the_private_messages() -> None:
    assert rpcs.ALL  # imported
    with pytest.raises(KeyError):
        descriptor_pool.Default().FindFileByName("etcd_pinwheel/protos/etcdserverpb.proto")


def test_another_etcdserverpb_can_register_afterward() -> None:
    """In a child process, since a process has only one default pool."""
    code = """
from etcd_pinwheel.protos import etcdserverpb
from google.protobuf import descriptor_pb2, descriptor_pool, message_factory
file = descriptor_pb2.FileDescriptorProto(name="rpc.proto", package="etcdserverpb", syntax="proto3")
message = file.message_type.add(name="RangeRequest")
message.field.add(name="key", number=1, type=12, label=1)
pool = descriptor_pool.Default()
pool.AddSerializedFile(file.SerializeToString())
theirs = message_factory.GetMessageClass(pool.FindMessageTypeByName("etcdserverpb.RangeRequest"))
ours = etcdserverpb.RangeRequest(key=b"k", limit=3)
assert theirs is not type(ours)
assert theirs.FromString(ours.SerializeToString()).key == b"k"
"""
    subprocess.run([sys.executable, "-c", code], check=True, timeout=60)


def test_messages_behave_like_those_of_protoc() -> None:
    request = etcdserverpb.RangeRequest(key=b"k", sort_order=etcdserverpb.RangeRequest.DESCEND)
    assert request == etcdserverpb.RangeRequest.FromString(request.SerializeToString())
    assert request.DESCRIPTOR.full_name == "etcdserverpb.RangeRequest"
