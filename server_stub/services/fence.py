"""The fence: the durable record that this member's state differs from the cluster's.

A fenced member rejects writes and fails its health checks. It keeps voting and replicating, because
its log is intact, so the other members keep their quorum. It raises no CORRUPT alarm, which would
stop writes on the healthy members too.

The record is a file next to the store. Inside the store, snapshots would copy it to other members.
"""

import logging
import os
from collections.abc import Callable
from pathlib import Path
from typing import Final

from ...base import environment
from ...base.files import sync_directory
from ..storage.directories import FILE_MODE

log = logging.getLogger(__name__)

FILE_NAME: Final = "diverged"


class Fence:
    """Whether this member has diverged, and the components that react to it."""

    def __init__(self, directory: Path, member_id: int) -> None:
        """Load the record from the store's ``directory``."""
        self._path = directory / FILE_NAME
        self._member_id = member_id
        self._listeners: list[Callable[[], None]] = []
        self.is_active = self._path.exists()
        if self.is_active:
            self._log(self._path.read_text("utf-8", errors="replace").strip())

    def subscribe(self, listener: Callable[[], None]) -> None:
        """Call ``listener`` when the member is fenced, or now if it already is."""
        self._listeners.append(listener)
        if self.is_active:
            listener()

    def activate(self, reason: str) -> None:
        """Fence this member for good. ``reason`` states the evidence."""
        if self.is_active:
            return
        self.is_active = True
        for listener in self._listeners:
            listener()
        try:
            self._save(reason)
        except OSError as error:
            log.error("cannot write %s, so a restart will lift the fence: %s", self._path, error)
        self._log(reason)

    def _save(self, reason: str) -> None:
        # The file's existence is the record, so a partial write is harmless.
        with os.fdopen(os.open(self._path, os.O_WRONLY | os.O_CREAT, FILE_MODE), "wb") as file:
            file.write(f"{reason}\n".encode())
            file.flush()
            environment.current().fsync(file.fileno())
        sync_directory(self._path.parent)

    def _log(self, reason: str) -> None:
        log.error(
            "this member has diverged from the cluster and rejects writes; to replace it, run"
            " `pinwheel member remove %x` against another member, then add it again with an empty"
            " data directory",
            self._member_id,
            extra={"reason": reason, "path": str(self._path)},
        )
