"""Random faults that a correct application must survive. None of them loses data."""

import asyncio
import math
from contextlib import ExitStack, suppress
from random import Random
from typing import Final, NoReturn

from ..faults import Kind
from ..local.errors import LocalMemberError
from .cluster import SimulatedCluster
from .host import SimulatedHost
from .member import SimulatedMember

GAP_SECONDS: Final = (0.001, 10.0)
"""The range of the time before each fault. It starts low, so that short tests meet faults too."""
DURATION_SECONDS: Final = (1.0, 30.0)
_MEMBER_FAULTS: Final = (
    Kind.KILL,
    Kind.STOP,
    Kind.PAUSE,
    Kind.SLOW_DISK,
    Kind.MOVE_LEADER,
    "compact",
)
_NETWORK_FAULTS: Final = (Kind.PARTITION, "cut", Kind.DELAY, "limit_bandwidth", "reset")
_APPLICATION_FAULTS: Final = (Kind.PARTITION, Kind.PAUSE)


async def inject_random_faults(cluster: SimulatedCluster, random: Random) -> NoReturn:
    """Inject one fault at a time, forever."""
    while True:
        await asyncio.sleep(_log_uniform(random, *GAP_SECONDS))
        member = random.choice([cluster.leader() or cluster[0], *cluster.members])
        kind, host = random.choice(
            [
                *((kind, member) for kind in (*_MEMBER_FAULTS, *_NETWORK_FAULTS)),
                *((kind, random.choice(cluster.hosts)) for kind in 2 * _APPLICATION_FAULTS),
            ]
        )
        # The scenario's own faults may prevent this one, or its repair
        with suppress(LocalMemberError), ExitStack() as repairs:
            if kind in _NETWORK_FAULTS:
                _break_network(cluster, kind, host, random, repairs)
            elif kind == Kind.PAUSE:
                if not host.is_paused:
                    host.pause()
                    repairs.callback(host.resume)
            elif member.is_alive:
                await _disturb_member(cluster, kind, member, random, repairs)
            await asyncio.sleep(_log_uniform(random, *DURATION_SECONDS))


async def _disturb_member(
    cluster: SimulatedCluster,
    kind: str,
    member: SimulatedMember,
    random: Random,
    repairs: ExitStack,
) -> None:
    match kind:
        case Kind.KILL:
            repairs.callback(member.launch)
            member.kill()
        case Kind.STOP:
            repairs.callback(member.launch)
            await member.stop()
        case Kind.SLOW_DISK:
            repairs.callback(member.slow_disk, member._disk.delay_seconds)
            member.slow_disk(_log_uniform(random, 0.01, 2.0))
        case Kind.MOVE_LEADER:
            await cluster.move_leader(member)
        case "compact":
            await cluster.compact()


def _break_network(
    cluster: SimulatedCluster, kind: str, host: SimulatedHost, random: Random, repairs: ExitStack
) -> None:
    other = random.choice([each for each in (*cluster.members, *cluster.hosts) if each is not host])
    link = cluster._link(host, other)
    match kind:
        case Kind.PARTITION:
            repairs.callback(cluster.isolate(host))
        case "cut":
            repairs.callback(cluster.cut(*random.sample([host, other], 2)))
        case Kind.DELAY:
            repairs.callback(cluster.delay, host, other, link.delay_seconds)
            cluster.delay(host, other, _log_uniform(random, 0.01, 1.0))
        case "limit_bandwidth":
            repairs.callback(cluster.limit_bandwidth, host, other, link.bytes_per_second)
            cluster.limit_bandwidth(host, other, round(_log_uniform(random, 1e4, 1e6)))
        case "reset":
            cluster.reset_connections(host)


def _log_uniform(random: Random, low: float, high: float) -> float:
    """Draw each order of magnitude equally often."""
    return round(math.exp(random.uniform(math.log(low), math.log(high))), 4)
