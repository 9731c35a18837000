"""The network between members: with delays, losses and cut links."""

from collections.abc import Callable
from dataclasses import dataclass, replace
from random import Random

from etcd_pinwheel.protos import raftpb
from etcd_pinwheel.server_stub.raft.messages import Message

from .clock import Clock

Link = tuple[int, int]
"""(sender, receiver): one direction."""

LATENCY_SECONDS = 0.002


@dataclass(slots=True)
class MessageFaults:
    """The probabilities of faults for each message."""

    drop: float = 0.0
    """The probability of a loss; likewise for the others."""
    duplicate: float = 0.0
    delay: float = 0.0
    """The probability of a delay of up to ``slowest_seconds``."""
    slowest_seconds: float = 0.5
    reorder: bool = False
    """Whether a message may overtake another on its link."""


class Network:
    """Delivers messages through the clock."""

    def __init__(self, clock: Clock, random: Random) -> None:
        self.message_faults = MessageFaults()
        self.cuts: set[Link] = set()
        self.counts = dict.fromkeys(("sent", "cut", "dropped", "duplicated", "delayed"), 0)
        self._clock = clock
        self._random = random
        self._last_arrival: dict[Link, float] = {}

    def send(self, message: Message, deliver: Callable[[Message], None]) -> bool:
        """Send a message; return False if its link is cut and the sender may notice."""
        counts, message_faults, random = self.counts, self.message_faults, self._random
        counts["sent"] += 1
        link = (message.sender, message.to)
        if link in self.cuts:
            counts["cut"] += 1
            return False
        if message_faults.drop and random.random() < message_faults.drop:
            counts["dropped"] += 1
            return True
        self._clock.after(self._delay(link), self._arrive, link, message, deliver)
        # Proposals are not duplicated: streams do not do that, and Raft cannot detect copies.
        repeats = message.type != raftpb.MsgProp
        if message_faults.duplicate and repeats and random.random() < message_faults.duplicate:
            counts["duplicated"] += 1
            self._clock.after(self._delay(link), self._arrive, link, replace(message), deliver)
        return True

    def _arrive(self, link: Link, message: Message, deliver: Callable[[Message], None]) -> None:
        if link not in self.cuts:
            deliver(message)

    def _delay(self, link: Link) -> float:
        random, message_faults = self._random, self.message_faults
        seconds = LATENCY_SECONDS * (0.5 + random.random())
        if message_faults.delay and random.random() < message_faults.delay:
            self.counts["delayed"] += 1
            seconds = random.random() * message_faults.slowest_seconds
        if message_faults.reorder:
            return seconds
        arrival = max(self._clock.now + seconds, self._last_arrival.get(link, 0.0))
        self._last_arrival[link] = arrival
        return arrival - self._clock.now

    # Cutting links

    def cut(self, sides: tuple[set[int], set[int]], *, one_way: bool = False) -> set[Link]:
        """Cut all links from the first side to the second, and back; return those links."""
        links = {(a, b) for a in sides[0] for b in sides[1] if a != b}
        if not one_way:
            links |= {(b, a) for a, b in links}
        self.cuts |= links
        return links

    def heal(self) -> None:
        """Restore every link."""
        self.cuts.clear()

    def isolates(self, member: int, others: set[int]) -> bool:
        """Return whether all links from and to a member are cut."""
        return all({(member, each), (each, member)} <= self.cuts for each in others - {member})
