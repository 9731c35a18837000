"""Conversion between the LMDB backend and etcd's bbolt format, for snapshots.

Buckets, keys and values are the same in both, with these exceptions:

- etcd stores the Raft configuration as JSON, and records a storage version.
- Long user and role names have other keys here; see :mod:`.auth_rows`.
- etcd always stores the auth revision, even before the first change.
- A client's snapshot omits the cluster version. An etcd does not start in a cluster with a newer
  version, and a restored cluster determines its own.
"""

import json
from collections.abc import Callable, Collection, Iterator
from dataclasses import replace
from itertools import chain
from pathlib import Path
from typing import BinaryIO, Final

from ...protos import raftpb
from ..bbolt.reader import BboltDamaged, BboltReader
from ..bbolt.writer import BboltWriter
from ..cluster.membership import load_members, removed_members, save_member
from ..mvcc.backend import (
    CLUSTER_KEYS,
    CLUSTER_VERSION_KEY,
    RULES_KEY,
    RULES_UPGRADED,
    Bucket,
    Rows,
    pages,
)
from .auth_rows import FIRST_REVISION, NAMED_BUCKETS, REVISION_KEY, key_for, rows_by_name
from .backend import MAX_KEY_BYTES, BackendError, LmdbBackend, map_size_for
from .position import CONF_STATE_KEY, CONSISTENT_INDEX_KEY, TERM_KEY, position_in
from .v2_store import v2_store

STORAGE_VERSION: Final = (b"storageVersion", b"3.6.0")
"""In META: the first storage version. Older releases ignore it, and newer ones upgrade from it."""
_KNOWN = {bucket.encode(): bucket for bucket in Bucket}


def export(store: Rows, file: BinaryIO) -> None:
    """Write a client's snapshot to an empty file. Raises ``OSError``."""
    _write(store, file, CLUSTER_KEYS)


def export_state(store: Rows, file: BinaryIO, *, with_rules: bool) -> raftpb.Snapshot:
    """Write a snapshot for a member to an empty file, and return the Raft snapshot to send.

    Pass `with_rules` only if the recipient maintains the selection of apply rules. Any other member
    would keep a stale copy.

    Raises:
        OSError: Writing failed.
        ValueError: The store has not applied any entry.
    """
    version = (store.get(Bucket.CLUSTER, CLUSTER_VERSION_KEY) or b"").decode()
    data = v2_store(load_members(store), removed_members(store), version)
    _write(store, file, () if with_rules else (RULES_KEY,))
    return raftpb.Snapshot(metadata=position_in(store), data=data)


def load(
    source: Path, backend: LmdbBackend, should_continue: Callable[[], bool] = lambda: True
) -> None:
    """Copy a bbolt file into an empty backend.

    Raises:
        InterruptedError: ``should_continue`` returned False.
        BboltDamaged: The file is not a valid etcd database.
        OSError, BackendError: Reading or writing failed.
    """
    with BboltReader(source) as file:
        for name in file.buckets:
            bucket = _KNOWN.get(name)
            if bucket is None:  # from a newer etcd release
                continue
            is_named = bucket in NAMED_BUCKETS
            for key, value in file.rows(name):
                if not should_continue():
                    raise InterruptedError("the conversion was stopped")
                stored_key = key_for(key) if is_named else key
                if len(stored_key) > MAX_KEY_BYTES:
                    raise BboltDamaged(f"bucket {name!r} has a key of {len(key)} bytes")
                if (bucket, key) != (Bucket.META, CONF_STATE_KEY):
                    backend.put(bucket, stored_key, value)
                    backend.start_commit_if_full()


def import_state(
    source: Path,
    target: Path,
    metadata: raftpb.SnapshotMetadata,
    should_continue: Callable[[], bool],
    *,
    from_etcd: bool,
) -> None:
    """Convert the snapshot that a member sent with `metadata` into a durable backend at `target`.

    No other backend may be open in the directory of `target`. Raises the errors of :func:`load`.
    """
    backend = LmdbBackend(target, map_size_bytes=map_size_for(source.stat().st_size))
    try:
        load(source, backend, should_continue)
        found = int.from_bytes(backend.get(Bucket.META, CONSISTENT_INDEX_KEY) or b"", "big")
        if found != metadata.index:
            raise BackendError(source, f"ends with entry {found}, not {metadata.index}")
        backend.put(Bucket.META, TERM_KEY, metadata.term.to_bytes(8, "big"))
        backend.put(Bucket.META, CONF_STATE_KEY, metadata.conf_state.SerializeToString())
        _reconcile_members(backend, metadata.conf_state)
        if from_etcd:  # without a selection, the store would count as a legacy member's
            backend.put(Bucket.CLUSTER, RULES_KEY, RULES_UPGRADED)
    except BaseException:
        backend.abandon()
        raise
    finally:
        backend.close()


def _reconcile_members(backend: LmdbBackend, conf_state: raftpb.ConfState) -> None:
    """Make the stored members match Raft's configuration.

    etcd 3.5 relies on its v2 store, and may leave these rows stale.
    """
    for member in load_members(backend):
        if member.id in (*conf_state.voters, *conf_state.learners):
            is_learner = member.id in conf_state.learners
            if is_learner != member.is_learner:
                save_member(backend, replace(member, is_learner=is_learner))
        else:
            backend.delete(Bucket.MEMBERS, b"%x" % member.id)


def _write(store: Rows, file: BinaryIO, omitted: Collection[bytes]) -> None:
    """Write all buckets, except for the `omitted` keys of CLUSTER."""
    writer = BboltWriter(file)
    for bucket in Bucket:
        writer.add_bucket(bucket.encode(), _rows_for_etcd(store, bucket, omitted))
    writer.finish()


def _rows_for_etcd(
    store: Rows, bucket: Bucket, omitted: Collection[bytes]
) -> Iterator[tuple[bytes, bytes]]:
    rows = chain.from_iterable(pages(store, bucket))
    match bucket:
        case Bucket.META:  # a few rows
            yield from sorted(_meta_for_etcd(dict(rows)).items())
        case Bucket.CLUSTER:
            yield from (row for row in rows if row[0] not in omitted)
        case Bucket.AUTH:
            # An etcd that installs a snapshot without this row would count from 0 instead of 1.
            yield from sorted(({REVISION_KEY: FIRST_REVISION.to_bytes(8)} | dict(rows)).items())
        case Bucket.AUTH_USERS | Bucket.AUTH_ROLES:
            yield from rows_by_name(store, bucket)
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
