"""The store in etcd's own format, for its tools and for members: bbolt instead of LMDB.

Buckets, keys and values are the same, with these exceptions. etcd writes the configuration of Raft
as JSON, and says which release its format is of. In a client's snapshot the cluster's version stays
behind: an etcd does not start in a cluster that is newer, and a new one finds out its own.
"""

from __future__ import annotations

import json
from collections.abc import Callable, Collection, Iterator
from dataclasses import replace
from itertools import chain
from pathlib import Path
from typing import BinaryIO, Final

from ...protos import raftpb
from ..bbolt.reader import BboltReader
from ..bbolt.writer import BboltWriter
from ..cluster.membership import load_members, removed_members, save_member
from ..mvcc.backend import CLUSTER_KEYS, CLUSTER_VERSION_KEY, Bucket, Rows, pages
from .backend import MAX_KEY_BYTES, BackendError, LmdbBackend, map_size_for
from .position import CONF_STATE_KEY, CONSISTENT_INDEX_KEY, TERM_KEY, position_in
from .v2_store import v2_store

STORAGE_VERSION: Final = (b"storageVersion", b"3.6.0")
"""In META: the oldest release with this format that says so. Older ones do not look, and newer ones
begin with it."""
_KNOWN = {bucket.encode(): bucket for bucket in Bucket}


class NameTooLong(Exception):
    """A user or a role has a name that only etcd can store."""


def export(store: Rows, file: BinaryIO) -> None:
    """Write a store to a new file, as bbolt, for a client. Raises ``OSError``."""
    _write(store, file, CLUSTER_KEYS)


def export_state(store: Rows, file: BinaryIO) -> raftpb.Snapshot:
    """Write a store to a new file for a member; return the snapshot to send with it.

    Raises ``OSError``; ValueError for a store without any entry.
    """
    version = (store.get(Bucket.CLUSTER, CLUSTER_VERSION_KEY) or b"").decode()
    data = v2_store(load_members(store), removed_members(store), version)
    _write(store, file, ())
    return raftpb.Snapshot(metadata=position_in(store), data=data)


def load(source: Path, backend: LmdbBackend, go_on: Callable[[], bool] = lambda: True) -> None:
    """Put everything that a bbolt file has into an empty backend, as long as ``go_on()``.

    Raises ``BboltDamaged``, ``NameTooLong``, ``OSError``, ``BackendError``.
    """
    with BboltReader(source) as file:
        for name in file.buckets:
            bucket = _KNOWN.get(name)
            if bucket is None:  # of an etcd that is newer than this server
                continue
            for key, value in file.rows(name):
                if not go_on():
                    raise InterruptedError("the conversion was stopped")
                if len(key) > MAX_KEY_BYTES:
                    text = f"a name of {len(key)} bytes in {bucket}; the most is {MAX_KEY_BYTES}"
                    raise NameTooLong(text)
                if (bucket, key) != (Bucket.META, CONF_STATE_KEY):
                    backend.put(bucket, key, value)
                    backend.start_commit_if_full()


def import_state(
    source: Path, target: Path, metadata: raftpb.SnapshotMetadata, go_on: Callable[[], bool]
) -> None:
    """Make a store of the file that a member has sent with ``metadata``; durable on return.

    No other store may be open in the directory of ``target``. Raises as :func:`load` does, and
    ValueError for a name that is not UTF-8.
    """
    backend = LmdbBackend(target, map_size_bytes=map_size_for(source.stat().st_size))
    try:
        load(source, backend, go_on)
        found = int.from_bytes(backend.get(Bucket.META, CONSISTENT_INDEX_KEY) or b"", "big")
        if found != metadata.index:
            raise BackendError(source, f"ends with entry {found}, not {metadata.index}")
        backend.put(Bucket.META, TERM_KEY, metadata.term.to_bytes(8, "big"))
        backend.put(Bucket.META, CONF_STATE_KEY, metadata.conf_state.SerializeToString())
        _follow(backend, metadata.conf_state)
        for bucket in (Bucket.AUTH_USERS, Bucket.AUTH_ROLES):
            for name, _ in backend.range(bucket, b""):
                name.decode()  # raises now, while the member still has its former state
    except BaseException:
        backend.abandon()
        raise
    finally:
        backend.close()


def _follow(backend: LmdbBackend, conf_state: raftpb.ConfState) -> None:
    """Make the members those of Raft. etcd 3.5 goes by its v2 store, and may leave these stale."""
    for member in load_members(backend):
        if member.id in (*conf_state.voters, *conf_state.learners):
            is_learner = member.id in conf_state.learners
            if is_learner != member.is_learner:
                save_member(backend, replace(member, is_learner=is_learner))
        else:
            backend.delete(Bucket.MEMBERS, b"%x" % member.id)


def _write(store: Rows, file: BinaryIO, left_out: Collection[bytes]) -> None:
    """``left_out``: keys of the bucket CLUSTER."""
    writer = BboltWriter(file)
    for bucket in Bucket:
        writer.add_bucket(bucket.encode(), _rows_for_etcd(store, bucket, left_out))
    writer.finish()


def _rows_for_etcd(
    store: Rows, bucket: Bucket, left_out: Collection[bytes]
) -> Iterator[tuple[bytes, bytes]]:
    rows = chain.from_iterable(pages(store, bucket))
    match bucket:
        case Bucket.META:  # a few rows
            yield from sorted(_meta_for_etcd(dict(rows)).items())
        case Bucket.CLUSTER:
            yield from (row for row in rows if row[0] not in left_out)
        case _:
            yield from rows


def _meta_for_etcd(stored: dict[bytes, bytes]) -> dict[bytes, bytes]:
    found = stored | dict([STORAGE_VERSION])
    if CONF_STATE_KEY in found:
        found[CONF_STATE_KEY] = _conf_state_as_json(found[CONF_STATE_KEY])
    return found


def _conf_state_as_json(stored: bytes) -> bytes:
    state = raftpb.ConfState.FromString(stored)
    fields: dict[str, object] = {"voters": list(state.voters), "auto_leave": state.auto_leave}
    if state.learners:
        fields["learners"] = list(state.learners)
    return json.dumps(fields, separators=(",", ":")).encode()
