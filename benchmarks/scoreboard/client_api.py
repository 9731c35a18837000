"""The async and the blocking client behind one async interface.

Both have the same methods, so an application only has to leave the call itself to this module.
"""

from collections.abc import Callable
from contextlib import AbstractContextManager
from typing import Any

from ...client.aio.client import AsyncClient
from ...client.config import Config
from ...client.sync.client import Client
from ...server_stub.simulation.host import SimulatedHost


class ClientApi:
    """Clients with one configuration on one host. Each blocking call gets a simulated thread."""

    def __init__(self, config: Config, host: SimulatedHost, *, blocking: bool) -> None:
        self._config, self._host, self._blocking = config, host, blocking

    async def connect(self) -> Any:
        return await self.create(Client if self._blocking else AsyncClient, config=self._config)

    async def create(self, factory: Callable[..., Any], *args: Any, **kwargs: Any) -> Any:
        """Call a function that is plain in both clients, such as ``lock``."""
        if self._blocking:
            return await self._host.submit(factory, *args, **kwargs)
        return factory(*args, **kwargs)

    async def call(self, method: Callable[..., Any], *args: Any, **kwargs: Any) -> Any:
        """Call a method that the async client's callers await."""
        if self._blocking:
            return await self._host.submit(method, *args, **kwargs)
        return await method(*args, **kwargs)

    async def next_event(self, watch: Any) -> Any:
        """Return a watch's next event, or None if the watch has ended."""
        return await self.call(next if self._blocking else anext, watch, None)

    async def enter_and_exit(self, manager: Any) -> None:
        if self._blocking:
            await self._host.submit(_enter_and_exit, manager)
        else:
            async with manager:
                pass


def _enter_and_exit(manager: AbstractContextManager[object]) -> None:
    with manager:
        pass
