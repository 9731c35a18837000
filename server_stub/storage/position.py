"""The log position of a backend, stored in META in the same batch as the entry's changes."""

from pathlib import Path
from typing import Final

from ...protos import raftpb
from ..mvcc.backend import Bucket, Rows
from .lmdb_file import BackendError
from .read_only import ReadOnlyBackend

CONSISTENT_INDEX_KEY: Final = b"consistent_index"
"""The index of the last applied entry, 8 bytes big-endian."""
TERM_KEY: Final = b"term"
"""The term of that entry, 8 bytes big-endian."""
CONF_STATE_KEY: Final = b"confState"
"""The ``raftpb.ConfState`` after that entry."""


def position_in(store: Rows) -> raftpb.SnapshotMetadata:
    """Return the last entry applied to a store, and the configuration after that entry.

    Raises ``ValueError`` if the store does not record them.
    """
    keys = (CONSISTENT_INDEX_KEY, TERM_KEY, CONF_STATE_KEY)
    index, term, conf_state = (store.get(Bucket.META, key) for key in keys)
    if index is None or term is None or conf_state is None:
        raise ValueError("does not record its last applied log entry")
    return raftpb.SnapshotMetadata(
        index=int.from_bytes(index, "big"),
        term=int.from_bytes(term, "big"),
        conf_state=raftpb.ConfState.FromString(conf_state),
    )


def position_of(path: Path) -> raftpb.SnapshotMetadata:
    """Return the log position of a backend copy.

    Blocks, and may run in any thread. Raises ``BackendError``.
    """
    with ReadOnlyBackend(path) as copy:
        try:
            return position_in(copy)
        except ValueError as error:
            raise BackendError(path, str(error)) from None
