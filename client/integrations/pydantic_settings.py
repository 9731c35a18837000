"""A source for pydantic-settings: the releases of an application's settings in etcd.

::

    class Settings(BaseSettings):
        @classmethod
        def settings_customise_sources(cls, settings_cls, init_settings, env_settings, **others):
            client = {"endpoints": ["10.0.0.1:2379"]}
            etcd = EtcdSettingsSource(settings_cls, "billing", env="prod", client=client)
            return init_settings, env_settings, etcd

Such settings are read once. ``client.settings("billing", Settings)`` follows the releases.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping
from typing import Any

from pydantic.fields import FieldInfo
from pydantic_settings import BaseSettings, PydanticBaseSettingsSource

from ..config import Config
from ..recipes.configuration.values import DEFAULT_ENV
from .reading import read_values


class EtcdSettingsSource(PydanticBaseSettingsSource):
    """Gives a ``BaseSettings`` the values that are in force.

    ``client``: the configuration of the client that reads them, as a mapping or a Config. The rest
    is as for ``client.settings``.
    """

    def __init__(
        self,
        settings_cls: type[BaseSettings],
        app: str,
        *,
        client: Mapping[str, Any] | Config,
        env: str = DEFAULT_ENV,
        inherits: str | Iterable[str] = (),
        resolve: Callable[[str], object] | None = None,
    ) -> None:
        super().__init__(settings_cls)
        self._values = read_values(app, env, inherits, client, resolve)

    def get_field_value(self, field: FieldInfo, field_name: str) -> tuple[Any, str, bool]:
        """Return the value of a field, its name, and that it is no JSON text."""
        return self._values.get(field_name), field_name, False

    def __call__(self) -> dict[str, Any]:
        """Return all values; the model says what it does with those that it does not know."""
        return self._values
