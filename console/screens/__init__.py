"""The screens, by their name in the URL.

Each has a module of the same name in page/screens/, except for Find, which is page/finder.js.
"""

from collections.abc import Mapping
from typing import Final

from ..screen import Screen
from . import changes, client, find, keys, locks, overview, services, settings, users

SCREENS: Final[Mapping[str, Screen]] = {
    "overview": overview.SCREEN,
    "settings": settings.SCREEN,
    "keys": keys.SCREEN,
    "services": services.SCREEN,
    "changes": changes.SCREEN,
    "locks": locks.SCREEN,
    "client": client.SCREEN,
    "users": users.SCREEN,
    "find": find.SCREEN,
}
