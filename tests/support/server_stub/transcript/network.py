"""Members and the messages between them, with the invariants of the whole cluster."""

from collections.abc import Callable, Iterable
from functools import partial

from etcd_pinwheel.protos import raftpb
from etcd_pinwheel.server_stub.raft.confchange import Configuration
from etcd_pinwheel.server_stub.raft.core import Role
from etcd_pinwheel.server_stub.raft.messages import Message

from .member import Member

Selects = Callable[[Message], bool]


class Network:
    """Some members; a message stays in `mail` until it is delivered or dropped."""

    def __init__(self) -> None:
        self.members: dict[int, Member] = {}
        self.in_flight: list[Message] = []
        self.cut: set[tuple[int, int]] = set()
        """(sender, receiver) of links that lose every message."""
        self.leaders: dict[int, int] = {}
        """The leader of each term."""
        self.applied: dict[int, tuple[int, int, bytes]] = {}
        """Term, type and data of every entry that any member has applied."""
        self.written: dict[tuple[int, int], tuple[int, int, bytes]] = {}
        """For each entry ever saved, by index and term: the previous term, its type and data."""
        self.last_seen: dict[int, tuple[int, int, int]] = {}
        """Term, commit index and applied index of each member at the last check."""

    def add(self, member: Member) -> None:
        self.members[member.config.id] = member
        member.on_apply = partial(self.check_applied, member)
        for entry in member.disk.entries:
            self.check_written(entry, member.disk.term(entry.Index - 1))
        self.collect()

    def restart(self, member: Member, applied: int | None = None) -> None:
        del self.last_seen[member.config.id]
        member.restart(applied)
        self.collect(member)

    # Actions

    def collect(self, *members: Member) -> None:
        """Collect the messages of these members (none: all) and check the invariants."""
        for member in members or tuple(self.members.values()):
            for message in member.sent():
                self.check_acknowledged(member, message)
                if (message.sender, message.to) not in self.cut:
                    self.in_flight.append(message)
            self.check_member(member)

    def begin_save(self, member: Member) -> bool:
        if not member.begin_save():
            return False
        assert member.saving is not None
        for entry in member.saving.entries:
            self.check_written(entry, member.raft.log.term(entry.Index - 1))
        self.collect(member)
        return True

    def end_save(self, member: Member) -> None:
        member.end_save()
        self.collect(member)

    def save(self, member: Member) -> bool:
        """Save once; return whether there was anything to save."""
        if member.saving is None and not self.begin_save(member):
            return False
        self.end_save(member)
        return True

    def apply(self, member: Member, limit: int = 1000) -> int:
        """Apply committed entries; return their number."""
        count = member.apply(limit)
        self.collect(member)
        return count

    def deliver(self, selects: Selects, *, keep: bool = False, newest_first: bool = False) -> int:
        """Deliver the selected messages among those waiting now; return their number."""
        selected = self.take(selects)
        if keep:
            self.in_flight += selected
        for message in reversed(selected) if newest_first else selected:
            if receiver := self.members.get(message.to):
                receiver.raft.step(message)
                self.collect(receiver)
        return len(selected)

    def take(self, selects: Selects) -> list[Message]:
        """Remove the selected messages and return them."""
        selected = [message for message in self.in_flight if selects(message)]
        self.in_flight = [message for message in self.in_flight if not selects(message)]
        return selected

    def settle(self, ids: Iterable[int]) -> None:
        """Save, apply and deliver among these members until nothing is left to do."""
        addressed = set(ids)
        self.collect()
        for _ in range(10_000):
            group = [self.members[member_id] for member_id in sorted(addressed)]
            moved = sum(self.save(member) + self.apply(member) for member in group)
            moved += self.deliver(lambda message: message.to in addressed)
            if not moved:
                return
        raise AssertionError("does not settle")

    # Invariants

    def check_member(self, member: Member) -> None:
        raft = member.raft
        if raft.role is Role.LEADER:
            leader = self.leaders.setdefault(raft.term, raft.id)
            assert leader == raft.id, f"{leader} and {raft.id} both lead in term {raft.term}"
            for peer, progress in raft.progress.items():
                assert 0 <= progress.match < progress.next, f"of {peer}: {progress}"
        seen = (raft.term, raft.commit_index, raft.applied_index)
        before = self.last_seen.get(raft.id, seen)
        assert all(now >= then for now, then in zip(seen, before, strict=True)), (
            f"{raft.id} fell from {before} to {seen} (term, commit, applied)"
        )
        if seen != before and raft.role is Role.LEADER and raft.term > before[0]:
            self.check_complete(member)
        self.last_seen[raft.id] = seen
        raft.check()

    def check_acknowledged(self, member: Member, message: Message) -> None:
        """Check that an acknowledged entry is on disk as the leader has it."""
        leader = self.members.get(self.leaders.get(message.term, 0))
        if message.type != raftpb.MsgAppResp or message.reject or leader is None:
            return
        if leader.raft.term == message.term and leader.raft.role is Role.LEADER:
            term = leader.raft.log.term(message.index)
            assert term in (None, member.disk.term(message.index)), (
                f"{member.config.id} acknowledges {message.index}, which it has otherwise on disk"
            )

    def check_complete(self, member: Member) -> None:
        """Check that a new leader has every applied entry (paper 5.4)."""
        log = member.raft.log
        for index, (term, _, _) in self.applied.items():
            if index >= log.first_index and term < member.raft.term:
                assert log.term(index) == term, (
                    f"{member.config.id} leads without the entry applied at {index}"
                )

    def check_applied(self, member: Member, entry: raftpb.Entry) -> None:
        """Check that all members apply the same entry at an index (paper 5.4.3)."""
        content = (entry.Term, entry.Type, entry.Data)
        applied = self.applied.setdefault(entry.Index, content)
        assert applied == content, (
            f"{member.config.id} applies {content} at {entry.Index}, others {applied}"
        )
        assert entry.Index <= member.disk.last_index, "applied before it was saved"

    def check_written(self, entry: raftpb.Entry, term_before: int) -> None:
        """Check log matching: equal index and term mean equal entries up to there (paper 5.3)."""
        content = (term_before, entry.Type, entry.Data)
        written = self.written.setdefault((entry.Index, entry.Term), content)
        assert written == content, f"two entries {entry.Index} of term {entry.Term}"


def configuration_of(member: Member) -> Configuration:
    return Configuration.from_conf_state(member.raft.config_state())
