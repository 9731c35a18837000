"""The cluster's history as the client has seen it, and the notification that it has changed.

A restore or a wipe discards writes that the client has seen. It may or may not change the cluster
ID and lower the revision, so several detectors report a :class:`Change` here:

- POSSIBLE: a keep-alive stream is new or its revision goes back (keep_alive.py), a watch ends with
  HistoryLost (watch/machine.py), a member never responds to the token (token_check.py), or
  ``--etcd-isolate`` has reset the store (presence.py).
- REWOUND: with monotonic reads, a linearizable read is below an earlier revision (tracker.py).
- REPLACED: another cluster ID has won the vote (cluster_guard.py).
- OVERTURNED: the same, and the previous ID never had a majority.

These subscribers act on them:

- Any change: service registrations reread their keys (presence.py). The sweeper verifies the claims
  on shared leases, and deletes those that have come back (sweeper.py).
- REWOUND: watches that are ahead of the cluster verify that, and raise HistoryLost (core.py).
- REPLACED: all streams reopen, and a password's token is discarded (channel.py).
- OVERTURNED: the same, and every lease is lost (core.py).

Caches, observers, mirrors and waiting claims learn through their watch, because the news must be
in order with its events. The watch raises HistoryLost, or yields a :class:`.Resumption`, after
which they compare their data with the store. Held claims also poll their keys (claim_checks.py).
"""

from collections.abc import Callable
from enum import Enum, auto

from ...balancers.api import ResponseHeader
from ...base.ordered_set import OrderedSet
from ..runtime import events
from ..runtime.callbacks import call_back
from ..runtime.dispatcher import Dispatcher


class Change(Enum):
    """The evidence that the history has changed."""

    POSSIBLE = auto()
    REWOUND = auto()
    REPLACED = auto()
    OVERTURNED = auto()


class History:
    """The cluster ID in use, the highest revision seen in it, and the number of changes."""

    def __init__(self, dispatcher: Dispatcher, cluster_id: int = 0) -> None:
        self._dispatcher = dispatcher
        self.cluster_id = cluster_id
        """The cluster that has served the client last, or 0."""
        self.revision = 0
        self.epoch = 0
        """The number of changes. What was read in an earlier epoch has to be verified."""
        self._subscribers: OrderedSet[Callable[[Change], None]] = OrderedSet()

    def subscribe(self, callback: Callable[[Change], None]) -> None:
        """Call back after each change, without the lock. The callback must not block."""
        self._subscribers.add(callback)

    def unsubscribe(self, callback: Callable[[Change], None]) -> None:
        self._subscribers.discard(callback)

    def observe_revision(self, header: ResponseHeader) -> None:
        """Record the revision of a response, unless it is from another cluster."""
        with self._dispatcher.lock:
            if header.cluster_id == self.cluster_id and header.revision > self.revision:
                self.revision = header.revision

    def suspect(self) -> None:
        """Report a sign that may have another cause."""
        with self._dispatcher.lock:
            self._changed(Change.POSSIBLE)
        self._dispatcher.run()

    def rewind(self, revision: int, seen: int) -> None:
        """Report a linearizable read below a revision that was seen before the read was sent."""
        with self._dispatcher.lock:
            if seen > self.revision:  # another read has noticed it
                return
            self.revision = revision
            self._dispatcher.log(events.revision_went_back, revision, seen)
            self._changed(Change.REWOUND)
        self._dispatcher.publish()

    def follow(self, cluster_id: int, *, overturns: bool) -> None:
        """Report the result of the cluster ID check. The lock is held."""
        if self.cluster_id not in (0, cluster_id):
            self.revision = 0
            self._dispatcher.log(events.cluster_changed, self.cluster_id, cluster_id)
            self._changed(Change.OVERTURNED if overturns else Change.REPLACED)
        self.cluster_id = cluster_id

    def _changed(self, change: Change) -> None:
        self.epoch += 1
        for callback in list(self._subscribers):
            self._dispatcher.defer(_notify, callback, change)


def _notify(subscriber: Callable[[Change], object], change: Change) -> None:
    call_back(subscriber, change)
