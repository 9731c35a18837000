"""Errors of dynaconf's validators without the secrets that the loader resolved.

dynaconf's messages quote the value, and so may a ``cast`` or a ``condition``.
"""

from collections.abc import Callable
from typing import Any

from dynaconf.validator import ValidationError

from ..errors import SettingsError
from ..recipes.configuration.resolved_secrets import RESOLVED


def validate_discreetly(validate: Callable[[], Any], rule: Any, settings: Any) -> Any:
    """Run a validator. If one of its settings holds a secret, replace the error's details."""
    try:
        return validate()
    except Exception as error:
        if not _involves_secret(rule, settings, error):
            raise
        failure = type(error)
    message = (
        f"{', '.join(rule.names)}: a validator rejected it "
        "(details hidden, because they may quote a secret)"
    )
    # Outside the handler, so that the original is not even the context.
    if issubclass(failure, ValidationError):
        raise ValidationError(message, details=[(rule, message)])
    # dynaconf would take a ValidationError for a `when` condition that is false.
    raise SettingsError(f"{message}: {failure.__name__}")


def _involves_secret(rule: Any, settings: Any, error: Exception) -> bool:
    if not RESOLVED:
        return False
    if RESOLVED.is_in([str(error)]):  # for example, as the value to compare with
        return True
    try:
        environments = [settings, *(settings.from_env(env) for env in rule.envs or ())]
        return RESOLVED.is_in(
            [{name: each.get(name) for name in rule.names} for each in environments]
        )
    except Exception:  # A lazy value fails again, so its error may quote anything.
        return True
