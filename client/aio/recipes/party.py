"""Group membership."""

from typing import TYPE_CHECKING, Self

from ...arguments import Ttl
from ...errors import InvalidArgument
from ...keys import KeyLike
from ...operations.lease import to_ttl
from ...recipes.lock_queue import holder_value, prefix_of
from ...recipes.mirroring.contents import MirroredKeys
from ...runtime.async_waiting import shielded, undone_by
from ..recipe_core import AsyncRecipeCore
from .live_view import AsyncLiveView
from .presence import AsyncPresence, Entries


class AsyncParty(AsyncLiveView[str]):
    """Membership in a group, and a mapping from each member's key to its value.

    Create it with :meth:`AsyncClient.party`. Entering ``async with`` joins the group and exiting
    leaves it. A member that crashes is removed after its ``ttl``. Lookups accept a key as a string
    or as bytes.
    """

    if TYPE_CHECKING:  # the inherited method accepts bytes, because the contents do

        def __getitem__(self, key: str | bytes) -> str: ...

    def __init__(self, core: AsyncRecipeCore, prefix: bytes, value: str, ttl: int) -> None:
        super().__init__(core, prefix, MirroredKeys(bytes.decode))
        self._name = prefix.decode()
        self._value = value
        self._own_key = ""
        self._presence = AsyncPresence(core, f"party {self._name[:-1]}", ttl, self._entries)

    @property
    def key(self) -> str:
        """This member's key. The key changes if the member's lease is lost."""
        if not self._own_key:
            raise InvalidArgument(f"{self!r} is not open; use `with` or call open() first")
        return self._own_key

    @undone_by(lambda party, _: party.close())
    async def open(self) -> Self:
        """Join the group and load its members. Entering ``async with`` calls this.

        Returns:
            This party.

        Raises:
            InvalidArgument: This object has already been opened.
        """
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
        """Leave the group. The last known members remain readable."""
        try:
            await self._presence.close()
        finally:
            await super().close()

    def _entries(self, lease_id: int) -> Entries:
        if lease_id:
            self._own_key = f"{self._name}{lease_id:x}"
        return {f"{self._name}{lease_id:x}": self._value}


def new_party(core: AsyncRecipeCore, name: KeyLike, value: str | None, ttl: Ttl) -> AsyncParty:
    """Implement :meth:`AsyncClient.party`."""
    shown = holder_value(value).decode()
    return AsyncParty(core, prefix_of(name, ".party"), shown, to_ttl(ttl))
