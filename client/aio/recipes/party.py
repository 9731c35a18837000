"""Who takes part in something at the moment."""

from __future__ import annotations

from typing import Self

from ...errors import InvalidArgument
from ...recipes.mirroring.contents import MirroredKeys
from ...runtime.async_waiting import shielded, undone_by
from ..drivers.streams import AsyncCore
from .live_view import AsyncLiveView
from .presence import AsyncPresence, Entries


class AsyncParty(AsyncLiveView[str]):
    """Those who take part, made with :meth:`AsyncClient.party`; use it in ``async with``.

    Entering joins, leaving leaves, and a member that crashes is gone after its ``ttl``. As a
    mapping it has the value of each member, by its key.
    """

    def __init__(self, core: AsyncCore, prefix: bytes, value: str, ttl: int) -> None:
        super().__init__(core, prefix, MirroredKeys(bytes.decode))
        self._name = prefix.decode()
        self._value = value
        self._own_key = ""
        self._presence = AsyncPresence(core, f"party {self._name[:-1]}", ttl, self._entries)

    @property
    def key(self) -> str:
        """The key of this member; another one after its lease was lost."""
        if not self._own_key:
            raise InvalidArgument(f"open it first, e.g. by `with`: {self!r}")
        return self._own_key

    @undone_by(lambda party, _: party.close())
    async def open(self) -> Self:
        """Join, and wait until the members are known; entering ``async with`` does this."""
        await super().open()
        try:
            await self._presence.open()
            if self._presence.is_settled:
                await self.sync()
        except BaseException:
            await self.close()
            raise
        return self

    @shielded
    async def close(self) -> None:
        """Leave; the last known members stay readable."""
        try:
            await self._presence.close()
        finally:
            await super().close()

    def _entries(self, lease_id: int) -> Entries:
        if lease_id:
            self._own_key = f"{self._name}{lease_id:x}"
        return {f"{self._name}{lease_id:x}": self._value}
