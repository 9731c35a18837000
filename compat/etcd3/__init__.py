"""python-etcd3's interface: ``from etcd_pinwheel.compat import etcd3`` replaces ``import etcd3``.

It is that of release 0.12 and of the master branch after it. Modules, classes and arguments have
python-etcd3's names. docs/integrations/python-etcd3.md lists what differs.
"""

from __future__ import annotations

import sys

from . import etcdrpc, events, exceptions, leases, locks, members, transactions, utils, watch
from .client import Endpoint, Etcd3Client, MultiEndpointEtcd3Client, Transactions, client
from .exceptions import Etcd3Exception
from .leases import Lease
from .locks import Lock
from .members import Member

__version__ = "0.12.1"
"""The release of python-etcd3 whose interface this is."""

__all__ = [
    "Endpoint",
    "Etcd3Client",
    "Etcd3Exception",
    "Lease",
    "Lock",
    "Member",
    "MultiEndpointEtcd3Client",
    "Transactions",
    "client",
    "etcdrpc",
    "events",
    "exceptions",
    "install",
    "leases",
    "locks",
    "members",
    "transactions",
    "utils",
    "watch",
]


def install() -> None:
    """Make ``import etcd3`` find this package, with its submodules, in the whole process.

    It is for programs that import it in many places, and for libraries. Raises RuntimeError if
    python-etcd3 itself was imported before: its exceptions are other classes than these.
    """
    package = sys.modules[__name__]
    if sys.modules.setdefault("etcd3", package) is not package:
        raise RuntimeError("python-etcd3 is imported already: call install() before `import etcd3`")
    for name, module in list(sys.modules.items()):
        if name.startswith(f"{__name__}."):
            sys.modules[f"etcd3{name.removeprefix(__name__)}"] = module
    for name in ("auth_pb2", "kv_pb2", "rpc_pb2", "rpc_pb2_grpc"):
        sys.modules[f"etcd3.etcdrpc.{name}"] = getattr(etcdrpc, name)
