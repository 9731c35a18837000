"""A keep-alive machine and a simulated etcd that handles each stream's renewals serially."""

from collections import Counter, deque
from collections.abc import Callable
from dataclasses import dataclass, field
from random import Random
from typing import Any

from etcd_pinwheel.client.errors import PermissionDenied
from etcd_pinwheel.client.lease.keep_alive import KeepAliveMachine
from etcd_pinwheel.client.lease.renewal import LossReason, Renewal
from etcd_pinwheel.client.streams.stream import (
    CancelStream,
    OpenStream,
    PromoteStream,
    SendMessage,
    SetTimer,
)
from etcd_pinwheel.protos.errors import Code
from etcd_pinwheel.protos.etcdserverpb import LeaseKeepAliveResponse
from etcd_pinwheel.server_stub.simulation.loop import VirtualLoop


@dataclass(eq=False)
class Stream:
    """The server's side of a stream."""

    number: int
    is_hung: bool
    requests: deque[int] = field(default_factory=deque)


class Simulation:
    """A fake pump, network and server in virtual time."""

    def __init__(self, service_seconds: float = 0.02, one_way_seconds: float = 0.0005) -> None:
        self.service_seconds = service_seconds
        """The time per renewal, which is a follower's round trip to the leader."""
        self.one_way_seconds = one_way_seconds
        self.machine = KeepAliveMachine(Random(1))
        self._loop = loop = VirtualLoop()
        self.run, self._at, self._after = loop.run_for, loop.call_at, loop.call_later
        self.streams: dict[int, Stream] = {}
        self.hangs: Callable[[], bool] = lambda: False
        """Decides whether a new stream never responds."""
        self.paused_until = 0.0
        """The end of an election, during which no renewal completes."""
        self.denied: set[int] = set()
        self.renewals: list[Renewal] = []
        self.sent: list[int] = []
        self.opened = self.peak_streams = self.abandoned = 0
        self._ttls: dict[int, int] = {}
        self._expiries: dict[int, float] = {}
        self._timer: object = None

    @property
    def now(self) -> float:
        return self._loop.now

    @property
    def losses(self) -> Counter[LossReason]:
        """The number of lost leases, by reason."""
        return Counter(each.loss for each in self.renewals if each.loss)

    def keep(self, leases: int, ttl: int, *, over_seconds: float = 0.0) -> list[Renewal]:
        """Grant leases at even intervals, and keep them alive."""
        for _ in range(leases):
            self.add(Renewal.granted(self.grant(ttl), ttl, self.now))
            if over_seconds:
                self.run(over_seconds / leases)
        return self.renewals[-leases:]

    def grant(self, ttl: int) -> int:
        """Grant a lease, and return its ID."""
        lease_id = len(self._ttls) + 1
        self._ttls[lease_id], self._expiries[lease_id] = ttl, self.now + ttl
        return lease_id

    def add(self, renewal: Renewal) -> None:
        self.renewals.append(renewal)
        self.do(self.machine.add(renewal, self.now))

    def cut(self) -> None:
        """Reset the connection."""
        for stream in list(self.streams.values()):
            self._break(stream, ConnectionError("reset"))

    def hang(self) -> None:
        """Make the current streams silent."""
        for stream in self.streams.values():
            stream.is_hung = True

    # The pump

    def do(self, actions: Any) -> None:
        for action in actions:
            match action:
                case SendMessage(message, number):
                    self.sent.append(message.ID)
                    self._after(
                        self.one_way_seconds, self._arrive, self.streams[number], message.ID
                    )
                case SetTimer(time):
                    self._timer = action
                    if time is not None:
                        assert time >= self.now, "a timer in the past is a busy loop"
                        self._at(time, self._wake, action)
                case OpenStream(number):
                    assert number not in self.streams
                    stream = self.streams[number] = Stream(number, self.hangs())
                    self.opened += 1
                    self.peak_streams = max(self.peak_streams, len(self.streams))
                    self._after(0.001, self._report, stream, "opened")
                case CancelStream(unanswered, number=number):
                    self.abandoned += unanswered
                    self.streams.pop(number, None)
                case PromoteStream(rival):
                    self.abandoned += 1
                    self.streams[0] = self.streams.pop(rival)
                    self.streams[0].number = 0
                case _:
                    pass

    def _wake(self, timer: object) -> None:
        if timer is self._timer:
            self.do(self.machine.on_timer(self.now))

    def _is_live(self, stream: Stream) -> bool:
        return self.streams.get(stream.number) is stream

    def _report(self, stream: Stream, event: str, *args: Any) -> None:
        if not self._is_live(stream):
            return
        if event == "on_stream_end":
            del self.streams[stream.number]
        if stream.number:
            event = "on_extra_stream_end" if event == "on_stream_end" else f"extra_{event}"
            args = (stream.number, *args)
        self.do(getattr(self.machine, event)(*args, self.now))

    def _break(self, stream: Stream, error: Exception) -> None:
        stream.is_hung = True
        self._after(self.one_way_seconds, self._report, stream, "on_stream_end", error)

    # The server

    def _arrive(self, stream: Stream, lease_id: int) -> None:
        stream.requests.append(lease_id)
        if len(stream.requests) == 1:
            self._after(self.service_seconds, self._renew, stream)

    def _renew(self, stream: Stream) -> None:
        if stream.is_hung or not self._is_live(stream):
            return
        if self.now < self.paused_until:
            self._at(self.paused_until, self._renew, stream)
            return
        lease_id = stream.requests.popleft()
        if lease_id in self.denied:
            self._break(stream, PermissionDenied("denied", code=Code.PERMISSION_DENIED))
            return
        ttl = self._ttls[lease_id] if self.now < self._expiries[lease_id] else 0
        if ttl:
            self._expiries[lease_id] = self.now + ttl
        response = LeaseKeepAliveResponse(ID=lease_id, TTL=ttl)
        self._after(self.one_way_seconds, self._report, stream, "received", response)
        if stream.requests:
            self._after(self.service_seconds, self._renew, stream)
