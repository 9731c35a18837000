# Generated from client/aio/bulk_runner.py by client/regenerate.py: edit that file.
"""The loop that drives a bulk operation."""

from collections.abc import Callable
from typing import Any

from ..operations.bulk import BulkOperation
from ..runtime.waiting import call, check_callback, shielded
from .drivers.batches import SyncBatchSender
from .drivers.core import SyncCore


def run[Result](
    core: SyncCore, bulk: BulkOperation[Result], progress: Callable[[int], object] | None
) -> Result:
    """Run a bulk operation to its end, and return its result."""
    if progress is not None:
        check_callback("progress", progress)
    sender = SyncBatchSender(core, bulk.input)
    core.begin()
    try:
        _drive(core, bulk, sender, progress)
        _stop(bulk, sender)  # inside the try block, so that an interrupt cannot skip it
    except Exception as error:  # for example, the client was closed or a signal handler raised
        _stop(bulk, sender)
        bulk.fail(error)
    except BaseException as interrupt:  # Ctrl-C and cancellation must keep their type
        _stop(bulk, sender)
        if report := bulk.report(interrupt):
            report.__cause__ = bulk.error
            raise interrupt from report
        raise
    return bulk.result()


def _drive(
    core: SyncCore,
    bulk: BulkOperation[Any],
    sender: SyncBatchSender,
    progress: Callable[[int], object] | None,
) -> None:
    """Alternate between the application's code, which is not shielded, and the batches."""
    reported = 0
    while not bulk.is_finished:
        try:
            if bulk.needs_input:
                sender.fill()
        except Exception as error:
            bulk.fail(error)
        _exchange(core, bulk, sender)
        try:
            if progress is not None and bulk.error is None and bulk.done > reported:
                reported = bulk.done
                call(progress, reported)
        except Exception as error:
            bulk.fail(error)


@shielded
def _exchange(core: SyncCore, bulk: BulkOperation[Any], sender: SyncBatchSender) -> None:
    """Start the batches that may start. If no input is needed, wait for a batch to end."""
    _collect(bulk, sender)
    if not bulk.is_finished:
        core.begin()  # a closed client would leave the outcome of new batches unknown
    while taken := bulk.take():
        batch, operation = taken
        if bulk.is_sequential:
            bulk.settle(batch, sender.send(operation))
            return
        sender.start(batch, operation)
    if bulk.must_wait:
        sender.wait()
        _collect(bulk, sender)


def _collect(bulk: BulkOperation[Any], sender: SyncBatchSender) -> None:
    for batch, outcome in sender.ended():
        bulk.settle(batch, outcome)


@shielded
def _stop(bulk: BulkOperation[Any], sender: SyncBatchSender) -> None:
    sender.stop()
    _collect(bulk, sender)


__generated__ = True  # for process/reentrancy.py
