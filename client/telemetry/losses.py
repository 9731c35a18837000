"""Log events and metrics for lost leases and locks."""

from typing import Final

from ..errors import CallError, PermissionDenied
from ..runtime import events
from .observer import Observer

LOSS_CAUSES: Final = {
    "expired": "the lease expired or was revoked",
    "unanswered": "etcd did not respond within the TTL",
    "denied": "etcd rejected the credentials or denied a permission",
    "deleted": "the key was deleted",
}
"""The meaning of each ``LossReason`` that the application does not cause itself."""


def lease_lost(
    observer: Observer, lease_id: int, ttl: int, reason: str, error: BaseException | None
) -> None:
    """Report a lease that ended without the application ending it."""
    observer.lease_lost(reason)
    events.lease_lost(lease_id, ttl, str(reason), _cause_of_loss(reason, error))


def lock_lost(observer: Observer, key: bytes, reason: str, error: BaseException | None) -> None:
    """Report a lock, leadership or job that was lost while the application held it."""
    observer.lock_lost(reason)
    events.lock_lost(key.decode(errors="replace"), str(reason), _cause_of_loss(reason, error))


def _cause_of_loss(reason: str, error: BaseException | None) -> str:
    cause = LOSS_CAUSES[reason]
    if isinstance(error, CallError):  # its statistics describe only the last attempt
        text = error.explanation if isinstance(error, PermissionDenied) else error.text
        return f"{cause}: {text}"
    return cause if error is None else f"{cause}: {events.describe(error)}"
