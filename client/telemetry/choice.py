"""Selection of metrics and tracing from the config. Each library is imported only if enabled."""

from collections.abc import Callable

from ...base.extras import install
from ..config import Config
from ..errors import ConfigError
lazy from .metrics import ClientMetrics
lazy from .prometheus import metrics_in
lazy from .spans import Tracing


def select_metrics(config: Config) -> ClientMetrics | None:
    """Return a client's metrics, or None if they are disabled. May raise ConfigError."""
    if config.metrics is False:
        return None
    try:
        return metrics_in(config.metrics)
    except ImportError as error:
        raise _missing("metrics", "prometheus_client") from error


def select_tracing(config: Config, destination: Callable[[], str]) -> Tracing | None:
    """Return a client's span factory, or None if tracing is disabled. May raise ConfigError."""
    if config.tracing is False:
        return None
    try:
        return Tracing(None if config.tracing is True else config.tracing, destination)
    except ImportError as error:
        raise _missing("tracing", "opentelemetry-api") from error


def _missing(setting: str, package: str) -> ConfigError:
    return ConfigError(setting, f"{package} is not installed; run: {install(setting)}")
