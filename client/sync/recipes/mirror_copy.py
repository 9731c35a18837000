# Generated from client/aio/recipes/mirror_copy.py by client/regenerate.py: edit that file.
"""The destination side of a mirror: the replicated keys, their records and the progress key."""

from collections.abc import Sequence
from contextlib import suppress
from dataclasses import replace
from itertools import count
from typing import Any, Final

from ....base import environment
from ....protos.errors import TOO_MANY_OPS
from ....protos.rpcs import KV_TXN
from ...errors import (
    Compacted,
    KeyNotFound,
    LeaseNotFound,
    MirrorConflict,
    PermissionDenied,
    Refused,
    ReplyTooLarge,
    RequestTooLarge,
    WaitTimedOut,
)
from ...keys import prefix_end
from ...operations.compare import mod_revision
from ...operations.key_windows import KeyWindows
from ...operations.kv import range_request
from ...operations.txn import Op, Txn, get, put
from ...recipes.mirroring.contents import shown
from ...recipes.mirroring.copying import (
    PAGE_KEYS,
    Page,
    Route,
    Write,
    in_parts,
    max_nested,
    nested,
)
from ...recipes.mirroring.leased_keys import LEASED, UNKNOWN_TTL, LeasedKey, records_prefix
from ...recipes.mirroring.progress import (
    MIRRORS,
    UNCOUNTED,
    MirrorProgress,
    overlap,
    overlapping,
    progress_key,
)
from ...recipes.mirroring.takeover import (
    Destination,
    Source,
    interference,
    rejection_reason,
    stop_reason,
)
from ...results import Header, KeyValue, RangeResult
from ..kv import KV
from ..recipe_core import core_of
from ..recipe_core.leases import leases_of

MAX_OPS: Final = 128
"""etcd's default for ``--max-txn-ops``."""
MIN_OPS: Final = 8
PROBE_TTL_SECONDS: Final = 60
MAX_CLAIMS: Final = 100
"""Attempts to take over the progress key between two writes of another mirror."""


class MirrorCopy:
    """One mirror's replica in the destination cluster.

    Every write is a transaction that also updates the progress key, provided that no other writer
    has changed that key. A write that is sent twice is therefore applied once.
    """

    def __init__(self, kv: KV, route: Route, max_ops: int = MAX_OPS) -> None:
        self._kv = kv
        self._route = route
        self._windows = KeyWindows()
        self._key = progress_key(route.dest_prefix)
        machine = environment.current()
        self._name = f"{machine.process_name()} {machine.random.randbytes(8).hex()}"
        self._numbers = count(1)
        """Sequence numbers, so that a delayed write is not mistaken for the next one."""
        self._max_ops = max_ops
        self._revision = 0
        """Last known mod_revision of the progress key, or 0 if the key does not exist."""
        self.progress = MirrorProgress(0, route.prefix, 0)
        """The progress that this mirror last wrote."""
        self.written = 0
        """The number of keys written or deleted."""
        self.recorded: dict[bytes, Write] = {}
        """The lease records, by source key. Other keys cost no extra operation."""
        self.without_ttl: dict[bytes, Write] = {}
        """The records whose TTL is unknown."""

    # Startup

    def take_over(
        self, source: KV, *, overwrite: bool, start_revision: int = 0, chained: bool = False
    ) -> None:
        """Resume from the stored progress, or start with a full copy or at ``start_revision``.

        Raises:
            MirrorConflict: Mirroring would destroy data, and ``overwrite`` does not allow that.
        """
        header, mirrors = read_progress_keys(self._kv)
        cluster_id = header.cluster_id
        written = {kv.key: kv for kv in mirrors}
        running = {kv.key for kv in mirrors if MirrorProgress.of(kv.value) is not None}
        other = overlapping(self._route.dest_prefix, sorted(running))
        if other is not None:
            raise MirrorConflict(
                f"an existing mirror into {shown(other)} overlaps this one; if it is no longer"
                f" needed, call stop_mirror({shown(other)}) on the destination first"
            )
        own = written.get(self._key)
        found = None if own is None else MirrorProgress.of(own.value)
        self._revision = 0 if own is None else own.mod_revision
        now = environment.utc_now()
        facts = look_at(source, found, self._route.prefix)
        is_source = facts.cluster_id == cluster_id and self._is_the_store_of(source)
        prefix = core_of(source).full_key(self._route.prefix)
        dest_prefix = core_of(self._kv).full_key(self._route.dest_prefix)
        if is_source and overlap(prefix, dest_prefix):
            raise MirrorConflict(
                "the destination is the source itself, and the prefixes"
                f" {shown(prefix)} and {shown(dest_prefix)} overlap"
            )
        if is_source or facts.cluster_id != cluster_id:
            self._check_is_no_loop(source, cluster_id)
        if found is not None and found.keys == UNCOUNTED and found.revision < facts.revision:
            is_lost = self._is_compacted(source, found.revision + 1, facts.revision)
            facts = facts._replace(has_compacted=is_lost)
        there = self._contents(header.revision)
        reason = rejection_reason(found, self._revision, self._route.prefix, facts, there)
        if found is None and start_revision:
            reason = ""
        if found is None and not reason:
            tombstones = written.keys() - running
            if tombstones and start_revision and not is_source:
                tombstones -= _inherited_keys(source, mirrors, start_revision)
            reason = stop_reason(self._route.dest_prefix, sorted(tombstones))
        if reason and not overwrite:
            also = " and omit start_revision" if start_revision else ""
            raise MirrorConflict(
                f"cannot mirror into the destination: {reason}."
                f" Use overwrite=True{also} to make the destination match the source"
            )
        begun = None
        if found is None or reason:
            self._load_records()  # an earlier mirror may have left some
            begun = MirrorProgress(
                facts.cluster_id, self._route.prefix, 0, term=facts.term, leased=len(self.recorded)
            )
            if not start_revision:
                begun = replace(begun, **MirrorProgress.restart(facts.revision, now))
            else:
                self._check_revision_exists(source, start_revision, facts.revision)
                # The keys of a restored snapshot have leases, which the mirror has yet to record
                begun = replace(begun, revision=start_revision - 1, keys=UNCOUNTED, leased=None)
        self._claim(found, begun, chained=chained)

    def _check_revision_exists(self, source: KV, revision: int, latest: int) -> None:
        """Raise Compacted or FutureRevision if the source cannot replay from ``revision``."""
        if revision != latest + 1:
            source.count(self._route.prefix or b"\0", revision=revision)

    def _is_compacted(self, source: KV, revision: int, latest: int) -> bool:
        """Return whether the source has compacted any change at or after ``revision``."""
        try:
            self._check_revision_exists(source, revision, latest)
        except Compacted:
            return True
        return False

    def _claim(
        self, found: MirrorProgress | None, begun: MirrorProgress | None, *, chained: bool
    ) -> None:
        """Take ownership of the progress key, writing ``begun`` if given and ``found`` otherwise.

        The previous owner may still be running and win every race. After a conflict, this mirror
        rewrites the key unchanged, which makes the other mirror's next write fail and back off.
        """
        for tries_left in reversed(range(MAX_CLAIMS)):
            self.progress = begun or found or self.progress
            try:
                self.write((), mirror=self._name, chained=chained or self.progress.chained)
                return
            except MirrorConflict:
                if found is None or not tries_left:
                    raise
                latest = self._interrupt()
                if latest is None or latest.mirror != found.mirror:
                    raise
                found = latest

    def _interrupt(self) -> MirrorProgress | None:
        """Make another mirror's next write fail, and return the progress that it last wrote."""
        try:
            response = self._kv.put(
                self._key, ignore_value=True, prev_kv=True, retry="at_least_once"
            )
        except KeyNotFound:
            return None
        assert response.prev_kv is not None
        self._revision = response.revision
        return MirrorProgress.of(response.prev_kv.value)

    def _contents(self, revision: int) -> Destination:
        """Count the destination's keys at a revision, and find the most recently modified one."""
        latest: KeyValue | None = None
        keys = 0
        pages = self._kv.pages(
            self._route.dest_prefix,
            prefix=True,
            keys_only=True,
            page_size=PAGE_KEYS,  # etcd before 3.7 loads the values too
            revision=revision,
        )
        for found in pages:
            page = self._route.dest_page(found)
            keys += len(page.kvs)
            for kv in page.kvs.values():
                if latest is None or kv.mod_revision > latest.mod_revision:
                    latest = kv
        return Destination(keys, latest)

    def _check_is_no_loop(self, source: KV, destination_id: int) -> None:
        """Reject mirroring a replica back to its origin, which would replicate changes forever."""
        with suppress(PermissionDenied):
            _, mirrors = read_progress_keys(source)
            for kv in mirrors:
                there, back = kv.key.removeprefix(MIRRORS), MirrorProgress.of(kv.value)
                if (
                    back is not None
                    and back.cluster_id == destination_id
                    and overlap(there, self._route.prefix)
                    and overlap(back.prefix, self._route.dest_prefix)
                ):
                    raise MirrorConflict(
                        f"the source is itself a mirror of the destination, into {shown(there)};"
                        f" call stop_mirror({shown(there)}) on the source first"
                    )

    def _is_the_store_of(self, source: KV) -> bool:
        """Return whether a source and a destination with equal cluster IDs are the same cluster.

        Equal IDs are not proof, because all single-member clusters with default flags share one.
        This grants a lease in the destination and looks for it in the source. Unlike a key, a lease
        is outside of every namespace and needs no permission.
        """
        leases = leases_of(core_of(self._kv))
        probe = environment.current().random.getrandbits(62) + 1
        leases.grant(PROBE_TTL_SECONDS, id=probe)
        try:
            return (leases_of(core_of(source)).time_to_live(probe)).granted_ttl > 0
        except LeaseNotFound:
            return False
        finally:
            leases.revoke(probe)

    # Replication

    @property
    def checkpoint_revision(self) -> int:
        """The destination revision at which this mirror last wrote its progress."""
        return self._revision

    def load(self) -> None:
        """Reload the progress, because a write that reported an error may have been applied.

        Raises:
            MirrorConflict: Another mirror has taken over, or this mirror was stopped.
        """
        self._adopt(self._kv.get(self._key))
        self._load_records()

    def _load_records(self) -> None:
        route, prefix = self._route, records_prefix(self._route.dest_prefix)
        recorded: dict[bytes, Write] = {}
        for page in self._kv.pages(prefix, prefix=True):
            for kv in page:
                key = route.prefix + kv.key.removeprefix(prefix)
                if found := LeasedKey.of(kv, route.dest_prefix):
                    lease = found.source_lease_id
                    recorded[key] = Write(key, None, lease, found.ttl_seconds, found.revision)
                else:  # a damaged record is still replaced or deleted with its key
                    recorded[key] = Write(key, None)
        self.recorded = recorded
        self.without_ttl = {key: each for key, each in recorded.items() if _lacks_ttl(each)}

    def _adopt(self, kv: KeyValue | None) -> None:
        found = None if kv is None else MirrorProgress.of(kv.value)
        if kv is None or found is None:
            raise MirrorConflict("replication was stopped: the checkpoint was removed")
        if found.mirror != self._name:
            raise MirrorConflict(f"another mirror has taken over: {found.mirror}")
        self._revision, self.progress = kv.mod_revision, found

    def check_untouched(self) -> None:
        """Raise MirrorConflict if another client has changed the replica since the last write.

        Applications may have failed over to the destination while the mirror was interrupted.
        """
        known = self._revision
        found = self._kv.range(self._key)
        self._adopt(found[0] if found else None)
        if self._revision != known:
            raise _late_write()
        if found.revision == known:
            return
        try:
            there = self._contents(found.revision)
        except Compacted as error:  # callers would take Compacted to refer to the source
            raise WaitTimedOut("the destination was compacted while its keys were read") from error
        if reason := interference(self.progress, known, there):
            raise MirrorConflict(
                f"the destination is in use: {reason}. If that is intended, call stop_mirror() on"
                " the destination. Otherwise use overwrite=True to make it match the source again"
            )

    def page(self, next_key: bytes, limit: int) -> Page:
        """Read the next page of the destination's keys."""
        route = self._route
        first = route.there(next_key) if next_key else route.dest_prefix or b"\0"
        found = read_page(self._kv, first, route.dest_prefix, limit, windows=self._windows)
        return route.dest_page(found)

    def write(self, writes: Sequence[Write], **progress: Any) -> None:
        """Write keys and progress in one revision, or raise RequestTooLarge."""
        added = {each.key for each in writes if each.lease and each.key not in self.recorded}
        removed = {each.key for each in writes if not each.lease and each.key in self.recorded}
        then = replace(self.progress, number=next(self._numbers), **progress)
        if writes and then.leased is not None:
            then = replace(then, leased=len(self.recorded) + len(added) - len(removed))
        value = then.to_bytes()
        flat_ops = self._ops(writes)
        while True:
            # A key and its record cannot be split, whatever the limit
            room = self._max_ops - 1 if len(writes) > 1 else len(flat_ops)
            if len(flat_ops) > max_nested(room):
                raise RequestTooLarge(TOO_MANY_OPS.text, code=TOO_MANY_OPS.code, rpc=KV_TXN.path)
            ops = nested(flat_ops, room)
            txn = (
                Txn()
                .when(mod_revision(self._key) == self._revision)
                .then(*ops, put(self._key, value))
                .otherwise(get(self._key))
            )
            try:
                response = self._kv.commit(txn, retry="at_least_once")
                break
            except Refused as error:
                if error.text != TOO_MANY_OPS.text or self._max_ops <= MIN_OPS:
                    raise
                self._max_ops //= 2
        if response.succeeded:
            self._revision, self.progress = response.revision, then
        else:
            (present,) = response.responses
            assert isinstance(present, RangeResult)
            self._adopt(present[0] if present else None)
            if present[0].value != value:
                raise _late_write()
        for each in writes:
            self._remember(each)

    def _remember(self, write: Write) -> None:
        """Update the counter and the records after a write has been applied."""
        if not write.copied_at:
            self.written += 1
        self.without_ttl.pop(write.key, None)
        if not write.lease:
            self.recorded.pop(write.key, None)
            return
        record = write._replace(value=None, copied_at=write.copied_at or self._revision)
        self.recorded[write.key] = record
        if _lacks_ttl(record):
            self.without_ttl[write.key] = record

    def _ops(self, writes: Sequence[Write]) -> list[Op]:
        """Return the operations on the keys and on their lease records."""
        route = self._route
        scope = b"%x %s" % (self.progress.cluster_id, core_of(self._kv).full_key(self._key))
        with_record = [each for each in writes if each.lease or each.key in self.recorded]
        with_key = [each for each in writes if not each.copied_at]
        return [*map(route.op, with_key), *(route.record_op(each, scope) for each in with_record)]

    def write_page(self, writes: Sequence[Write], **progress: Any) -> None:
        """Apply writes that need not be atomic, in as many revisions as necessary.

        ``progress`` is stored with the last write.
        """
        waiting = in_parts(writes)[::-1]
        while waiting:
            part = waiting.pop()
            try:
                self.write(part, **({} if waiting else progress))
            except RequestTooLarge:
                if len(part) <= 1:
                    raise
                half = len(part) // 2
                waiting += part[half:], part[:half]

    def write_revision(self, writes: Sequence[Write], revision: int, **progress: Any) -> None:
        """Apply one source revision as one destination revision.

        The revision is split only if it exceeds the request limits. ``progress`` is stored with the
        last part.
        """
        part = self.progress.part
        done = part[1] if part is not None and part[0] == revision else 0
        size = len(writes) - done
        while True:
            is_last = done + size >= len(writes)
            then: dict[str, Any] = {"part": (revision, done + size)}
            if is_last:
                then = {**progress, "revision": revision, "part": None}
            try:
                self.write(writes[done : done + size], **then)
            except RequestTooLarge:
                if size <= 1:
                    raise
                size = -(-size // 2)
                continue
            if is_last:
                return
            done += size


def read_progress_keys(kv: KV) -> tuple[Header, list[KeyValue]]:
    """Read the progress keys of all mirrors into a cluster, but not the records among them."""
    records = MIRRORS + LEASED
    before = kv.range(MIRRORS, records)
    after = kv.range(prefix_end(records), prefix_end(MIRRORS), revision=before.revision)
    return before.header, [*before, *after]


def _inherited_keys(source: KV, mirrors: list[KeyValue], start_revision: int) -> set[bytes]:
    """Return which of the destination's progress keys came with a snapshot of the source."""
    try:
        _, originals = read_progress_keys(source)
    except PermissionDenied:
        return set()
    return {kv.key for kv in mirrors if kv.mod_revision < start_revision and kv in originals}


def look_at(source: KV, found: MirrorProgress | None, prefix: bytes) -> Source:
    """Read the source's revision and term, and the mod_revision of the witness key."""
    now = source.range(prefix or b"\0", keys_only=True)
    facts = Source(now.header.cluster_id, now.revision, None, now.header.raft_term)
    if found is None or found.witness is None or found.revision > now.revision:
        return facts
    changed_at = last_change(source, found.witness)
    return facts._replace(witness_revision=changed_at)


def last_change(source: KV, witness: tuple[bytes, int]) -> int | None:
    """Return the witness key's mod_revision in the source, read at its recorded revision.

    The result is 0 if the key did not exist, and None if that revision is compacted. Because
    ``restore --bump-revision`` compacts everything, a compacted witness is also compared with the
    current key: a mod_revision never decreases unless the source was restored.
    """
    key, changed_at = witness
    try:
        kv = source.get(key, revision=changed_at)
    except Compacted:
        kv = source.get(key)
        return kv.mod_revision if kv is not None and kv.mod_revision < changed_at else None
    return 0 if kv is None else kv.mod_revision


def read_page(
    kv: KV, first: bytes, prefix: bytes, limit: int, *, windows: KeyWindows, revision: int = 0
) -> RangeResult:
    """Read the next page of a prefix, halving the limit while the response is too large."""
    while True:
        request = range_request(first, prefix_end(prefix), limit=limit, revision=revision)
        try:
            return RangeResult.of(core_of(kv).run_operation(windows.read, request))
        except ReplyTooLarge:
            if limit <= 1:
                raise
            limit //= 2


def _lacks_ttl(record: Write) -> bool:
    return record.lease != 0 and record.ttl_seconds == UNKNOWN_TTL


def _late_write() -> WaitTimedOut:
    return WaitTimedOut("an earlier write was applied late")


__generated__ = True  # for process/reentrancy.py
