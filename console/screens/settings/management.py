"""Routes that create applications and environments, and import, export, compare and copy."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Final

from ...screen import Action, Preview, Read

READS: Final[Mapping[str, Read]] = {}
PREVIEWS: Final[Mapping[str, Preview]] = {}
ACTIONS: Final[Mapping[str, Action]] = {}
