"""The arguments of ``settings()``."""

from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass
from typing import Any, TypedDict

from ...arguments import Duration
from ...endpoints import PathLike
from .cache_file import ReleaseCacheFile
from .model import LiveModel
from .release import Layer
from .startup import StartupRule


class SettingsArguments(TypedDict, total=False):
    """The keyword arguments of ``settings()``."""

    env: str
    inherits: str | Iterable[str]
    defaults: Mapping[str, Any] | PathLike | None
    cache_file: PathLike | None
    labels: Mapping[str, str] | None
    instance: str | None
    resolve: Callable[[str], object] | None
    check_interval: Duration
    report: bool
    require_env: bool
    start_on_last_valid: bool


@dataclass(frozen=True, slots=True, kw_only=True)
class SettingsOptions[M]:
    """The validated arguments of ``settings()``."""

    layers: tuple[Layer, ...]
    model: LiveModel[M]
    defaults: Mapping[str, Any]
    startup: StartupRule
    cache_file: ReleaseCacheFile | None
    instance: str
    labels: Mapping[str, str]
    resolve: Callable[[str], object] | None
    check_interval_seconds: float
    report: bool
    start_on_last_valid: bool
