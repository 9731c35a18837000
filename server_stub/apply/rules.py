"""The choice between etcd's apply rules and the legacy rules, which old logs need.

Bundled servers before 1.0.0 ("legacy members") applied a few entries differently from etcd, such as
a second grant of a permission. Their entries must have the same effect when they are replayed. So
the rules are replicated state, and they change at the same log index on every member:

- A store or a snapshot that a legacy member wrote selects the legacy rules. So does the entry in
  which such a member published its attributes, unless the cluster had already left those rules.
- A marker in a member's attributes selects either set of rules. This server publishes ``USE_ETCD``
  on every start, so the first start after an upgrade ends the legacy rules. etcd ignores markers.

A cluster that contains an etcd always uses etcd's rules, because the etcd cannot use any others.
A running legacy member would ignore the switch, so :mod:`..peers.headers` rejects it as a peer.
"""

import logging
from collections.abc import Callable
from enum import IntEnum

from ..mvcc.backend import RULES_ETCD, RULES_KEY, RULES_LEGACY, RULES_UPGRADED, Backend, Bucket
from ..storage.position import CONSISTENT_INDEX_KEY

log = logging.getLogger(__name__)


class RulesMarker(IntEnum):
    """The effect of a member's published attributes on the rules. The values are in the log."""

    KEEP = 1
    USE_ETCD = 2
    USE_LEGACY = 3
    """Written by releases 1.0 and 1.1 when a legacy member joined them."""
    ABSENT = 0
    """The attributes of a legacy member, which have no marker."""


class Rules:
    """The rules that the log has selected, stored in the backend."""

    def __init__(self, backend: Backend) -> None:
        self._backend = backend
        self._selected = RULES_ETCD
        self.has_etcd: Callable[[], bool] = lambda: False
        """Return whether a member of the cluster has identified itself as an etcd."""
        self.reload()

    def reload(self) -> None:
        """Load the selection, on start and after a snapshot was installed."""
        stored = self._backend.get(Bucket.CLUSTER, RULES_KEY)
        if stored is not None:
            self._selected = stored
        else:
            is_empty = self._backend.get(Bucket.META, CONSISTENT_INDEX_KEY) is None
            self._save(RULES_ETCD if is_empty else RULES_LEGACY)

    @property
    def is_legacy(self) -> bool:
        """Whether the next entry must be applied as a legacy member applies it."""
        return self._selected == RULES_LEGACY and not self.has_etcd()

    @property
    def were_ever_legacy(self) -> bool:
        """Whether the log may contain entries that were applied with the legacy rules."""
        return self._selected != RULES_ETCD

    def apply(self, marker: RulesMarker) -> None:
        """Apply the marker in a member's attributes."""
        if marker is RulesMarker.ABSENT and not self.were_ever_legacy:
            marker = RulesMarker.USE_LEGACY
        if marker is RulesMarker.USE_LEGACY and self._selected != RULES_LEGACY:
            self._save(RULES_LEGACY)
            log.info("switched to the apply rules of earlier bundled servers")
        elif marker is RulesMarker.USE_ETCD and self._selected == RULES_LEGACY:
            self._save(RULES_UPGRADED)
            log.info("switched to etcd's apply rules")

    def _save(self, selected: bytes) -> None:
        self._selected = selected
        self._backend.put(Bucket.CLUSTER, RULES_KEY, selected)
