"""Routes that create applications and environments, and import, export, compare and copy."""

from collections.abc import Mapping
from typing import Final

from ...screen import Action, Preview, Read
from . import creating, environments, exchange

READS: Final[Mapping[str, Read]] = {
    "compare": environments.compare,
    "defaults": creating.defaults,
    "export": exchange.export,
}
PREVIEWS: Final[Mapping[str, Preview]] = {
    "copy-preview": environments.preview_copy,
    "create-preview": creating.preview,
    "import-preview": exchange.preview_import,
}
ACTIONS: Final[Mapping[str, Action]] = {
    "copy": environments.copy,
    "create": creating.create,
    "import": exchange.import_file,
}
