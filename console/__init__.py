"""The console: etcd in the browser, for people who do not program, too.

It needs the extra ``console``. :func:`console` is an ASGI application, to be mounted in a program;
``pinwheel console`` runs it on this machine.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from ..client.errors import ConfigError
from ..extras import install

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
