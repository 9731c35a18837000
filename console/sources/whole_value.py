"""The complete value of a version that a history keeps only the start of."""

from ..notes import Notes
from ..reader import Reader
from .source import Source


class WholeValue(Source):
    """A key's value at one revision. It is immutable, so it is read only once."""

    def __init__(self, etcd: Reader, notes: Notes, key: bytes, revision: int) -> None:
        super().__init__(etcd, notes)
        self._key = key
        self._revision = revision
        self.value: bytes | None = None
        """None if the key did not exist."""

    async def follow(self) -> None:
        kv = await self.etcd.get(self._key, revision=self._revision)
        self.value = kv.value if kv else None
        self.changed()
