"""Bugs in changes of the membership, in leases, in watches and in rights."""

from __future__ import annotations

from typing import Any

from etcd_pinwheel.protos import raftpb
from etcd_pinwheel.protos.errors import Refused
from etcd_pinwheel.server_stub.apply.applied_entry import AppliedEntry
from etcd_pinwheel.server_stub.auth.authorizer import Authorizer
from etcd_pinwheel.server_stub.auth.tokens import SimpleTokens
from etcd_pinwheel.server_stub.auth.user import ANONYMOUS
from etcd_pinwheel.server_stub.lease.lessor import Lease, Lessor
from etcd_pinwheel.server_stub.mvcc.slices import run_to_end
from etcd_pinwheel.server_stub.mvcc.store import Store
from etcd_pinwheel.server_stub.mvcc.watch_stream import ALL_WATCHERS, WatchBatch, WatchStream
from etcd_pinwheel.server_stub.mvcc.watchable import WatchableStore
from etcd_pinwheel.server_stub.raft import election, membership
from etcd_pinwheel.server_stub.raft.node import Node
from etcd_pinwheel.server_stub.replication import replica

from . import booting
from .patching import Patch
from .service import Service
from .workload import Operation


def change_applied_late(patch: Patch) -> None:
    """9: the core learns of a change only when the next entry is applied (etcd#7280, #11284)."""
    apply_change = replica.Replica._apply_change
    late: dict[int, raftpb.ConfChange] = {}

    def apply(each: replica.Replica, entry: raftpb.Entry) -> AppliedEntry:
        if entry.Term == 1:  # the founders
            return apply_change(each, entry)
        raft, waiting = each.raft, late.pop(id(each), None)
        late[id(each)] = raftpb.ConfChange.FromString(entry.Data)
        real = raft.apply_change

        def defer(change: Any) -> raftpb.ConfState:
            return real(waiting) if waiting is not None else raft.config_state()

        raft.apply_change = defer  # type: ignore[method-assign]
        try:
            return apply_change(each, entry)
        finally:
            del raft.apply_change

    patch(replica.Replica, "_apply_change", apply)


def change_before_earlier_one_is_applied(patch: Patch) -> None:
    """10: a leader appends a change while another one is not applied (Ongaro, raft-dev 2015)."""
    patch(membership, "rejection_reason", lambda node, change: None)


def new_leader_changes_at_once(patch: Patch) -> None:
    """10b: a new leader does not wait for the changes that its predecessor left in the log."""
    become = election._become_leader

    def forget(node: Node) -> None:
        become(node)
        node.pending_conf_index = 0

    patch(election, "_become_leader", forget)


def campaigns_with_unapplied_change(patch: Patch) -> None:
    """10c: a member campaigns in a configuration that it knows to be outdated (etcd#7625)."""
    patch(election, "has_unapplied_change", lambda node: False)


def commit_index_of_changes_forgotten(patch: Patch) -> None:
    """10d: a restart forgets that all changes but the last of a log had been applied."""
    patch(membership, "implied_commit", lambda log: 0)


def empty_disk_with_an_old_id(patch: Patch) -> None:
    """17: a member that has lost its disk starts again as if it were new (RethinkDB)."""
    patch(booting, "refuse_founding_twice", lambda *_: None)
    patch(booting, "take_identity", lambda *_: None)


def lease_not_renewed_by_new_leader(patch: Patch) -> None:
    """25: a new leader does not give leases their whole time to live again."""

    def refresh(lessor: Lessor, lease: Lease, now: float, extend_seconds: float = 0.0) -> None:
        lease.expiry = now + extend_seconds + 0.5
        lessor._schedule_checkpoint(lease, now)

    patch(Lessor, "_refresh", refresh)


def watch_misses_events_of_a_snapshot(patch: Patch) -> None:
    """26: watchers miss the events that a received state contains (etcd#15271)."""

    def restore(store: WatchableStore, backend: Any, restored: Any = None) -> None:
        Store.restore(store, backend, restored)
        for watcher in store.watchers.synced:
            watcher.min_revision = store.revision + 1

    patch(WatchableStore, "restore", restore)


def progress_sent_before_events(patch: Patch) -> None:
    """26b: a progress notice overtakes the events that it covers (etcd#15220)."""

    def request_progress(stream: WatchStream, watch_id: int = ALL_WATCHERS) -> bool:
        return stream.push(WatchBatch(watch_id, stream._all.revision, [], progress=True))

    patch(WatchStream, "request_progress", request_progress)


def permission_checked_before_and_not_at_apply(patch: Patch) -> None:
    """27: a write is checked when it is proposed, and not against what the log says by then."""
    check, write = Authorizer.check_entry, Service.write

    def checked_first(service: Service, operation: Operation) -> None:
        request, rights = operation.request, service.member.parts.applier.authorizer
        user = service._identify(operation) or ANONYMOUS
        name = next(field.name for field, _ in request.ListFields() if field.name != "header")
        try:
            run_to_end(check(rights, name, user.signed(request), getattr(request, name)))
        except Refused:
            operation.fails("refused")
        else:
            write(service, operation)

    patch(Service, "write", checked_first)
    patch(Authorizer, "check_entry", lambda *_: ())


def token_outlives_its_user(patch: Patch) -> None:
    """28: the tokens of a deleted user are valid for the next one of that name."""
    patch(SimpleTokens, "invalidate_user", lambda tokens, user: None)
