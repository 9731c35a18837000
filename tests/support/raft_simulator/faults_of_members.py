"""Planted bugs in membership changes, leases, watches and authorization."""

from typing import Any

from etcd_pinwheel.protos import raftpb
from etcd_pinwheel.server_stub.apply.applied_entry import AppliedEntry
from etcd_pinwheel.server_stub.auth.authorizer import Authorizer
from etcd_pinwheel.server_stub.auth.tokens import SimpleTokens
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
    """A membership change takes effect one entry late (etcd#7280, #11284)."""
    apply_change = replica.Replica._apply_change
    late: dict[int, raftpb.ConfChange] = {}

    def apply(each: replica.Replica, entry: raftpb.Entry) -> AppliedEntry:
        if entry.Term == 1:  # the initial members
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
    """A leader appends a membership change while another is pending (Ongaro, raft-dev 2015)."""
    patch(membership, "rejection_reason", lambda node, change: None)


def new_leader_changes_at_once(patch: Patch) -> None:
    """A new leader ignores the pending membership changes in its log."""
    become = election._become_leader

    def forget(node: Node) -> None:
        become(node)
        node.pending_conf_index = 0

    patch(election, "_become_leader", forget)


def campaigns_with_unapplied_change(patch: Patch) -> None:
    """A member campaigns with a configuration that it knows is outdated (etcd#7625)."""
    patch(election, "has_unapplied_change", lambda node: False)


def commit_index_of_changes_forgotten(patch: Patch) -> None:
    """A restart forgets that all but the log's last membership change were applied."""
    patch(membership, "implied_commit", lambda log: 0)


def empty_disk_with_an_old_id(patch: Patch) -> None:
    """A member that has lost its disk restarts as if it were new (RethinkDB)."""
    patch(booting, "reject_second_bootstrap", lambda *_: None)
    patch(booting, "take_identity", lambda *_: None)


def lease_not_renewed_by_new_leader(patch: Patch) -> None:
    """A new leader does not reset leases to their full TTL."""

    def refresh(lessor: Lessor, lease: Lease, now: float, extend_seconds: float = 0.0) -> None:
        lease.expiry = now + extend_seconds + 0.5
        lessor._schedule_checkpoint(lease, now)

    patch(Lessor, "_refresh", refresh)


def watch_misses_events_of_a_snapshot(patch: Patch) -> None:
    """Watchers miss the events in a received snapshot (etcd#15271)."""

    def restore(store: WatchableStore, backend: Any, restored: Any = None) -> None:
        Store.restore(store, backend, restored)
        for watcher in store.watchers.synced:
            watcher.min_revision = store.revision + 1

    patch(WatchableStore, "restore", restore)


def progress_sent_before_events(patch: Patch) -> None:
    """A progress notification overtakes the events that it covers (etcd#15220)."""

    def request_progress(stream: WatchStream, watch_id: int = ALL_WATCHERS) -> bool:
        return stream.push(WatchBatch(watch_id, stream._all.revision, [], progress=True))

    patch(WatchStream, "request_progress", request_progress)


def permission_checked_before_and_not_at_apply(patch: Patch) -> None:
    """A write is authorized when it is proposed, but not when it is applied."""
    check, write = Authorizer.check_entry, Service.write

    async def checked_first(service: Service, operation: Operation) -> None:
        request, rights = operation.request, service.member.applier.authorizer
        user = await service.identify(operation)
        name = next(field.name for field, _ in request.ListFields() if field.name != "header")
        run_to_end(check(rights, name, user.signed(request), getattr(request, name)))
        await write(service, operation)

    patch(Service, "write", checked_first)
    patch(Authorizer, "check_entry", lambda *_: iter(()))


def token_outlives_its_user(patch: Patch) -> None:
    """A deleted user's tokens are valid for the next user with that name."""
    patch(SimpleTokens, "invalidate_user", lambda tokens, user: None)
