"""Errors of ``on_change`` callbacks without resolved secrets, because their handlers log them."""

from typing import Any
lazy import traceback

from ...errors import SettingsError
from .resolved_secrets import RESOLVED


def discreet_error(error: BaseException, failure: str, *settings: Any) -> SettingsError | None:
    """Return ``failure`` with an error's traceback, if the error may quote a secret."""
    if not RESOLVED or not isinstance(error, Exception):
        return None
    messages = "".join(traceback.format_exception(error, limit=0))  # with its chain and notes
    if not RESOLVED.may_be_quoted(messages, settings):
        return None
    replacement = SettingsError(f"{failure} (details hidden, because they may quote a secret)")
    return replacement.with_traceback(error.__traceback__)
