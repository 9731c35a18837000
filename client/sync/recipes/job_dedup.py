# Generated from client/aio/recipes/job_dedup.py by client/regenerate.py: edit that file.
"""Lookup of the unfinished job that has a dedup key. The key layout is in recipes/job_keys.py."""

from contextlib import suppress

from ...errors import Compacted
from ...recipes.job_keys import JobKeys, Note, Uniqueness
from ..kv import KV


def look_up(kv: KV, keys: JobKeys, dedup_key: bytes) -> Uniqueness:
    """Read the state of a dedup key at one revision, so that a moving job cannot be missed."""
    while True:
        found = kv.range(keys.pointer_of(dedup_key))
        if not found.kvs:
            return Uniqueness(found.revision, 0, None)
        pointer = found[0]
        with suppress(Compacted):
            exists = _exists(kv, keys, pointer.value, found.revision)
            return Uniqueness(
                found.revision, pointer.mod_revision, pointer.value if exists else None
            )


def _exists(kv: KV, keys: JobKeys, job_id: bytes, revision: int) -> bool:
    """Return whether a job was under ``jobs/`` or ``later/`` at a revision."""

    def has_key(due: float | None) -> bool:
        return kv.count(keys.key_of(job_id, due), revision=revision) > 0

    if has_key(None):
        return True
    noted = kv.range(keys.note_of(job_id), revision=revision)
    if not noted.kvs:  # a unique job has a note while it is delayed
        return False
    due = Note.from_json(noted[0].value).due
    if due is not None and has_key(due):
        return True
    # Either an older release postponed the job, or the note has outlived the job.
    delayed = kv.range(keys.later, prefix=True, keys_only=True, revision=revision)
    return any(keys.id_of_delayed(job) == job_id for job in delayed)


__generated__ = True  # for process/reentrancy.py
