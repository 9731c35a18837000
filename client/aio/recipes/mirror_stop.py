"""The end of a mirror into this cluster. It needs no stream, unlike mirror_maker.py."""

from ...arguments import Duration
from ...keys import KeyLike, to_bytes
from ...recipes.mirroring.progress import MirrorProgress, progress_key
from ..kv import AsyncKV


async def stop_mirror(
    kv: AsyncKV, dest_prefix: KeyLike, timeout: Duration | None
) -> MirrorProgress | None:
    """Implement :meth:`AsyncClient.stop_mirror`."""
    key = progress_key(to_bytes(dest_prefix, "dest_prefix"))
    deleted = await kv.delete(key, prev_kv=True, retry="exactly_once", timeout=timeout)
    return MirrorProgress.of(deleted.prev_kvs[0].value) if deleted else None
