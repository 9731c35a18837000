"""The two clusters of a run: three members each, all processes on this machine."""

import asyncio
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path

import grpc.aio
import psutil  # type: ignore[import-untyped]

from benchmarks.support.real_etcd import etcd_binary
from etcd_pinwheel import Client
from etcd_pinwheel.protos.etcdserverpb import PutRequest, RequestOp, TxnRequest
from etcd_pinwheel.protos.rpcs import KV_TXN
from etcd_pinwheel.server_stub.local import LocalCluster, LocalMember

ETCD, BUNDLED = "etcd", "etcd-pinwheel"
SIZE = 3
PUTS_PER_TXN = 100
CONCURRENT_TXNS = 16
FILLER_BYTES = 64


@dataclass(slots=True)
class Side:
    """A cluster and its leader."""

    name: str
    leader: LocalMember
    followers: list[LocalMember]

    @property
    def members(self) -> list[LocalMember]:
        """All members, the leader first."""
        return [self.leader, *self.followers]

    def cpu_seconds(self) -> list[float]:
        """Return the user and system time of each member so far, the leader first."""
        return [_cpu_seconds(member) for member in self.members]

    def resident_bytes(self) -> list[int]:
        """Return the resident memory of each member, the leader first."""
        return [int(psutil.Process(each.pid).memory_info().rss) for each in self.members]

    def find_leader(self) -> None:
        """Find the leader again, because there may have been an election."""
        self.leader, self.followers = _sorted_by_role(self.members)

    def fill(self, first: int, end: int) -> None:
        """Put the keys from ``first`` up to ``end``, many at a time."""
        asyncio.run(_fill(self.leader.endpoint, first, end))


@contextmanager
def side(name: str, instead_of_etcd: Path | None = None) -> Iterator[Side]:
    """Run a cluster of etcd or of the bundled server until the block ends."""
    cluster = (
        LocalCluster(size=SIZE, binary=instead_of_etcd or etcd_binary())
        if name == ETCD
        else LocalCluster(size=SIZE, processes=True)
    )
    with cluster:
        leader, followers = _sorted_by_role(
            [member for member in cluster if isinstance(member, LocalMember)]
        )
        yield Side(name, leader, followers)


def _sorted_by_role(members: list[LocalMember]) -> tuple[LocalMember, list[LocalMember]]:
    """Return the leader and the followers.

    Raises:
        ConnectionError: No member reports that it is the leader.
    """
    with Client([member.endpoint for member in members]) as client:
        client.put("benchmark/ready", "")
        leaders = (each for each in members if _is_leader(client.maintenance.status(each.endpoint)))
        if (leader := next(leaders, None)) is None:
            raise ConnectionError("the cluster has no leader")
    return leader, [member for member in members if member is not leader]


def _is_leader(status: object) -> bool:
    return status.leader == status.header.member_id  # type: ignore[attr-defined]


def _cpu_seconds(member: LocalMember) -> float:
    times = psutil.Process(member.pid).cpu_times()
    return float(times.user + times.system)


async def _fill(target: str, first: int, end: int) -> None:
    starts = iter(range(first, end, PUTS_PER_TXN))

    async def writer(txn: grpc.aio.UnaryUnaryMultiCallable) -> None:
        for start in starts:
            puts = (
                PutRequest(key=b"filler/%08d" % number, value=b"v" * FILLER_BYTES)
                for number in range(start, min(start + PUTS_PER_TXN, end))
            )
            request = TxnRequest(success=[RequestOp(request_put=put) for put in puts])
            await txn(request, timeout=30.0)

    async with grpc.aio.insecure_channel(target) as channel:
        txn = channel.unary_unary(
            KV_TXN.path, KV_TXN.request.SerializeToString, KV_TXN.reply.FromString
        )
        await asyncio.gather(*(writer(txn) for _ in range(CONCURRENT_TXNS)))
