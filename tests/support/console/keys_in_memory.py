"""An in-memory store with the read methods that the tree uses."""

from bisect import bisect_left

from etcd_pinwheel.client.results import KeyValue, RangeResult
from etcd_pinwheel.protos.etcdserverpb import ResponseHeader


class KeysInMemory:
    """A stand-in for ``Reader`` that counts its reads."""

    def __init__(self, keys):
        self._keys = sorted(keys)
        self.reads = 0

    def _between(self, start, end):
        last = len(self._keys) if end == b"\0" else bisect_left(self._keys, end)
        return self._keys[bisect_left(self._keys, start) : last]

    async def range(self, start, end, *, limit, keys_only, revision):
        self.reads += 1
        found = self._between(start, end)
        kvs = tuple(KeyValue(key, b"", 1, 1, 1, 0) for key in found[:limit])
        return RangeResult(1, ResponseHeader(revision=1), kvs, len(found) > limit, len(found))

    async def count(self, start, end, *, revision):
        self.reads += 1
        return len(self._between(start, end))
