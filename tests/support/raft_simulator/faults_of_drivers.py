"""Planted bugs in the order of the server's writes, fsyncs and messages.

Each one edits a few lines in the source of a real method.
"""

from etcd_pinwheel.server_stub.member import boot
from etcd_pinwheel.server_stub.replication.consensus import Consensus
from etcd_pinwheel.server_stub.replication.periodic_snapshots import PeriodicSnapshots
from etcd_pinwheel.server_stub.replication.state_transfer import StateTransfer

from .patching import Patch, edited


def driver_sends_before_the_fsync(patch: Patch) -> None:
    """The driver sends the messages that wait for a save when it starts that save."""
    begin = "self._idle.clear()"
    send = "self._peers.send(self.raft._messages_of_save)"
    patch(Consensus, "_save_next", edited(Consensus._save_next, {begin: f"{send}; {begin}"}))


def driver_does_not_wait_for_the_fsync(patch: Patch) -> None:
    """The driver reports a save to Raft as soon as the log thread has accepted it."""
    wait = "saving.add_done_callback(partial(self._report_save, ready))"
    report = "self._loop.call_soon(self._saved, ready, None)"
    patch(Consensus, "_save_next", edited(Consensus._save_next, {wait: report}))


def driver_applies_before_the_fsync(patch: Patch) -> None:
    """The driver applies committed entries that are not durable on this member (etcd#14370)."""
    apply = "self._apply()"
    early = (
        "log = self.raft.log; saved, log.saved = log.saved, log.last_index;"
        " self._apply(); log.saved = saved"
    )
    patch(Consensus, "_turn", edited(Consensus._turn, {apply: early}))


def driver_ignores_a_failed_fsync(patch: Patch) -> None:
    """The driver treats a failed save as durable."""
    patch(Consensus, "_saved", edited(Consensus._saved, {"self.fail(failure)": "pass"}))


def log_purged_before_the_backend_commit(patch: Patch) -> None:
    """A snapshot is recorded, and the log purged, before the backend is durable up to it."""
    commit = "await self._backend.commit_async()"
    patch(PeriodicSnapshots, "run", edited(PeriodicSnapshots.run, {commit: "pass"}))


def backend_replaced_before_the_log(patch: Patch) -> None:
    """A received snapshot replaces the backend before the WAL has recorded it."""
    record = "await loop.run_in_executor(self._log_thread, self._begin_log, ready)"
    replace = "self._backend.replace_by(received)"
    swapped = edited(StateTransfer.install, {record: replace, replace: record})
    patch(StateTransfer, "install", swapped)


def interrupted_installation_not_finished(patch: Patch) -> None:
    """A restart keeps the old backend, although the WAL continues after a received snapshot."""
    finish = "finish_installation(data_dir.snap_path, found[0].committed_snapshots())"
    patch(boot, "boot", edited(boot.boot, {finish: "pass"}))
