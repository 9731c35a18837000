"""An independent record of the state that each member's disk must keep through any crash."""

from collections.abc import Iterable

from etcd_pinwheel.protos import raftpb
from etcd_pinwheel.server_stub.storage.wal import WalContents

from .ledger import digest_of
from .violation import require


class LogMatching:
    """Log matching over all logs of a run.

    If two logs have an entry with the same index and term, it must be the same entry after the same
    previous term. By induction, all earlier entries are equal, too.
    """

    def __init__(self) -> None:
        self._links: dict[tuple[int, int], tuple[int, int]] = {}

    def add(self, entry: raftpb.Entry, previous_term: int, who: str) -> None:
        """Record an entry that follows one of `previous_term` in some log."""
        link = (previous_term, digest_of(entry))
        known = self._links.setdefault((entry.Index, entry.Term), link)
        require(
            known == link,
            "log matching",
            f"{who} has entry {entry.Index} of term {entry.Term} after term {previous_term}"
            f" with data {link[1]:08x}; elsewhere after {known[0]} with {known[1]:08x}",
        )


class Durable:
    """The synced log and state of one member."""

    def __init__(self, chain: LogMatching) -> None:
        self.term = 0
        self.vote = 0
        self.start = (0, 0)
        """Index and term of the last entry that a snapshot covers."""
        self.last = 0
        self.terms: dict[int, int] = {}
        self._may_exist: set[tuple[int, int]] = set()
        """Index and term of entries that may or may not exist because of a crash."""
        self._log_matching = chain

    def term_at(self, index: int) -> int | None:
        """Return the term of an entry; None if it is missing or compacted."""
        return self.start[1] if index == self.start[0] else self.terms.get(index)

    def holds(self, index: int, term: int | None) -> bool:
        """Return whether all entries up to this one are durable here."""
        return index <= self.start[0] or (term is not None and self.terms.get(index) == term)

    def save(
        self, state: raftpb.HardState | None, entries: Iterable[raftpb.Entry], who: str
    ) -> None:
        """Record a successful save."""
        if state is not None:
            self.term, self.vote = state.term, state.vote
        for entry in entries:
            self._append(entry, who)

    def may_save(self, entries: Iterable[raftpb.Entry]) -> None:
        """Record entries that an interrupted save may leave."""
        self._may_exist.update((entry.Index, entry.Term) for entry in entries)

    def _append(self, entry: raftpb.Entry, who: str) -> None:
        index = entry.Index
        previous = self.term_at(index - 1)
        require(previous is not None or index <= self.start[0], "no gaps", f"{who} at {index}")
        for above in range(index + 1, self.last + 1):
            del self.terms[above]
        self.terms[index] = entry.Term
        self.last = index
        if previous is not None:
            self._log_matching.add(entry, previous, who)

    def install(self, index: int, term: int) -> None:
        """Record that a snapshot has replaced the whole log."""
        self.start, self.last = (index, term), index
        self._may_exist.clear()
        self.terms.clear()

    def compare(self, contents: WalContents, start: tuple[int, int], who: str) -> None:
        """Compare the log read by a restart with the synced one; then record it as synced.

        It may have more than was synced, but not less. An entry may be missing only if a later one
        has overwritten it.
        """
        state = contents.hard_state
        require(
            state.term > self.term or (state.term == self.term and self.vote in (0, state.vote)),
            "term and vote survive",
            f"{who} reads term {state.term} vote {state.vote},"
            f" synced were {self.term} and {self.vote}",
        )
        read = {entry.Index: entry.Term for entry in contents.entries}
        for index in range(max(start[0], self.start[0]) + 1, self.last + 1):
            if read.get(index) != self.terms[index]:
                newer = any(term > self.terms[index] for at, term in read.items() if at <= index)
                require(newer, "synced entries survive", f"{who} has lost entry {index}")
                break
        for index, term in read.items():
            require(
                self.terms.get(index) == term or (index, term) in self._may_exist,
                "replaced entries do not return",
                f"{who} reads entry {index} of term {term}; synced was {self.terms.get(index)}",
            )
        self.term, self.vote = state.term, state.vote
        self.install(*start)
        for entry in contents.entries:
            self._append(entry, who)
