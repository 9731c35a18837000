"""The check that grpcio is set up for gevent when gevent has patched threading."""

from __future__ import annotations

import sys
from importlib import import_module
from typing import Any, Final

from ...errors import InvalidArgument

_CYGRPC: Final = import_module("grpc._cython.cygrpc")


def check_grpc_yields() -> None:
    """Raise InvalidArgument if a grpcio call would block all greenlets and deadlock."""
    monkey: Any = sys.modules.get("gevent.monkey")
    if monkey is None or not monkey.is_module_patched("threading"):
        return
    if not getattr(_CYGRPC, "g_gevent_activated", True):  # a release without the flag may work
        raise InvalidArgument(
            "gevent has patched threading, but not grpc: call "
            "grpc.experimental.gevent.init_gevent() after monkey.patch_all(), "
            "and before anything uses grpc"
        )
