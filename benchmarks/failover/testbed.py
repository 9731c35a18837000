"""The cluster of one run, and the proxies between it and the clients."""

from __future__ import annotations

import re
import threading
import time
from collections.abc import Mapping
from contextlib import suppress
from dataclasses import dataclass, field
from itertools import combinations
from typing import Final
from urllib.request import ProxyHandler, build_opener

from ...client.config import Config
from ...client.sync.client import Client
from ...server_stub.local import AnyMember, FaultProxy, LocalCluster
from .recording import Stored, stored_keys

FOLLOWER, LEADER, LEARNER = "follower", "leader", "learner"
HEALTHY_SECONDS: Final = 30.0
POLL_SECONDS: Final = 0.05
BETWEEN_MEMBERS_SECONDS: Final = 0.7
REQUEST_SECONDS: Final = 60.0
"""The timeout of the testbed's own requests, which include defragmentation."""
FILL_VALUE: Final = b"f" * (512 * 1024)
STALL_SECONDS: Final = 0.15
STALL_EVERY_SECONDS: Final = 1.0
LAG_SECONDS: Final = 3.0
ZONE_ROUND_TRIPS: Final = (0.0, 0.002, 0.03)
"""The extra round trip from the clients to each zone, in seconds."""


@dataclass
class Testbed:
    """A cluster and its faulted member."""

    cluster: LocalCluster
    faulted: AnyMember
    proxies: Mapping[str, FaultProxy] = field(default_factory=dict)
    """The proxy in front of each member, by name, if the fault needs proxies."""
    _stalling: threading.Thread | None = field(default=None, init=False)
    _stop_stalling: threading.Event = field(default_factory=threading.Event, init=False)

    def endpoint(self, member: AnyMember) -> str:
        """Return the endpoint at which clients reach a member."""
        proxy = self.proxies.get(member.name)
        return proxy.endpoint if proxy else member.endpoint

    @property
    def endpoints(self) -> list[str]:
        """All endpoints. The faulted member is first, so clients that use only one start on it."""
        members = sorted(self.cluster, key=lambda member: member is not self.faulted)
        return [self.endpoint(member) for member in members]

    def names(self) -> dict[str, str]:
        """Map the member ids and endpoints that appear in recordings to member names."""
        names: dict[str, str] = {}
        for member in self.cluster:
            for endpoint in (member.endpoint, self.endpoint(member)):
                names |= {endpoint: member.name, f"http://{endpoint}": member.name}
            names[_status(member).member_id] = member.name
        return names

    def wait_until_healthy(self) -> None:
        """Wait until all members follow one leader. Raises TimeoutError."""
        deadline = time.monotonic() + HEALTHY_SECONDS
        while True:
            statuses = self.cluster.statuses(timeout_seconds=1.0)
            leaders = {status.leader_id for status in statuses.values()}
            if len(statuses) == len(self.cluster) and len(leaders) == 1 and 0 not in leaders:
                return
            if time.monotonic() > deadline:
                raise TimeoutError(f"the cluster was not healthy after {HEALTHY_SECONDS:g} s")
            time.sleep(POLL_SECONDS)

    def member_with(self, role: str) -> AnyMember:
        """Return a member with this role. The learner is the member that was added last."""
        if role == LEARNER:
            return self.cluster[-1]
        leader = self.cluster.wait_for_leader()
        return leader if role == LEADER else next(m for m in self.cluster if m is not leader)

    def time_election(self, since: float, timeout_seconds: float) -> float | None:
        """Return the seconds from ``since`` until another member leads, or None on timeout."""
        while time.monotonic() - since < timeout_seconds:
            for member in self.cluster:
                with suppress(OSError):
                    if member is not self.faulted and _status(member, 0.5).is_leader:
                        return time.monotonic() - since
            time.sleep(POLL_SECONDS / 2)
        return None

    def crash_and_start(self) -> None:
        self.faulted.kill()
        self.faulted.start()

    def start_stalling(self) -> None:
        """Pause the faulted member briefly and repeatedly, until :meth:`stop_stalling`."""

        def stall() -> None:
            while not self._stop_stalling.is_set():
                self.faulted.pause()
                time.sleep(STALL_SECONDS)
                self.faulted.resume()
                self._stop_stalling.wait(STALL_EVERY_SECONDS - STALL_SECONDS)

        self._stalling = threading.Thread(target=stall, name="stall", daemon=True)
        self._stalling.start()

    def stop_stalling(self) -> None:
        self._stop_stalling.set()
        if self._stalling is not None:
            self._stalling.join()

    def lag(self, seconds: float = LAG_SECONDS) -> None:
        """Delay the traffic between the faulted member and its peers."""
        for member in self.cluster:
            if member is not self.faulted:
                self.cluster.delay(self.faulted, member, seconds)

    def spread_over_zones(self, *, leader_is_near: bool) -> None:
        """Put each member into its own zone, with the leader in the nearest or the farthest."""
        leader = self.cluster.wait_for_leader()
        members = sorted(self.cluster, key=lambda each: (each is leader) != leader_is_near)
        zones = list(zip(members, ZONE_ROUND_TRIPS, strict=True))
        for member, round_trip in zones:
            self.proxies[member.name].delay(round_trip / 2)
        for (near, _), (far, round_trip) in combinations(zones, 2):
            self.cluster.delay(near, far, round_trip / 2)

    def restart_each(self) -> None:
        for member in self.cluster:
            member.restart()
            self.wait_until_healthy()
            time.sleep(BETWEEN_MEMBERS_SECONDS)

    def defragment_each(self) -> None:
        with self._client() as client:
            for member in self.cluster:
                client.maintenance.defragment(member.endpoint, timeout=REQUEST_SECONDS)
                time.sleep(BETWEEN_MEMBERS_SECONDS)

    def fill(self, megabytes: int) -> None:
        """Write this much data, each key twice, so that defragmentation has work to do."""
        with self._client() as client:
            for number in range(megabytes * 2):
                client.put(f"filling/{number % megabytes}", FILL_VALUE, retry="at_least_once")

    def stored(self, prefix: str) -> dict[int, Stored]:
        """Return the keys that a worker wrote."""
        with self._client() as client:
            return stored_keys(prefix, client.range(prefix, prefix=True, keys_only=True))

    def _client(self) -> Client:
        # A Config object keeps out ETCD_PINWHEEL_* variables, which are for the user's cluster.
        return Client(self.cluster.endpoints, config=Config(timeout=REQUEST_SECONDS))


@dataclass(frozen=True, slots=True)
class _Status:
    member_id: str
    is_leader: bool


def _status(member: AnyMember, timeout_seconds: float = REQUEST_SECONDS) -> _Status:
    """Read a member's id and role from its metrics, independently of the client under test."""
    opener = build_opener(ProxyHandler({}))  # ignores http_proxy
    with opener.open(f"http://{member.endpoint}/metrics", timeout=timeout_seconds) as response:
        metrics = response.read().decode()
    member_id = re.search(r'^etcd_server_id\{server_id="(\w+)"\} 1', metrics, re.MULTILINE)
    is_leader = re.search(r"^etcd_server_is_leader (\d)", metrics, re.MULTILINE)
    if member_id is None or is_leader is None:
        raise RuntimeError(f"{member.endpoint} does not report its id and role in /metrics")
    return _Status(member_id[1], is_leader[1] == "1")
