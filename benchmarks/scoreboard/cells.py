"""The catalog of cells."""

from collections.abc import Sequence
from dataclasses import replace
from functools import partial
from typing import Any, Final

from ...client.errors import ConfigError
from ...server_stub.faults import ALL, FOLLOWER, LEADER, Kind
from . import faults
from .cell import Cell, Route
from .faults import ANY, CLIENTS, script

after = partial(script, faults.after)
bandwidth = partial(script, faults.bandwidth)
disks = partial(script, faults.disks)
distances = partial(script, faults.distances)
flap = partial(script, faults.flap)
freeze = partial(script, faults.freeze)
inject = partial(script, faults.inject)
jitter = partial(script, faults.jitter)
pauses = partial(script, faults.pauses)
proxy = partial(script, faults.configure_proxies)
round_trip = partial(script, faults.round_trip)
throttle = partial(script, faults.throttle)
transfers = partial(script, faults.transfers)

KIB: Final = 1024
WATCH, KEEP_ALIVE = "Watch", "LeaseKeepAlive"
ONE_ADDRESS: Final = Route.ONE_ADDRESS
QUOTA: Final = throttle(ALL, 1, 0.1)
HUNG_FOLLOWER: Final = inject(Kind.PAUSE, FOLLOWER)
PARTITIONED_FOLLOWER: Final = inject(Kind.PARTITION, FOLLOWER)
BLACK_HOLE: Final = inject(Kind.BLACK_HOLE, FOLLOWER)
HUNG_LEADER: Final = inject(Kind.PAUSE, LEADER)
KILLED_LEADER: Final = inject(Kind.KILL, LEADER)
FULL_RESTART: Final = inject(Kind.KILL, ALL, 1)
ROLLING_RESTART: Final = script(faults.rolling_restart)
_ROLLING: Final[dict[str, Any]] = {"seconds": 15, "stops_gracefully": True}
LAGGING_FOLLOWER: Final = inject(Kind.DELAY, FOLLOWER, latency=3)
NAT: Final = script(faults.drop_connections)
RESET: Final = script(faults.reset_connections)
REVOKE: Final = script(faults.revoke_tokens)

_degraded = partial(Cell, timeouts=(1, 5))
_DEGRADED: Final = (
    _degraded("healthy"),
    _degraded("quota 20/100ms", [throttle(ALL, 0.1, 0.2)]),
    _degraded("quota 20/100ms rtt60", [throttle(ALL, 0.1, 0.2), round_trip(0.06)]),
    _degraded("quota 40/100ms staggered", [throttle(ALL, 0.1, 0.4, staggered=True)]),
    _degraded("quota 100/1000ms", [QUOTA]),
    _degraded("quota 100/1000ms rtt60", [QUOTA, round_trip(0.06)]),
    _degraded("quota 100/1000ms rtt120", [QUOTA, round_trip(0.12)]),
    _degraded("quota 100/1000ms rtt120, 1 member", [QUOTA, round_trip(0.12)], size=1),
    _degraded("quota 100/1000ms rtt120, 5 members", [QUOTA, round_trip(0.12)], size=5),
    _degraded("quota 100/1000ms rtt120, 1 address", [QUOTA, round_trip(0.12)], route=ONE_ADDRESS),
    _degraded("quota 500/1000ms staggered", [throttle(ALL, 1, 0.5, staggered=True)]),
    _degraded("leader quota 20/100ms", [throttle(LEADER, 0.1, 0.2)]),
    _degraded("leader quota 100/1000ms rtt120", [throttle(LEADER, 1, 0.1), round_trip(0.12)]),
    _degraded("fsync 100ms", [disks(ALL, 0.1)]),
    _degraded("fsync 400ms", [disks(ALL, 0.4)]),
    _degraded("fsync 0-800ms", [disks(ALL, 0, 0.8)]),
    _degraded("fsync 1.5s", [disks(ALL, 1.5)]),
    _degraded("fsync 400ms, leader", [disks(LEADER, 0.4)]),
    _degraded("fsync 1.5s, leader", [disks(LEADER, 1.5)]),
    _degraded("fsync 400ms, 1 member", [disks(ALL, 0.4)], size=1),
    _degraded("fsync 400ms, 1 address", [disks(ALL, 0.4)], route=ONE_ADDRESS),
    _degraded("pauses 1-4s, all", [pauses(ALL, 1, 4, 2)]),
    _degraded("pauses 1-4s, all, rtt200", [pauses(ALL, 1, 4, 2), round_trip(0.2)]),
    _degraded("pauses 1-4s, any member", [pauses(ANY, 1, 4, 2)]),
    _degraded("pauses 1-4s, 1 member", [pauses(ALL, 1, 4, 2)], size=1),
    _degraded("pauses 1-4s, any, 1 address", [pauses(ANY, 1, 4, 2)], route=ONE_ADDRESS),
    _degraded("leader pauses 1.5-2.5s", [pauses(LEADER, 1.5, 2.5, 2)]),
    _degraded("leader moves every 2s, rtt100", [transfers(2), round_trip(0.1)]),
    Cell(
        "freeze 8s, patient caller",
        [freeze(8)],
        clients=10,
        rate=0.5,
        ttl=30,
        seconds=12,
        timeouts=(15,),
    ),
    _degraded("rtt 100-600ms", [jitter(0.1, 0.6)]),
    _degraded("rtt 0-900ms", [jitter(0, 0.9)]),
    _degraded("peer rtt 0-500ms", [jitter(0, 0.5, peers=True)]),
    _degraded("client runs 100/1000ms", [throttle(CLIENTS, 1, 0.1)]),
    _degraded("client runs 100/1000ms rtt120", [throttle(CLIENTS, 1, 0.1), round_trip(0.12)]),
    _degraded("client blocked 1-3s, rtt60", [pauses(CLIENTS, 1, 3, 1), round_trip(0.06)]),
    _degraded(
        "new clients, quota 100/1000ms rtt60",
        [QUOTA, round_trip(0.06)],
        rate=3,
        new_client_per_call=True,
    ),
    Cell(
        "new clients, rtt 250ms",
        [round_trip(0.25)],
        rate=2,
        timeouts=(1,),
        new_client_per_call=True,
    ),
)

_fleet = partial(Cell, clients=20, rate=0.5, ttl=30)
# Every client fails the calls from the first half of the freeze, and then meets a backlog.
_frozen = partial(_fleet, faults=[freeze(10)], slowdown=400, seconds=30, tolerance_points=10)
_OVERLOAD: Final = (
    _fleet("fleet, saturated", slowdown=950),
    _fleet("fleet, quota 100/1000ms", [QUOTA], slowdown=95),
    _fleet("fleet, quota 100/1000ms, 1 address", [QUOTA], slowdown=60, route=ONE_ADDRESS),
    _fleet("fleet, one 2s pause, 1 address", [freeze(2)], slowdown=600, route=ONE_ADDRESS),
    _fleet("fleet, one 2s pause", [freeze(2)], slowdown=600),
    _fleet("fleet, one 2s pause, 1 member", [freeze(2)], slowdown=200, size=1, route=ONE_ADDRESS),
    _fleet("fleet, leader quota 200/1000ms", [throttle(LEADER, 1, 0.2)], slowdown=150),
    Cell(
        "busy clients, saturated",
        slowdown=280,
        clients=4,
        rate=12,
        ttl=30,
        seconds=12,
        timeouts=(1,),
    ),
    _frozen("fleet, freeze 10s, 1 address", route=ONE_ADDRESS),
    _frozen("fleet, freeze 10s"),
)

_busy = partial(Cell, rate=25, seconds=12)
# With several clients, some have their streams or their only connection on the faulted member.
_quiet = partial(Cell, clients=6, rate=0.5, seconds=15, ttl=10)


def _busy_and_quiet(name: str, fault: faults.Script, **options: Any) -> tuple[Cell, Cell]:
    return _busy(name, [fault], **options), _quiet(f"{name}, quiet", [fault], **options)


_FAILOVER: Final = (
    *_busy_and_quiet("hung follower", HUNG_FOLLOWER),
    *_busy_and_quiet("partitioned follower", PARTITIONED_FOLLOWER),
    *_busy_and_quiet("killed leader", KILLED_LEADER, seconds=6),
    *_busy_and_quiet("hung, 1 address", HUNG_FOLLOWER, route=ONE_ADDRESS),
    *_busy_and_quiet("partitioned, 1 address", PARTITIONED_FOLLOWER, route=ONE_ADDRESS),
    *_busy_and_quiet("killed leader, 1 address", KILLED_LEADER, route=ONE_ADDRESS, seconds=6),
    *_busy_and_quiet("hung follower, DNS name", HUNG_FOLLOWER, route=Route.DNS_NAME, aims_at=WATCH),
    *_busy_and_quiet("paused leader", HUNG_LEADER),
    *_busy_and_quiet("partitioned leader", inject(Kind.PARTITION, LEADER)),
    *_busy_and_quiet("rolling restart", ROLLING_RESTART, **_ROLLING),
    *_busy_and_quiet("flapping follower", flap(Kind.PAUSE, 1.5, 1.5)),
    *_busy_and_quiet("slow follower link", round_trip(0.4, FOLLOWER)),
    *_busy_and_quiet("slow follower disk", inject(Kind.SLOW_DISK, FOLLOWER, latency=0.5)),
    *_busy_and_quiet("lagging follower", LAGGING_FOLLOWER, aims_at=WATCH),
    _busy("black-holed follower", [BLACK_HOLE]),
    _busy("black-holed leader", [inject(Kind.BLACK_HOLE, LEADER)]),
    _busy("killed follower", [inject(Kind.KILL, FOLLOWER, 3)], seconds=6),
    _busy("stopped leader", [inject(Kind.STOP, LEADER)], seconds=6, stops_gracefully=True),
    _busy("leader transfers", [transfers(1)], seconds=6),
    _busy("hung, 1 address, only gets", [HUNG_FOLLOWER], route=ONE_ADDRESS, kinds=("get",)),
    _busy("stalling follower", [throttle(FOLLOWER, 0.5, 0.5)], seconds=6),
    _busy("rolling restart, 1 address", [ROLLING_RESTART], route=ONE_ADDRESS, **_ROLLING),
    _busy("hung follower, then leader", [inject(Kind.PAUSE, FOLLOWER, 4), after(6, HUNG_LEADER)]),
    _busy("freeze 3s, then hung follower", [freeze(3), after(4, HUNG_FOLLOWER)]),
)

_watchers = partial(Cell, clients=6, rate=0, event_rate=1, ttl=60, seconds=15, aims_at=WATCH)
_WATCHES: Final = (
    _watchers("idle watch, hung", [HUNG_FOLLOWER]),
    _watchers("idle watch, partitioned", [PARTITIONED_FOLLOWER]),
    _watchers("idle watch, black hole", [BLACK_HOLE]),
    _watchers("idle watch, hung leader", [HUNG_LEADER], aims_at=""),
    _watchers("idle watch, hung, 1 address", [HUNG_FOLLOWER], route=ONE_ADDRESS),
    _watchers("idle watch, rolling restart", [ROLLING_RESTART], **_ROLLING),
    _watchers("idle watch, lagging", [LAGGING_FOLLOWER], seconds=40),
    _watchers("idle watch, lagging, 1 address", [LAGGING_FOLLOWER], seconds=40, route=ONE_ADDRESS),
)

_holders = partial(Cell, clients=9, rate=0, ttl=10, seconds=22, aims_at=KEEP_ALIVE)
_LEASES: Final = (
    _holders("lease, hung", [HUNG_FOLLOWER], ttl=5, seconds=10),
    _holders("lease, hung leader", [HUNG_LEADER], ttl=5, seconds=10, aims_at=""),
    # The second fault strikes before a client has recovered from the freeze
    _holders("lease, freeze, hung", [freeze(5), after(5.5, HUNG_FOLLOWER)]),
    _holders(
        "lease, freeze, hung, 1 address", [freeze(5), after(5.5, HUNG_FOLLOWER)], route=ONE_ADDRESS
    ),
    _holders("lease, freeze, reset", [freeze(5), after(5.5, RESET)]),
    _holders("lease, freeze, dropped", [freeze(5), after(8, NAT)]),
    _holders("lease, freeze, dropped, 1 address", [freeze(5), after(8, NAT)], route=ONE_ADDRESS),
)

_nat = partial(Cell, faults=[NAT], seconds=30, ttl=30)
_NAT: Final = (
    _nat("NAT drop", rate=5),
    _nat("NAT drop, 1 address", rate=5, route=ONE_ADDRESS),
    _nat("NAT drop, quiet", clients=6, rate=0.5),
    _nat("NAT drop, idle watch", clients=3, rate=0, event_rate=1),
    _nat("NAT drop, idle watch, 1 address", clients=3, rate=0, event_rate=1, route=ONE_ADDRESS),
)

# The other zones are as near as the client's own, so only their names keep the reads local.
_named = partial(_busy, names_zones=True)
_far = partial(_busy, prepare=[distances(follower=0, leader=0.06, bystander=0.004)])
_ZONES: Final = (
    _named("named zones", seconds=6),
    _named("named zones, local member hung", [HUNG_FOLLOWER]),
    _named("named zones, local member returns", [inject(Kind.PAUSE, FOLLOWER, 3)]),
    _far("far leader", serializable_reads=True, seconds=6),
    _far("far leader, nearest member slows", [round_trip(0.1, FOLLOWER)]),
    _far(
        "far leader, nearest member recovers",
        [round_trip(0.02, FOLLOWER), after(1, round_trip(0, FOLLOWER))],
        serializable_reads=True,
    ),
)

_learner = partial(_busy, has_learner=True)
_LEARNERS: Final = (
    _learner("learner", seconds=6),
    _learner("learner, 1 address", route=ONE_ADDRESS, seconds=6),
    _learner("learner, killed leader", [KILLED_LEADER], seconds=6),
    _learner("learner promoted", [after(2, script(faults.promote_learner))], seconds=6),
    _learner("learner, new clients", rate=3, new_client_per_call=True, seconds=6),
)

_large = partial(Cell, value_bytes=256 * KIB, rate=3, seconds=15, ttl=10)
_VALUES: Final = (
    _large("256 KiB, 1 MiB/s links", [bandwidth(ALL, 1024 * KIB)]),
    _large("256 KiB, 256 KiB/s links", [bandwidth(ALL, 256 * KIB)], rate=1.5),
    _large("256 KiB, 64 KiB/s to the leader", [bandwidth(LEADER, 64 * KIB)]),
    _large("256 KiB, 1 MiB/s, 1 address", [bandwidth(ALL, 1024 * KIB)], route=ONE_ADDRESS),
    _large("256 KiB, hung follower", [HUNG_FOLLOWER]),
)

_proxied = partial(Cell, route=Route.GRPC_PROXY, seconds=12, ttl=10)
_PROXIES: Final = (
    _proxied("gRPC proxy, hung follower", [HUNG_FOLLOWER]),
    _proxied("gRPC proxy, partitioned follower", [PARTITIONED_FOLLOWER]),
    _proxied("gRPC proxy, killed leader", [KILLED_LEADER], seconds=6),
    _proxied("gRPC proxy, quota 100/1000ms", [QUOTA]),
    _proxied("gRPC proxy, GOAWAY every 20 calls", prepare=[proxy(max_requests=20)]),
    _proxied("gRPC proxy, streams cut after 3s", prepare=[proxy(stream_timeout_seconds=3)]),
    _proxied(
        "gRPC proxy, 503 for 2s", [proxy(error_status=503), after(2, proxy(error_status=None))]
    ),
    _proxied("gRPC proxy, idle watch, hung", [HUNG_FOLLOWER], clients=9, rate=0, event_rate=1),
)

_users = partial(_quiet, has_password=True, clients=9)
_PASSWORDS: Final = (
    _users("password, tokens revoked", [REVOKE], seconds=6),
    _users("password, hung follower", [HUNG_FOLLOWER]),
    _users("password, login stuck", [HUNG_FOLLOWER, REVOKE]),
    _users("password, login stuck, 1 address", [HUNG_FOLLOWER, REVOKE], route=ONE_ADDRESS),
    _users("password, start, partitioned", [PARTITIONED_FOLLOWER], starts_late=True),
    _users("password, slow logins", [REVOKE], slowdown=20),
    _users("password, rolling restart", [ROLLING_RESTART], **_ROLLING),
)

_large_fleet = partial(
    Cell, clients=200, rate=0.2, ttl=30, seconds=12, has_password=True, slowdown=1
)
_FLEETS: Final = (
    _large_fleet("200 clients, start", starts_late=True),
    _large_fleet("200 clients, full restart", [FULL_RESTART]),
    _large_fleet("200 clients, hung follower", [HUNG_FOLLOWER]),
)

_idle = partial(Cell, clients=5, rate=0, ttl=30, seconds=120)
_IDLE: Final = (
    _idle("idle"),
    _idle("idle, 1 address", route=ONE_ADDRESS),
    _idle("idle, 1 member", size=1),
    _idle("idle, one member down", [inject(Kind.KILL, FOLLOWER)]),
)

GROUPS: Final = {
    "degraded": _DEGRADED,
    "overload": _OVERLOAD,
    "failover": _FAILOVER,
    "watches": _WATCHES,
    "leases": _LEASES,
    "nat": _NAT,
    "zones": _ZONES,
    "learners": _LEARNERS,
    "values": _VALUES,
    "proxies": _PROXIES,
    "passwords": _PASSWORDS,
    "fleets": _FLEETS,
    "idle": _IDLE,
}
CELLS: Final = tuple(replace(cell, group=name) for name, cells in GROUPS.items() for cell in cells)


def select(only: Sequence[str] = ()) -> list[Cell]:
    """Return the cells that any of the texts selects, or all cells if there is no text.

    A group's name selects that group. Any other text selects the cells whose name contains it.

    Raises:
        ConfigError: A text selects nothing.
    """

    def matches(cell: Cell, text: str) -> bool:
        return cell.group == text if text in GROUPS else text in cell.name

    for text in only:
        if not any(matches(cell, text) for cell in CELLS):
            raise ConfigError("--only", f"no group or cell matches {text!r}; see --list")
    return [cell for cell in CELLS if not only or any(matches(cell, text) for text in only)]
