"""The rule for what must be published before an application starts.

Live settings and the integrations with settings libraries share it.
"""

from collections.abc import Container, Sequence
from dataclasses import dataclass

from ...errors import SettingsError
from ...runtime import events
from .environments import MissingEnvironment
from .release import Layer


class ReleaseRequired(SettingsError):
    """A release that the application requires is missing."""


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
        return not self.requires_release or (self._has_env(found) and not self._empty_apps(found))

    def rejection(self, found: Container[Layer], missing: MissingEnvironment) -> ReleaseRequired:
        """Return the error for releases that the rule does not accept."""
        if self._has_env(found):
            problem = f"nothing is published for {self._layers_of(self._empty_apps(found))}"
        else:
            problem = str(missing)
        return ReleaseRequired(
            f"{problem}; check the names, or publish {{}} if it needs no settings"
        )

    def warn_of_unpublished(self, found: Container[Layer]) -> None:
        """Log the applications without a release, whose names may be misspelled."""
        if apps := self._empty_apps(found):
            events.settings_doubtful(
                f"settings of {self.layers[-1]}",
                f"nothing is published for {self._layers_of(apps)}: "
                "check the names with `pinwheel settings list`",
            )

    def warn_of_defaults(self, cause: str) -> None:
        """Log that the application starts on its defaults because of an outage."""
        own = self.layers[-1]
        events.settings_fallback(own.app, own.env, f"starting on the defaults: {cause}")

    def _has_env(self, found: Container[Layer]) -> bool:
        env = self.layers[-1].env
        return any(layer.env == env and layer in found for layer in self.layers)

    def _empty_apps(self, found: Container[Layer]) -> set[str]:
        published = {layer.app for layer in self.layers if layer in found}
        return {layer.app for layer in self.layers} - published

    def _layers_of(self, apps: Container[str]) -> str:
        return ", ".join(str(layer) for layer in self.layers if layer.app in apps)
