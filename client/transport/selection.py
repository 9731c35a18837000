"""Which transport carries a client's calls."""

from __future__ import annotations

import select
import sys
from typing import Any

from ..config import Config
from ..errors import ConfigError
from ..runtime.green_threads import has_eventlet


def select_transport(config: Config) -> str:
    """Return ``http2`` or ``grpcio``: what the settings say, or what ``auto`` means here.

    Raises ConfigError where what the settings need does not work.
    """
    if has_eventlet():
        if config.transport == "grpcio" or config.grpc_options:
            setting = "transport" if config.transport == "grpcio" else "grpc_options"
            raise ConfigError(
                setting, "grpcio would stop all of eventlet's green threads: leave it out"
            )
        return "http2"
    has_poll = hasattr(select, "poll")  # not on Windows
    if config.transport == "http2" and not has_poll:
        raise ConfigError("transport", "on this system only 'grpcio' works")
    if config.transport != "auto":
        return config.transport
    is_traced = config.tracing is False and _is_traced()  # the client's own spans need no grpcio
    return "grpcio" if config.grpc_options or not has_poll or is_traced else "http2"


def _is_traced() -> bool:
    """Whether the program observes its gRPC calls, as OpenTelemetry and Sentry do it.

    They replace the functions that make grpcio's channels, so they would miss other calls.
    """
    modules: list[Any] = [sys.modules.get("grpc"), sys.modules.get("grpc.aio")]
    makers = [
        getattr(module, name, None)
        for module in modules
        for name in ("insecure_channel", "secure_channel")
        if module is not None
    ]
    return any(
        hasattr(maker, "__wrapped__") or not getattr(maker, "__module__", "grpc").startswith("grpc")
        for maker in makers
    )
