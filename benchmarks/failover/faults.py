"""The faults as data: the action, the affected member and the timing of each."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass, replace
from typing import Final

from .results import MIN_WINDOW_SECONDS
from .testbed import FOLLOWER, LEADER, LEARNER, Testbed

Action = Callable[[Testbed], object]


@dataclass(frozen=True)
class Fault:
    """A fault and the load that it runs under. Times are in seconds since the load began."""

    name: str
    title: str
    seconds: float
    """The duration of the load. It is an upper bound if ``is_rolling``."""
    inject: Action | None = None
    inject_at: float = 2.0
    recover: Action | None = None
    recover_at: float | None = None
    """None: ``recover`` runs after the last request has finished."""
    role: str = FOLLOWER
    """The role of the faulted member. The pinned policies start out pinned to this member."""
    has_requests: bool = True
    """If False, the clients only hold a watch and a lease."""
    is_rolling: bool = False
    """Whether ``inject`` returns only when the fault is over, which ends the load."""
    needs_client_proxies: bool = False
    needs_peer_proxies: bool = False
    prefill_mb: int = 0
    prepare: Action | None = None
    """A condition that exists before the clients connect."""
    reads_serializably: bool = False
    """Whether the clients send serializable gets, too."""
    compares_members: bool = False
    """Whether each worker also measures every member directly, as a reference for its latency."""

    @property
    def has_streams(self) -> bool:
        """Whether the clients hold a watch and a lease. A learner serves neither."""
        return self.role != LEARNER

    def sustained(self) -> Fault:
        """Return a variant that lasts until the last request has finished.

        If the member recovered earlier, requests that were still waiting for it would succeed, and
        the failure rate would depend on the ratio of the timeout to the fault's duration.
        """
        if self.recover is None:
            return self
        return replace(self, recover_at=None, seconds=self.inject_at + MIN_WINDOW_SECONDS)


KILL_FOLLOWER: Final = Fault(
    "kill-follower",
    "Killed follower",
    seconds=8.0,
    inject=lambda testbed: testbed.faulted.kill(),
    recover=lambda testbed: testbed.faulted.start(),
    recover_at=5.0,
)
KILL_LEADER: Final = replace(
    KILL_FOLLOWER,
    name="kill-leader",
    title="Killed leader",
    role=LEADER,
    seconds=9.5,
    recover_at=6.5,
)
RESTART: Final = Fault("restart", "Restarted follower", seconds=9.0, inject=Testbed.crash_and_start)
HANG: Final = Fault(
    "hang",
    "Hung follower",
    seconds=11.0,
    inject=lambda testbed: testbed.faulted.pause(),
    recover=lambda testbed: testbed.faulted.resume(),
    recover_at=8.5,
)
BLACK_HOLE: Final = replace(
    HANG,
    name="black-hole",
    title="Black-holed follower",
    inject=lambda testbed: testbed.proxies[testbed.faulted.name].stall(),
    recover=lambda testbed: testbed.proxies[testbed.faulted.name].heal(),
    needs_client_proxies=True,
)
PARTITION: Final = replace(
    HANG,
    name="partition",
    title="Partitioned follower",
    inject=lambda testbed: testbed.cluster.isolate(testbed.faulted),
    recover=lambda testbed: testbed.cluster.heal(),
    needs_peer_proxies=True,
)
LEARNER_LISTED: Final = Fault(
    "learner", "Learner endpoint", seconds=4.0, inject_at=0.0, recover_at=4.0, role=LEARNER
)
ROLLING_RESTART: Final = Fault(
    "rolling-restart",
    "Rolling restart",
    seconds=40.0,
    inject=Testbed.restart_each,
    inject_at=1.5,
    is_rolling=True,
)
ROLLING_DEFRAG: Final = replace(
    ROLLING_RESTART,
    name="rolling-defrag",
    title="Rolling defrag",
    inject=Testbed.defragment_each,
    prefill_mb=48,
)
PAUSE_LEADER: Final = replace(HANG, name="pause-leader", title="Paused leader", role=LEADER)
STALL: Final = replace(
    HANG,
    name="stall",
    title="Stalling follower",
    inject=Testbed.start_stalling,
    recover=Testbed.stop_stalling,
)
STALE_PARTITION: Final = replace(
    PARTITION,
    name="partition-serializable",
    title="Partition, serializable reads",
    reads_serializably=True,
)
ZONES: Final = Fault(
    "zones",
    "Three zones, near leader",
    seconds=20.0,
    recover_at=20.0,
    needs_client_proxies=True,
    needs_peer_proxies=True,
    prepare=lambda testbed: testbed.spread_over_zones(leader_is_near=True),
    reads_serializably=True,
    compares_members=True,
)
ZONES_FAR_LEADER: Final = replace(
    ZONES,
    name="zones-far-leader",
    title="Three zones, far leader",
    prepare=lambda testbed: testbed.spread_over_zones(leader_is_near=False),
)


def _idle(fault: Fault, *, recover_at: float, seconds: float) -> Fault:
    return replace(
        fault,
        name=f"{fault.name}-idle",
        title=f"{fault.title}, watch only",
        has_requests=False,
        inject_at=1.5,
        recover_at=recover_at,
        seconds=seconds,
    )


IDLE_HANG: Final = _idle(HANG, recover_at=13.5, seconds=15.0)
IDLE_BLACK_HOLE: Final = _idle(BLACK_HOLE, recover_at=13.5, seconds=15.0)
IDLE_PARTITION: Final = _idle(PARTITION, recover_at=9.5, seconds=11.5)
IDLE_LAG: Final = replace(
    IDLE_PARTITION,
    name="lag-idle",
    title="Lagging follower, watch only",
    inject=Testbed.lag,
    recover=lambda testbed: testbed.lag(0.0),
)

DEFAULT: Final = (HANG, PARTITION, KILL_LEADER)
WITH_CLAIMS: Final = (
    *DEFAULT,
    KILL_FOLLOWER,
    BLACK_HOLE,
    RESTART,
    LEARNER_LISTED,
    ROLLING_RESTART,
    ROLLING_DEFRAG,
    IDLE_HANG,
    IDLE_BLACK_HOLE,
    IDLE_PARTITION,
)
FAULTS: Final = (
    *WITH_CLAIMS,
    PAUSE_LEADER,
    STALL,
    STALE_PARTITION,
    ZONES,
    ZONES_FAR_LEADER,
    IDLE_LAG,
)
BY_NAME: Final = {fault.name: fault for fault in FAULTS}
