"""Planted bugs in replication, the Raft log and the WAL."""

from typing import Any

from etcd_pinwheel.protos import raftpb
from etcd_pinwheel.server_stub.apply.applier import Applier
from etcd_pinwheel.server_stub.raft import core, membership, replication
from etcd_pinwheel.server_stub.raft.log import Log
from etcd_pinwheel.server_stub.raft.messages import Message
from etcd_pinwheel.server_stub.raft.node import Node
from etcd_pinwheel.server_stub.raft.progress import Progress, ProgressState
from etcd_pinwheel.server_stub.storage import wal_reader
from etcd_pinwheel.server_stub.storage.wal import Wal

from .patching import Patch


def older_terms_committed_by_counting(patch: Patch) -> None:
    """A leader commits an older term's entry because a quorum has it (PySyncObj#169)."""

    def maybe_commit(node: Node, news: Progress | None = None) -> bool:
        log, members = node.log, node.progress
        index = node.configuration.voters.committed_index(lambda each: members[each].match)
        if index <= log.committed or log.term(index) is None:
            return False
        log.commit_to(index)
        node.wants_appends = True
        return True

    patch(replication, "maybe_commit", maybe_commit)


def commit_index_regresses(patch: Patch) -> None:
    """A late message lowers the commit index (PySyncObj#166)."""

    def commit_to(log: Log, index: int) -> None:
        log.committed = min(index, log.last_index)

    patch(Log, "commit_to", commit_to)


def match_index_regresses(patch: Patch) -> None:
    """A late acknowledgment lowers the match index (PySyncObj#167, raftos#25)."""

    def acknowledged(progress: Progress, index: int) -> bool:
        news = index > progress.match
        progress.match = index
        progress.next = max(progress.next, index + 1)
        progress.paused = False
        return news

    patch(Progress, "acknowledged", acknowledged)


def truncates_without_conflict(patch: Patch) -> None:
    """A follower truncates its log after every append, even a late one (raftos#26)."""
    append = Log.append

    def append_and_cut(log: Log, previous: tuple[int, int], entries: Any) -> bool:
        index = previous[0] + len(entries)
        taken = append(log, previous, entries)
        if taken and log.committed <= index < log.last_index:
            log._truncate(index + 1)
        return taken

    patch(Log, "append", append_and_cut)


def acknowledges_before_saving(patch: Patch) -> None:
    """A follower acknowledges entries before it persists them."""
    hold = Node.send_after_save

    def send(node: Node, message: Message) -> None:
        (Node.send if message.type == raftpb.MsgAppResp else hold)(node, message)

    patch(Node, "send_after_save", send)


def leader_counts_unsaved_entries(patch: Patch) -> None:
    """A leader, even a sole voter, counts its own unsynced entries (etcd#14370)."""
    flush = replication.flush

    def flush_and_count(node: Node) -> None:
        own = node.progress.get(node.id)
        if own is not None and own.acknowledged(node.log.last_index):
            replication.maybe_commit(node, own)
        flush(node)

    patch(replication, "flush", flush_and_count)


def learners_count_for_commits(patch: Patch) -> None:
    """Learners count toward the commit quorum."""

    def maybe_commit(node: Node, news: Progress | None = None) -> bool:
        log = node.log
        matches = sorted(progress.match for progress in node.progress.values())
        index = matches[(len(matches) - 1) // 2] if matches else 0
        if index <= log.committed or log.term(index) != node.term:
            return False
        log.commit_to(index)
        node.wants_appends = True
        return True

    patch(replication, "maybe_commit", maybe_commit)


def heartbeats_carry_the_whole_commit_index(patch: Patch) -> None:
    """A heartbeat carries a commit index beyond the follower's match index."""

    def send_heartbeats(node: Node) -> None:
        context = replication.reads.next_context(node)
        for member in node.progress:
            if member != node.id:
                beat = Message(raftpb.MsgHeartbeat, member, node.id, node.term, context=context)
                beat.commit = node.log.committed
                node.send(beat)

    def on_heartbeat(node: Node, message: Message) -> None:
        node.log.commit_to(min(message.commit, node.log.last_index))
        answer = Message(raftpb.MsgHeartbeatResp, message.sender, node.id, node.term)
        answer.context = message.context
        node.send(answer)

    patch(replication, "send_heartbeats", send_heartbeats)
    patch(replication, "on_heartbeat", on_heartbeat)


def next_not_behind_match(patch: Patch) -> None:
    """An acknowledgment moves the match index past the next index (raft PR#149)."""

    def acknowledged(progress: Progress, index: int) -> bool:
        if index <= progress.match:
            return False
        progress.match = index
        progress.paused = False
        return True

    patch(Progress, "acknowledged", acknowledged)


def full_window_never_probed(patch: Patch) -> None:
    """Replication never resumes after a whole in-flight window is lost (PR#14633)."""

    def on_heartbeat_response(node: Node, message: Message) -> None:
        progress = node.progress[message.sender]
        progress.recent_active = True
        full = progress.state is ProgressState.REPLICATE and progress.inflights.full
        if not full:
            progress.paused = False
            if progress.match < node.log.last_index or progress.state is ProgressState.PROBE:
                replication.send_append(node, message.sender, progress, even_if_empty=True)
        if message.context:
            replication.reads.confirm(node, progress, message.context)

    patch(replication, "on_heartbeat_response", on_heartbeat_response)


def older_snapshot_leaves_member_waiting(patch: Patch) -> None:
    """Only an acknowledgment of the exact snapshot sent resumes replication (etcd#10308)."""
    acknowledge = replication._on_acknowledgement

    def wait(node: Node, progress: Progress, member: int, index: int) -> None:
        if progress.state is ProgressState.SNAPSHOT and index < progress.pending_snapshot:
            return
        acknowledge(node, progress, member, index)

    patch(replication, "_on_acknowledgement", wait)
    patch(replication, "on_snapshot_status", lambda progress, ok: None)


def commit_index_saved_before_its_entries(patch: Patch) -> None:
    """The commit index is persisted in the same write as the entries that it covers."""
    ready = core.Raft.ready

    def eager(raft: core.Raft) -> core.Ready | None:
        saved, raft.log.saved = raft.log.saved, raft.log.last_index
        state_only = raft._saving is None and raft.log.snapshot is None
        raft.log.saved = saved
        batch = ready(raft)
        if batch is not None and state_only and batch.hard_state is not None:
            batch.hard_state.commit = raft.log.committed
        return batch

    patch(core.Raft, "ready", eager)


def torn_tail_refused(patch: Patch) -> None:
    """A torn write at the end of the WAL is treated as corruption (etcd#5230)."""

    def judge(path: Any, file: Any, size: int, bad: Any, replay: Any, *, last: bool) -> None:
        raise wal_reader.WalCorrupt(path, bad.offset, bad.reason)

    patch(wal_reader, "_check_tail", judge)


def opened_log_not_synced(patch: Patch) -> None:
    """A restarted member relies on unsynced WAL data, which a power failure then loses."""
    patch(Wal, "open", _without_sync(Wal.open))


def _without_sync(opening: Any) -> Any:
    def open_log(cls: type[Wal], *arguments: Any, **options: Any) -> Any:
        wal, contents = opening.__func__(cls, *arguments, **options | {"fsync": False})
        wal._fsync = True
        return wal, contents

    return classmethod(open_log)


def index_not_in_the_batch_of_its_data(patch: Patch) -> None:
    """The consistent index reaches the disk after the entry's effects (etcd#13766)."""
    is_new = Applier._advance_to

    def late(applier: Applier, index: int, term: int) -> bool:
        if index <= applier.index:
            return False
        known, applier.index = applier.index, 0
        is_new(applier, known, applier.term)
        applier.index, applier.term = index, term
        return True

    patch(Applier, "_advance_to", late)


def snapshot_without_configuration(patch: Patch) -> None:
    """A member keeps its old configuration after it installs a snapshot."""
    restore = membership._restore

    def keep(node: Node, snapshot: raftpb.Snapshot) -> bool:
        configuration = node.configuration
        restored = restore(node, snapshot)
        if restored:
            node.configuration, node.members = configuration, configuration.members()
        return restored

    patch(membership, "_restore", keep)
