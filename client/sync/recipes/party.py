# Generated from client/aio/recipes/party.py by client/regenerate.py: edit that file.
"""Group membership."""

from typing import TYPE_CHECKING, Self

from ...arguments import Ttl
from ...errors import InvalidArgument
from ...keys import KeyLike
from ...operations.lease import to_ttl
from ...recipes.lock_queue import holder_value, prefix_of
from ...recipes.mirroring.contents import MirroredKeys
from ...runtime.waiting import shielded, undone_by
from ..recipe_core import RecipeCore
from .live_view import LiveView
from .presence import Entries, Presence


class Party(LiveView[str]):
    """Membership in a group, and a mapping from each member's key to its value.

    Create it with :meth:`Client.party`. Entering ``with`` joins the group and exiting
    leaves it. A member that crashes is removed after its ``ttl``. Lookups accept a key as a string
    or as bytes.
    """

    if TYPE_CHECKING:  # the inherited method accepts bytes, because the contents do

        def __getitem__(self, key: str | bytes) -> str: ...

    def __init__(self, core: RecipeCore, prefix: bytes, value: str, ttl: int) -> None:
        super().__init__(core, prefix, MirroredKeys(bytes.decode))
        self._name = prefix.decode()
        self._value = value
        self._own_key = ""
        self._presence = Presence(core, f"party {self._name[:-1]}", ttl, self._entries)

    @property
    def key(self) -> str:
        """This member's key. The key changes if the member's lease is lost."""
        if not self._own_key:
            raise InvalidArgument(f"{self!r} is not open; use `with` or call open() first")
        return self._own_key

    @undone_by(lambda party, _: party.close())
    def open(self) -> Self:
        """Join the group and load its members. Entering ``with`` calls this.

        Returns:
            This party.

        Raises:
            InvalidArgument: This object has already been opened.
        """
        super().open()
        try:
            self._presence.open()
            if self._presence.is_settled:
                self.sync()
        except BaseException:
            self.close()
            raise
        return self

    @shielded
    def close(self) -> None:
        """Leave the group. The last known members remain readable."""
        try:
            self._presence.close()
        finally:
            super().close()

    def _entries(self, lease_id: int) -> Entries:
        if lease_id:
            self._own_key = f"{self._name}{lease_id:x}"
        return {f"{self._name}{lease_id:x}": self._value}


def new_party(core: RecipeCore, name: KeyLike, value: str | None, ttl: Ttl) -> Party:
    """Implement :meth:`Client.party`."""
    shown = holder_value(value).decode()
    return Party(core, prefix_of(name, ".party"), shown, to_ttl(ttl))


__generated__ = True  # for process/reentrancy.py
