"""The settings that were read from one source."""

from collections.abc import Callable, Mapping
from types import MappingProxyType
from typing import Any, NamedTuple

from ..errors import ConfigError


class Source(NamedTuple):
    """Settings from the arguments, a mapping, the environment, a file or a connection URL."""

    settings: Mapping[str, Any]
    """Fields of ``Config``. A file or mapping may also have per-policy option tables."""
    merges_options: bool = False
    """Whether its ``balancer_options`` add to those of lower sources instead of replacing them."""
    ambiguous: Mapping[str, ConfigError] = MappingProxyType({})
    """Settings in a shared file that may or may not be meant for the client. Each error is raised
    unless another source provides that setting."""
    origin: Callable[[str], str] = lambda name: ""
    """Returns the variable or the line that has a setting, or "" if there is none."""
    blank: Mapping[str, str] = MappingProxyType({})
    """The settings that are left unset because their value is empty, and their names in errors."""
