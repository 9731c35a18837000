"""Selection of metrics and tracing from the config. Each library is imported only if enabled."""

from collections.abc import Callable
from typing import TYPE_CHECKING

from ...base.extras import install
from ..config import Config
from ..errors import ConfigError

if TYPE_CHECKING:
    from .metrics import ClientMetrics
    from .spans import Tracing


def select_metrics(config: Config) -> ClientMetrics | None:
    """Return a client's metrics, or None if they are disabled. May raise ConfigError."""
    if config.metrics is False:
        return None
    try:
        from .prometheus import metrics_in
    except ImportError as error:
        raise _missing("metrics", "prometheus_client") from error
    return metrics_in(config.metrics)


def select_tracing(config: Config, destination: Callable[[], str]) -> Tracing | None:
    """Return a client's span factory, or None if tracing is disabled. May raise ConfigError."""
    if config.tracing is False:
        return None
    try:
        from .spans import Tracing
    except ImportError as error:
        raise _missing("tracing", "opentelemetry-api") from error
    return Tracing(None if config.tracing is True else config.tracing, destination)


def _missing(setting: str, package: str) -> ConfigError:
    return ConfigError(setting, f"{package} is not installed; run: {install(setting)}")
