"""The history that all members must share, as recorded by the run."""

from dataclasses import dataclass
from zlib import crc32

from etcd_pinwheel.protos import raftpb
from etcd_pinwheel.server_stub.apply.applied_entry import AppliedEntry

from .model import Expected, Model
from .violation import Violation, require


@dataclass(frozen=True, slots=True)
class CommittedEntry:
    """A committed entry."""

    term: int
    digest: int
    committed_in: int
    """The term of the leader that committed it."""


class Ledger:
    """Committed entries, the results of applying them, and the replies to clients."""

    def __init__(self) -> None:
        self.model = Model()
        self.committed_entries: dict[int, CommittedEntry] = {}
        self.last_committed = 0
        self.last_applied = 0
        self.outcomes: dict[int, int] = {}
        """By index: a checksum of the result of applying the entry."""
        self.expected: dict[int, Expected] = {}
        self.index_of: dict[int, int] = {}
        """The log index of each request, by its id."""
        self.refused_ids: set[int] = set()
        """Ids of requests that were refused before they were proposed."""
        self.acknowledged_index = 0
        self.acknowledged_revision = 1
        """The newest revision that any client has received."""
        self.hashes: dict[tuple[int, int], int] = {}
        """By compacted revision and revision: HashKV."""
        self.granted_at: dict[int, tuple[float, int]] = {}
        """By lease: the time of its first grant at any member, and its TTL."""

    def commit(self, entry: raftpb.Entry, term: int, who: str) -> None:
        """Record an entry that a member of this term considers committed."""
        digest = digest_of(entry)
        known = self.committed_entries.get(entry.Index)
        if known is None:
            self.committed_entries[entry.Index] = CommittedEntry(entry.Term, digest, term)
            self.last_committed = max(self.last_committed, entry.Index)
        elif (known.term, known.digest) != (entry.Term, digest):
            raise Violation(
                "state-machine safety",
                f"{who} commits entry {entry.Index} of term {entry.Term} ({digest:08x});"
                f" committed before: term {known.term} ({known.digest:08x})",
            )

    def applied(self, applied: AppliedEntry, revision: int, who: str, now: float) -> None:
        """Check an entry that a member has applied; its store is at ``revision`` now."""
        index = applied.entry.Index
        outcome = _digest_of_outcome(applied, revision)
        known = self.outcomes.get(index)
        if known is not None:
            require(
                known == outcome,
                "same outcome everywhere",
                f"{who} applies entry {index} with another result: revision {revision},"
                f" {applied.response} {applied.refused}",
            )
            return
        require(
            index == self.last_applied + 1,
            "applied in order",
            f"{who} applies entry {index}, but {self.last_applied + 1} was not applied anywhere",
        )
        self.outcomes[index] = outcome
        self.last_applied = index
        if applied.request is not None:
            self._account(applied, revision, who, now)

    def _account(self, applied: AppliedEntry, revision: int, who: str, now: float) -> None:
        """Compare the first result of a request with the model."""
        request, index = applied.request, applied.entry.Index
        assert request is not None
        number = request.header.ID
        require(
            number not in self.refused_ids,
            "refused requests are never applied",
            f"request {number:x} is applied",
        )
        if number:
            require(number not in self.index_of, "exactly once", f"{number:x} is applied again")
            self.index_of[number] = index
        expected = self.model.apply(request, index)
        self.expected[index] = expected
        if request.HasField("lease_grant") and not expected.refused:
            self.granted_at[request.lease_grant.ID] = (now, request.lease_grant.TTL)
        refused = applied.refused is not None
        require(
            revision == expected.revision and refused == expected.refused,
            "applied as in the model",
            f"{who} at entry {index}: revision {revision}, refused {refused}; {expected}",
        )
        if request.HasField("txn") and not refused:
            require(
                applied.response.succeeded == expected.succeeded,  # type: ignore[union-attr]
                "applied as in the model",
                f"entry {index}: {applied.response}",
            )

    def acknowledge(self, index: int, revision: int) -> None:
        """Record the result of a write or a read that a client has received."""
        self.acknowledged_index = max(self.acknowledged_index, index)
        self.acknowledged_revision = max(self.acknowledged_revision, revision)

    def note_hash(self, compacted: int, revision: int, value: int, who: str) -> None:
        """Check a HashKV that a member has computed."""
        known = self.hashes.setdefault((compacted, revision), value)
        require(
            known == value,
            "same HashKV everywhere",
            f"{who} has {value:08x} at revision {revision}, not {known:08x}",
        )


def digest_of(entry: raftpb.Entry) -> int:
    """Return a checksum that distinguishes entries with the same index and term."""
    return crc32(entry.Data, entry.Type)


def _digest_of_outcome(applied: AppliedEntry, revision: int) -> int:
    reply = (
        b"" if applied.response is None else applied.response.SerializeToString(deterministic=True)
    )
    refused = b"" if applied.refused is None else str(applied.refused).encode()
    return crc32(b"%d %b %b" % (revision, reply, refused))
