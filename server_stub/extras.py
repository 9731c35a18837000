"""The installation hint for the ``server`` extra."""

from typing import Final

from ..base.extras import install

_PACKAGE: Final = __name__.partition(".")[0]


def how_to_install(error: BaseException | None) -> str:
    """Return an installation hint if ``error`` is a missing dependency, and "" otherwise."""
    if not isinstance(error, ModuleNotFoundError) or (error.name or _PACKAGE).startswith(_PACKAGE):
        return ""
    return f"install the server's dependencies: {install('server')}"
