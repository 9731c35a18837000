"""This package and etcd3aio can be imported into one process."""

import subprocess
import sys


def test_etcd3aio_in_the_same_process() -> None:
    """This package registers rpc.proto as etcdserverpb, too."""
    code = """
import sys
order = sys.argv[1]
if order == "ours first":
    from etcd_pinwheel.protos import etcdserverpb
    import etcd3aio
else:
    import etcd3aio
    from etcd_pinwheel.protos import etcdserverpb
from google.protobuf import descriptor_pool
theirs = descriptor_pool.Default().FindMessageTypeByName("etcdserverpb.PutRequest")
assert etcdserverpb.PutRequest.DESCRIPTOR is not theirs
assert etcdserverpb.PutRequest.FromString(b"\\n\\x01k").key == b"k"
"""
    for order in ("ours first", "theirs first"):
        subprocess.run(
            [sys.executable, "-W", "error::UserWarning", "-c", code, order], check=True, timeout=60
        )
