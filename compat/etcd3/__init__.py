"""Drop-in replacement for python-etcd3.

Replace ``import etcd3`` with ``from etcd_pinwheel.compat import etcd3``. The package implements the
API of python-etcd3 0.12 and of its later master branch, with the same module, class and argument
names. docs/integrations/python-etcd3.md lists the differences.
"""

import sys

from . import etcdrpc, events, exceptions, leases, locks, members, transactions, utils, watch
from .client import Endpoint, Etcd3Client, MultiEndpointEtcd3Client, Transactions, client
from .exceptions import Etcd3Exception
from .leases import Lease
from .locks import Lock
from .members import Member

__version__ = "0.12.1"
"""The python-etcd3 version whose API this package implements."""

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

    Call it before anything imports ``etcd3``. If no startup code can be changed, call it from a
    file named ``etcd3.py`` on the module search path, which then replaces itself.

    Raises:
        RuntimeError: python-etcd3 is already imported. Its exceptions are different classes.
    """
    package = sys.modules[__name__]
    present = sys.modules.get("etcd3", package)
    is_shim = getattr(present, "__dict__", None) is sys._getframe(1).f_globals
    if present is not package and not is_shim:
        raise RuntimeError(
            "python-etcd3 is already imported; call install() before the first `import etcd3`"
        )
    sys.modules["etcd3"] = package
    for name, module in list(sys.modules.items()):
        if name.startswith(f"{__name__}."):
            sys.modules[f"etcd3{name.removeprefix(__name__)}"] = module
    for name in ("auth_pb2", "kv_pb2", "rpc_pb2", "rpc_pb2_grpc"):
        sys.modules[f"etcd3.etcdrpc.{name}"] = getattr(etcdrpc, name)
