"""What a client's settings say about metrics and traces; the libraries are imported only then."""

from __future__ import annotations

from typing import TYPE_CHECKING

from ...extras import install
from ..config import Config
from ..errors import ConfigError

if TYPE_CHECKING:
    from .metrics import ClientMetrics
    from .spans import Tracing


def select_metrics(config: Config) -> ClientMetrics | None:
    """Return what counts for a client; None: nothing does. Raises ConfigError."""
    if config.metrics is False:
        return None
    try:
        from .prometheus import metrics_in
    except ImportError as error:
        raise _missing("metrics", "prometheus_client") from error
    return metrics_in(config.metrics)


def select_tracing(config: Config) -> Tracing | None:
    """Return what makes a client's spans; None: nothing does. Raises ConfigError."""
    if config.tracing is False:
        return None
    try:
        from .spans import Tracing
    except ImportError as error:
        raise _missing("tracing", "opentelemetry-api") from error
    return Tracing(None if config.tracing is True else config.tracing)


def _missing(setting: str, package: str) -> ConfigError:
    return ConfigError(setting, f"{package} is needed: {install(setting)}")
