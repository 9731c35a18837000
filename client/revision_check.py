"""Detection of a compare-and-swap that uses ``kv.revision`` in place of ``kv.mod_revision``.

``kv.revision`` is the store's revision at the time of the read. It equals ``kv.mod_revision`` only
if no other key was written in between, so the mistake passes tests and fails in production.

The revision stays an exact ``int``, because serializers such as PyYAML's reject subclasses. To
recognize it in a condition, this module remembers the last one that the application accessed.
Reads cost nothing extra. If another thread accesses a revision in between, the mistake is missed.
"""

from __future__ import annotations

from typing import Any

_last_access: list[tuple[bytes, int] | None] = [None]
"""The key and ``revision`` last accessed on a KeyValue whose ``mod_revision`` is different."""


def track_store_revisions(key_value: type) -> None:
    """Wrap the ``revision`` slot of the KeyValue class in a property that records each access."""
    slot = vars(key_value)["revision"]
    read = slot.__get__

    def revision(kv: Any) -> int:
        value: int = read(kv)
        if value and value != kv.mod_revision:
            _last_access[0] = (kv.key, value)
        return value

    key_value.revision = property(revision, slot.__set__)  # type: ignore[attr-defined]


def forget_store_revision() -> None:
    """Forget the last access. A new client may use another cluster with the same revisions."""
    _last_access[0] = None


def is_store_revision(key: bytes, number: object) -> bool:
    """Return whether a number is the ``revision`` of a read in which the key was older."""
    last = _last_access[0]
    # Identity tells it apart from an equal number of another origin, unless Python caches the int.
    return last is not None and last[0] == key and last[1] is number
