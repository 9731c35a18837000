# Generated from client/aio/recipes/mirror_stop.py by client/regenerate.py: edit that file.
"""The end of a mirror into this cluster. It needs no stream, unlike mirror_maker.py."""

from ...arguments import Duration
from ...keys import KeyLike, to_bytes
from ...recipes.mirroring.progress import MirrorProgress, progress_key
from ..kv import KV


def stop_mirror(kv: KV, dest_prefix: KeyLike, timeout: Duration | None) -> MirrorProgress | None:
    """Implement :meth:`Client.stop_mirror`."""
    key = progress_key(to_bytes(dest_prefix, "dest_prefix"))
    deleted = kv.delete(key, prev_kv=True, retry="exactly_once", timeout=timeout)
    return MirrorProgress.of(deleted.prev_kvs[0].value) if deleted else None


__generated__ = True  # for runtime/reentrancy.py
