"""The check that grpcio is set up for gevent when gevent has patched threading."""

import sys
import warnings

from ...errors import InvalidArgument
from ...process.green_threads import has_gevent


def check_grpc_yields() -> None:
    """Raise InvalidArgument if a grpcio call would block all greenlets and deadlock."""
    if not has_gevent():
        return
    is_activated = getattr(sys.modules.get("grpc._cython.cygrpc"), "g_gevent_activated", None)
    if is_activated is None:  # a release without the flag may work
        text = "cannot check in this version of grpcio that init_gevent() was called, as it must be"
        warnings.warn(text, RuntimeWarning, stacklevel=1)
    elif not is_activated:
        raise InvalidArgument(
            "gevent has patched threading, but not grpc: call "
            "grpc.experimental.gevent.init_gevent() after monkey.patch_all(), "
            "and before anything uses grpc"
        )
