"""A web console for etcd.

:func:`console` returns an ASGI application to mount in your own, and ``pinwheel console`` runs it
as a standalone server. Both require the ``console`` extra.
"""

from typing import TYPE_CHECKING

from ..base.extras import install
from ..client.errors import ConfigError

if TYPE_CHECKING:
    from .app import console as console
else:
    try:
        from .app import console
    except ModuleNotFoundError as error:
        if error.name != "starlette":
            raise
        raise ConfigError("console", f"requires starlette: {install('console')}") from None

__all__ = ["console"]
