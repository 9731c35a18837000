"""Transport selection."""

import select
import sys
from typing import Any

from ...base import environment
from ..config import Config
from ..errors import ConfigError
from ..process.green_threads import has_eventlet


def select_transport(config: Config) -> str:
    """Resolve the ``transport`` setting to ``http2`` or ``grpcio``.

    Raises ConfigError if the configured transport cannot work in this process.
    """
    if problem := _grpcio_problem():
        if config.transport == "grpcio" or config.grpc_options:
            setting = "transport" if config.transport == "grpcio" else "grpc_options"
            raise ConfigError(setting, f"{problem}; remove this setting")
        return "http2"
    has_poll = hasattr(select, "poll")  # not on Windows
    if config.transport == "http2" and not has_poll:
        raise ConfigError("transport", "must be 'grpcio' or 'auto' on this platform; got 'http2'")
    if config.transport != "auto":
        return config.transport
    is_traced = config.tracing is False and _is_traced()  # the client's own spans need no grpcio
    return "grpcio" if config.grpc_options or not has_poll or is_traced else "http2"


def _grpcio_problem() -> str | None:
    """Return the reason why grpcio cannot be used here, if there is one."""
    if environment.current().is_simulated:
        return "grpcio cannot be simulated, because it has its own threads and sockets"
    return "grpcio would block all of eventlet's green threads" if has_eventlet() else None


def _is_traced() -> bool:
    """Return whether grpcio is instrumented, for example by OpenTelemetry or Sentry.

    Instrumentation patches grpcio's channel factories, so it would miss calls on other transports.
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
