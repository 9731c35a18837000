"""A pydantic-settings source that reads an application's settings releases from etcd.

::

    class Settings(BaseSettings):
        @classmethod
        def settings_customise_sources(cls, settings_cls, init_settings, env_settings, **others):
            client = {"endpoints": ["10.0.0.1:2379"]}
            etcd = EtcdSettingsSource(settings_cls, "billing", env="prod", client=client)
            return init_settings, env_settings, etcd

The source reads once. Use ``client.settings("billing", Settings)`` to follow new releases.
"""

from collections.abc import Callable, Iterable, Mapping
from typing import Any

from pydantic.fields import FieldInfo
from pydantic_settings import BaseSettings, PydanticBaseSettingsSource

from ..config import Config
from ..endpoints import PathLike
from ..recipes.configuration.base_settings import model_input
from ..recipes.configuration.values import DEFAULT_ENV, resolved
from .pydantic_errors import hide_secrets_in_errors
from .reading import read_secrets, read_stored


class EtcdSettingsSource(PydanticBaseSettingsSource):
    """A settings source with the values of the active releases.

    The constructor opens a temporary client and reads the releases. It ignores canaries.

    Settings that were published from a ``.env`` file are read as pydantic-settings reads that file,
    with the options in ``model_config``, such as ``env_prefix`` and ``env_nested_delimiter``.

    A YAML file or model instance with only lowercase names and strings is read the same way.
    ``env_ignore_empty``, ``env_parse_none_str`` and ``env_parse_enums`` then apply, and JSON text
    is decoded before validators run unless the field has ``NoDecode``. Where the formats would
    disagree, the YAML reading wins:

    - ``DB__HOST`` is nested even without ``env_nested_delimiter``, and so is an extra ``A__B``.
    - ``DB_HOST`` sets only the field ``db_host`` if there is one, even if the delimiter is ``_``.
    - An empty extra is kept with ``extra="allow"``.
    - ``OPTIONS__SIZE=1`` is the string ``"1"`` in a field ``options: dict``.
    - A field's name works without ``env_prefix``. If other variables have the prefix, the name is
      ignored instead, with a warning.

    Args:
        settings_cls: The settings class to populate.
        app: The name of the application.
        client: The client configuration, such as ``{"endpoints": ["10.0.0.1:2379"]}``.
        env: The environment. Its settings override those of the ``"default"`` environment.
            With any other name, a missing release is an error.
        inherits: Applications to inherit settings from. Later ones override earlier ones.
        defaults: Values, or a file of values, with lower precedence than any release. Without
            ``env``, they also apply if etcd is down.
        cache_file: A file that stores the latest releases, for starting while etcd is down.
        resolve: A function that returns the secret for the name in a ``secret://<name>``
            reference. Required only if the settings contain such references.
        require_env: Whether the ``"default"`` environment also needs a release.

    Raises:
        InvalidArgument: An application or environment name is invalid.
        ConfigError: The client configuration is invalid.
        SettingsError: A release is malformed, a secret cannot be resolved,
            the value for an ``AliasPath`` is not JSON, or a required release is missing.
        EtcdError: The releases could not be read from etcd, and there is no fallback.
    """

    def __init__(
        self,
        settings_cls: type[BaseSettings],
        app: str,
        *,
        client: Mapping[str, Any] | Config,
        env: str = DEFAULT_ENV,
        inherits: str | Iterable[str] = (),
        defaults: Mapping[str, Any] | PathLike | None = None,
        cache_file: PathLike | None = None,
        resolve: Callable[[str], object] | None = None,
        require_env: bool = False,
    ) -> None:
        super().__init__(settings_cls)
        stored = read_stored(
            app,
            env,
            inherits,
            client,
            model=settings_cls,
            defaults=defaults,
            cache_file=cache_file,
            require_env=require_env,
        ).values
        secrets = read_secrets(stored, resolve, settings_cls, app)
        self._values = model_input(settings_cls, resolved(stored, secrets.__getitem__))
        hide_secrets_in_errors(settings_cls, stored, secrets)

    def get_field_value(self, field: FieldInfo, field_name: str) -> tuple[Any, str, bool]:
        """Look up the value of one field.

        Args:
            field: The field's pydantic metadata. Unused.
            field_name: The name of the field.

        Returns:
            The value (None if unset), the field name, and False, because the value needs no JSON
            decoding.
        """
        return self._values.get(field_name), field_name, False

    def __call__(self) -> dict[str, Any]:
        """Return all values.

        Returns:
            The merged settings, including names that the model does not declare. The model's
            ``extra`` option decides how those are handled.
        """
        return self._values
