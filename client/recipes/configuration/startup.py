"""The rule for what must be published before an application starts.

Live settings and the integrations with settings libraries share it.
"""

from collections.abc import Container, Sequence
from dataclasses import dataclass
from typing import Final

from ...errors import SettingsError
from ...runtime import events
from .cache_file import ReleaseCacheFile, Releases
from .environments import MissingEnvironment
from .release import Layer

NO_CACHE_FILE: Final = "no cache file is configured"


class ReleaseRequired(SettingsError):
    """A release that the application requires is missing."""


def disappeared(layer: Layer) -> str:
    """Describe a layer whose keys were deleted after the application had used its release."""
    return f"the releases of {layer} have disappeared from the store; publish them again, or {{}}"


@dataclass(frozen=True, slots=True)
class StartupRule:
    """What an application does if a release is missing, or if etcd is down."""

    layers: Sequence[Layer]
    requires_release: bool
    """Whether the application has named an environment, or has passed ``require_env``."""
    has_defaults: bool
    """Whether the application has passed ``defaults``. A model's own defaults do not count."""

    @property
    def allows_defaults(self) -> bool:
        """Whether the application has chosen to start on its defaults while etcd is down."""
        return self.has_defaults and not self.requires_release

    def accepts(self, found: Container[Layer]) -> bool:
        """Return whether the application may run on the releases of these layers."""
        if not self.requires_release:
            return True
        return self.layers[-1] in found and not self._empty_apps(found)

    def rejection(self, found: Container[Layer], missing: MissingEnvironment) -> str:
        """Explain why the rule does not accept the releases."""
        if self.layers[-1] in found:
            problem = f"nothing is published for {self._layers_of(self._empty_apps(found))}"
        else:
            problem = str(missing)
        return f"{problem}; check the names, or publish {{}} if it needs no settings"

    def cached(self, cache: ReleaseCacheFile | None) -> Releases:
        """Return the releases in a cache file, or raise SettingsError with the reason."""
        if cache is None:
            raise SettingsError(NO_CACHE_FILE)
        try:
            cached = cache.read(self.layers)
        except SettingsError as error:
            raise SettingsError(f"cache file {cache.path} cannot be used: {error}") from None
        if cached is None:
            raise SettingsError(f"cache file {cache.path} does not exist yet")
        releases, warning = cached
        if not releases or not self.accepts(releases):
            raise SettingsError(f"cache file {cache.path} lacks a required release")
        if warning:
            what = f"settings of {self.layers[-1]}"
            events.settings_doubtful(what, f"using cache file {cache.path}, but {warning}")
        return releases

    def explain_outage(self, cache_problem: str) -> str:
        """Explain why the application cannot start while etcd is down."""
        advice = ""
        if cache_problem == NO_CACHE_FILE:
            options = "cache_file=" if self.requires_release else "cache_file= or defaults="
            advice = f"; to start without etcd, pass {options}"
        return f"settings of {self.layers[-1]}: {cache_problem}{advice}"

    def warn_of_unpublished(self, found: Container[Layer]) -> None:
        """Log the applications without a release, whose names may be misspelled."""
        if apps := self._empty_apps(found):
            events.settings_doubtful(
                f"settings of {self.layers[-1]}",
                f"nothing is published for {self._layers_of(apps)}: "
                "check the names with `pinwheel settings list`",
            )

    def warn_of_fallback(self, fallback: str, cause: str) -> None:
        """Log what the application runs on instead of the active releases."""
        own = self.layers[-1]
        events.settings_fallback(own.app, own.env, f"using {fallback}: {cause}")

    def _empty_apps(self, found: Container[Layer]) -> set[str]:
        published = {layer.app for layer in self.layers if layer in found}
        return {layer.app for layer in self.layers} - published

    def _layers_of(self, apps: Container[str]) -> str:
        return ", ".join(str(layer) for layer in self.layers if layer.app in apps)
