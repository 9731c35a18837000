"""The invariants of Raft, checked after every step of every member.

Rules are named as in the Raft paper where it has a name for them. Each check is cheap: it covers
only what the step may have changed.
"""

from collections.abc import Iterable
from dataclasses import dataclass
from typing import TYPE_CHECKING

from etcd_pinwheel.protos import raftpb
from etcd_pinwheel.server_stub.apply.applied_entry import AppliedEntry
from etcd_pinwheel.server_stub.raft.core import Role
from etcd_pinwheel.server_stub.raft.messages import Message

from .configs import Configs
from .durable import Durable, LogMatching
from .ledger import Ledger
from .violation import Violation, require

if TYPE_CHECKING:
    from .member import Member

_CAMPAIGNING = (Role.PRE_CANDIDATE, Role.CANDIDATE, Role.LEADER)


@dataclass(slots=True)
class Seen:
    """The state of a member after its last step."""

    term: int = 0
    role: Role = Role.FOLLOWER
    commit: int = 0
    applied: int = 0
    led_term: int = 0
    last: int = 0
    """Index of the last entry of a leader."""
    checks: int = 0


class Rules:
    """All rules, and the state that they need."""

    def __init__(self, ledger: Ledger) -> None:
        self.ledger = ledger
        self.configs = Configs()
        self.durable: dict[int, Durable] = {}
        self.leaders: dict[int, int] = {}
        """By term."""
        self.installs = 0
        """Number of installed snapshots."""
        self._log_matching = LogMatching()
        self._seen: dict[int, Seen] = {}
        self._votes: dict[tuple[int, int], int] = {}
        """By voter and term."""
        self._matches: dict[int, int] = {}
        self._matches_of: tuple[int, int] = (0, 0)

    def joined(self, member_id: int) -> None:
        """Record a new member with an empty disk."""
        self.durable[member_id] = Durable(self._log_matching)

    def started(self, member: Member) -> None:
        """Check that a started member has everything that it had promised."""
        raft, log, durable = member.raft, member.raft.log, self.durable[member.id]
        start = log.first_index - 1
        durable.compare(member.recovered, (start, log.term(start) or 0), member.name)
        self._seen[member.id] = Seen(
            term=raft.term, commit=raft.commit_index, applied=member.applier.index
        )
        for entry in log.slice(log.first_index, raft.commit_index + 1):
            self.ledger.commit(entry, raft.term, member.name)
        self.configs.check(member, member.applier.index)
        changes = self._unapplied_changes(member)
        require(
            len(changes) < 2 or raft.commit_index >= changes[-2],
            "a second change implies that the first is committed",
            f"{member.name} starts with changes {changes}, commit {raft.commit_index}",
        )

    # After every step

    def check(self, member: Member) -> None:
        """Check a member after a step."""
        raft = member.raft
        seen, role, term = self._seen[member.id], raft.role, raft.term
        if term != seen.term:
            require(term > seen.term, "term is monotone", f"{member.name}: {seen.term} -> {term}")
            seen.term = term
        if role is not seen.role:
            seen.role = role
            learner = raft.is_learner and role in _CAMPAIGNING
            require(not learner, "learners never campaign", f"{member.name} is {role.value}")
            if role in _CAMPAIGNING:
                self._check_campaign(member)
        if role is Role.LEADER:
            if seen.led_term != term:
                seen.led_term, seen.last = term, 0
                self._elected(member)
            self._check_progress(member)
            if raft.log.last_index != seen.last:
                seen.last = raft.log.last_index
                self._check_changes(member)
        commit = raft.commit_index
        if commit != seen.commit:
            self._committed(member, seen.commit, commit)
            seen.commit = commit
        seen.checks += 1
        if seen.checks % 8 == 0:
            self.check_inside(member)

    def check_inside(self, member: Member) -> None:
        """Check the core's own invariants."""
        try:
            member.raft.check()
        except AssertionError as error:
            raise Violation("the core's own check", f"{member.name}: {error}") from error

    def _check_campaign(self, member: Member) -> None:
        """Check that a candidate has at most one unapplied membership change."""
        raft = member.raft
        changes = self._unapplied_changes(member)
        require(
            len(changes) <= 1 and not any(index <= raft.commit_index for index in changes),
            "no campaign with an unapplied committed change",
            f"{member.name}, commit {raft.commit_index}, has not applied changes {changes}",
        )

    def _elected(self, member: Member) -> None:
        """Check election safety and leader completeness."""
        raft, log = member.raft, member.raft.log
        leader = self.leaders.setdefault(raft.term, member.id)
        require(
            leader == member.id,
            "election safety",
            f"{member.name} leads term {raft.term}, as m{leader} did",
        )
        state = raft.config_state()
        for voters in (state.voters, state.voters_outgoing):
            voted = {v for v in voters if self._votes.get((v, raft.term)) == member.id}
            if member.id in voters and self._has_voted_for_itself(member):
                voted.add(member.id)
            require(
                not voters or 2 * len(voted) > len(voters),
                "elected by a quorum",
                f"{member.name} leads term {raft.term}: of voters {list(voters)} only {voted}"
                " have voted for it",
            )
        for index in range(log.first_index, self.ledger.last_committed + 1):
            known = self.ledger.committed_entries.get(index)
            if known is not None and known.committed_in < raft.term:
                require(
                    log.term(index) == known.term,
                    "leader completeness",
                    f"{member.name} leads term {raft.term} without entry {index} of term"
                    f" {known.term}; it has {log.term(index)}",
                )

    def _has_voted_for_itself(self, member: Member) -> bool:
        durable = self.durable[member.id]
        return (durable.term, durable.vote) == (member.raft.term, member.id)

    def _check_changes(self, member: Member) -> None:
        """Check that a leader has at most one unapplied membership change."""
        changes = self._unapplied_changes(member)
        require(
            len(changes) <= 1,
            "one change at a time",
            f"{member.name} leads term {member.raft.term} with changes {changes} not applied",
        )

    def _unapplied_changes(self, member: Member) -> list[int]:
        raft, log = member.raft, member.raft.log
        if raft.applied_index >= log.last_index or raft.applied_index + 1 < log.first_index:
            return []
        entries = log.slice(raft.applied_index + 1, log.last_index + 1)
        return [entry.Index for entry in entries if entry.Type != raftpb.EntryNormal]

    def _check_progress(self, member: Member) -> None:
        """Check that a leader's view of the others is true and never decreases."""
        raft = member.raft
        if self._matches_of != (member.id, raft.term):
            self._matches_of = (member.id, raft.term)
            self._matches = {}
        for peer, progress in raft.progress.items():
            match, known = progress.match, self._matches.get(peer, 0)
            require(
                match < progress.next,
                "match < next",
                f"{member.name} of m{peer}: {match} and {progress.next}",
            )
            if match == known:
                continue
            require(
                match > known, "match is monotone", f"{member.name} of m{peer}: {known}->{match}"
            )
            self._matches[peer] = match
            if self.durable[peer].term == raft.term:  # a later leader may have replaced it
                require(
                    self.durable[peer].holds(match, self._term_of(member, match)),
                    "match is durable",
                    f"{member.name} believes that m{peer} has saved entry {match}",
                )
        if raft.transferee:
            progress = raft.progress.get(raft.transferee)
            require(
                progress is not None and not progress.is_learner,
                "learners never lead",
                f"{member.name} transfers to m{raft.transferee}",
            )

    def _term_of(self, member: Member, index: int) -> int | None:
        """Return the term of an entry of a member, even if it is compacted."""
        term, known = (
            member.raft.log.term(index),
            self.ledger.committed_entries.get(index),
        )
        return known.term if term is None and known is not None else term

    def _committed(self, member: Member, old: int, new: int) -> None:
        """Check state-machine safety, and that a quorum has the entries that a leader commits."""
        raft, log = member.raft, member.raft.log
        require(new > old, "commit is monotone", f"{member.name}: {old} -> {new}")
        require(new <= log.last_index, "commit <= last", f"{member.name}: {new}")
        for entry in log.slice(max(old + 1, log.first_index), new + 1):
            self.ledger.commit(entry, raft.term, member.name)
        if raft.role is Role.LEADER:
            require(
                log.term(new) == raft.term,
                "commits by counting in its own term only",
                f"{member.name} in term {raft.term} commits entry {new} of term {log.term(new)}",
            )
            self._check_quorum_has(member, new, log.term(new))

    def _check_quorum_has(self, member: Member, index: int, term: int | None) -> None:
        state = member.raft.config_state()
        for voters in (state.voters, state.voters_outgoing):
            have = [v for v in voters if v in self.durable and self.durable[v].holds(index, term)]
            require(
                not voters or 2 * len(have) > len(voters),
                "committed entries are on a quorum",
                f"{member.name} commits entry {index} of term {term}: of voters {list(voters)}"
                f" only {have} have saved it",
            )

    # Before every message

    def sends(self, member: Member, message: Message) -> None:
        """Check that a message promises only durable state."""
        kind, durable = message.type, self.durable[member.id]
        if kind == raftpb.MsgAppResp:
            if not message.reject:
                self._acknowledges(member, message)
        elif kind == raftpb.MsgVoteResp:
            if not message.reject:
                self._votes_for(member, message, message.to)
        elif kind == raftpb.MsgVote:
            self._votes_for(member, message, member.id)
        elif kind in (raftpb.MsgApp, raftpb.MsgHeartbeat, raftpb.MsgSnap):
            require(
                durable.term >= message.term,
                "a leader's term is saved",
                f"{member.name} leads term {message.term}, saved is {durable.term}",
            )

    def _acknowledges(self, member: Member, message: Message) -> None:
        raft, durable = member.raft, self.durable[member.id]
        index = message.index
        term = durable.terms.get(index)
        if message.term == raft.term:
            term = self._term_of(member, index)
        saved = index == 0 or durable.holds(index, term) or index <= durable.start[0]
        require(
            saved and durable.term >= message.term,
            "entries are saved before they are acknowledged",
            f"{member.name} acknowledges entry {index} in term {message.term};"
            f" saved: entry {durable.last}, term {durable.term}",
        )

    def _votes_for(self, member: Member, message: Message, candidate: int) -> None:
        durable, term = self.durable[member.id], message.term
        known = self._votes.setdefault((member.id, term), candidate)
        require(
            known == candidate,
            "one vote per term",
            f"{member.name} votes for m{candidate} in term {term}, after m{known}",
        )
        require(
            durable.term > term or (durable.term, durable.vote) == (term, candidate),
            "votes are saved before they are sent",
            f"{member.name} votes for m{candidate} in term {term};"
            f" saved: m{durable.vote} in {durable.term}",
        )

    # Changes of a member's disk and state

    def saves(
        self, member: Member, state: raftpb.HardState | None, entries: Iterable[raftpb.Entry]
    ) -> None:
        """Check a save that begins. A power cut may keep any part of it."""
        durable = self.durable[member.id]
        durable.may_save(entries)
        if state is not None:
            require(
                state.commit <= durable.last,
                "entries are saved before their commit index",
                f"{member.name} saves commit {state.commit}; saved: entry {durable.last}",
            )

    def saved(
        self, member: Member, state: raftpb.HardState | None, entries: Iterable[raftpb.Entry]
    ) -> None:
        """Record a successful save."""
        self.durable[member.id].save(state, entries, member.name)

    def installed(
        self, member: Member, state: raftpb.HardState | None, index: int, term: int
    ) -> None:
        """Record that a snapshot has replaced the log; its state is installed next."""
        durable = self.durable[member.id]
        self.installs += 1
        self._check_snapshot(member, index, term)
        durable.install(index, term)
        durable.save(state, (), member.name)

    def marked(self, member: Member, index: int, term: int) -> None:
        """Check a snapshot that this member has recorded."""
        self._check_snapshot(member, index, term)

    def _check_snapshot(self, member: Member, index: int, term: int) -> None:
        known = self.ledger.committed_entries.get(index)
        require(
            known is not None and known.term == term,
            "snapshots contain only committed entries",
            f"{member.name} has one of entry {index}, term {term}; {known}",
        )

    def applied(self, member: Member, applied: AppliedEntry) -> None:
        """Check an applied entry."""
        entry, seen = applied.entry, self._seen[member.id]
        index = entry.Index
        require(index > seen.applied, "applied once", f"{member.name} applies {index} again")
        seen.applied = index
        durable = self.durable[member.id]
        require(
            durable.holds(index, entry.Term),
            "entries are saved before they are applied",
            f"{member.name} applies entry {index} of term {entry.Term}; saved: {durable.last}",
        )
        known = self.ledger.committed_entries.get(index)
        require(
            known is not None and known.term == entry.Term,
            "only committed entries are applied",
            f"{index}",
        )
        revision = member.applier._store.revision  # the replay at startup precedes member.server
        self.ledger.applied(applied, revision, member.name, member.world.clock.now)
        if applied.change is not None:
            self.configs.applied(member, index)

    def identified(self, member: Member, user: str, token: str) -> None:
        """Check a token that a member accepts."""
        login, index = int(token.rpartition(".")[2]), member.applier.index
        require(
            not self.ledger.model.access.was_logged_out(user, login, index),
            "no token outlives its user",
            f"{member.name} accepts the token of {user} from entry {login} at entry {index}",
        )

    def reads(self, member: Member, user: str, key: bytes) -> None:
        """Check a read that a member allows."""
        access = self.ledger.model.access.at(member.applier.index)
        require(
            not access.is_on or access.may(user, (key, b"")),
            "reads need a right",
            f"{member.name} lets {user or 'anybody'} read {key!r}",
        )

    def revokes(self, member: Member, lease_id: int) -> None:
        """Check a lease that a leader revokes because it has expired."""
        world = member.world
        granted, ttl = self.ledger.granted_at.get(lease_id, (0.0, 0))
        require(
            (world.clock.now - granted) * world.fastest_clock >= ttl,
            "no lease ends early",
            f"{member.name} revokes {lease_id:x} {world.clock.now - granted:.2f} s after its grant",
        )
