"""The options that a client or a view applies to each of its calls.

To add an option, declare it here, read ``call.options`` in the interceptor that acts on it, and
describe it in the docstring of ``with_options``.
"""

import math
from collections.abc import Mapping
from typing import Any, Final, NamedTuple, TypedDict

from ..arguments import Duration, required_seconds
from ..error_handler.retry_modes import Retry, check_retry
from ..error_handler.retry_policy import RetryPolicy, RetryPolicyLike, to_retry_policy
from ..metadata import Metadata, MetadataValue, merge_metadata

ENDLESS_SECONDS: Final = 1e9
"""A timeout this long counts as none. gRPC's clock ends in 2262, and later deadlines expire."""


class OptionArguments(TypedDict, total=False):
    """The keyword arguments of ``with_options``."""

    timeout: Duration | None
    retry: Retry | None
    retry_policy: RetryPolicyLike | None
    metadata: Mapping[str, MetadataValue] | None
    endpoint_timeout: Duration | None


class CallOptions(NamedTuple):
    """The options of the client or view that made a call."""

    timeout: float
    """The default timeout of a call, in seconds."""
    retry: Retry = "safe"
    """The default way to retry a write whose outcome is unknown."""
    retry_policy: RetryPolicy | None = None
    """The application's tenacity strategies, if any."""
    metadata: Metadata = ()
    """The metadata that each call starts with, as name-value pairs."""
    endpoint_timeout: float = math.inf
    """How long an attempt waits for an available endpoint, in seconds."""

    def __repr__(self) -> str:
        shown = self._asdict() | {"metadata": [name for name, _ in self.metadata]}
        return f"CallOptions({', '.join(f'{name}={value!r}' for name, value in shown.items())})"


def updated(options: CallOptions, changes: Mapping[str, Any]) -> CallOptions:
    """Validate the arguments of ``with_options`` and apply them. None keeps an option."""
    checked: dict[str, Any] = {}
    for name, value in changes.items():
        if name not in CallOptions._fields:
            raise TypeError(f"with_options() got an unexpected keyword argument {name!r}")
        if value is None:
            continue
        match name:
            case "timeout" | "endpoint_timeout":
                value = to_timeout(name, value)
            case "retry":
                check_retry(value)
            case "retry_policy":
                value = to_retry_policy(value)
            case "metadata":
                value = merge_metadata(options.metadata, value)
        checked[name] = value
    return options._replace(**checked)


def to_timeout(name: str, value: Duration) -> float:
    """Validate a timeout. Return it in seconds, or ``math.inf`` for no limit."""
    seconds = required_seconds(name, value)
    return seconds if seconds < ENDLESS_SECONDS else math.inf
