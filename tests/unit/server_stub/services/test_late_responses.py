"""A leader's decisions about members with late responses, with a real Raft."""

from collections import defaultdict
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, field
from types import SimpleNamespace
from typing import Any

import pytest

from etcd_pinwheel.protos import raftpb
from etcd_pinwheel.server_stub.apply.membership import Membership
from etcd_pinwheel.server_stub.cluster.membership import ClusterMember, save_members
from etcd_pinwheel.server_stub.config import Settings
from etcd_pinwheel.server_stub.raft.config import Config
from etcd_pinwheel.server_stub.raft.core import Raft, Role
from etcd_pinwheel.server_stub.raft.log import Log
from etcd_pinwheel.server_stub.raft.messages import Message
from etcd_pinwheel.server_stub.services.automatic_promotion import AutomaticPromotion
from etcd_pinwheel.server_stub.services.learner_monitor import POLL_SECONDS, Demotion, Promotion
from tests.support.effort import scaled
from tests.support.server_stub.memory_backend import MemoryBackend

ELECTION_MS = 250  # as long as the time between two looks, so that each sees the same part of it
HEARTBEAT_MS = 50
LOOK_MS = round(POLL_SECONDS * 1000)
MINUTE_MS = 60_000
LOOK_PHASES = range(0, HEARTBEAT_MS, scaled(30, 10))
"""The delay between a tick and a check, in milliseconds."""

ANSWERS = {
    raftpb.MsgPreVote: raftpb.MsgPreVoteResp,
    raftpb.MsgVote: raftpb.MsgVoteResp,
    raftpb.MsgHeartbeat: raftpb.MsgHeartbeatResp,
    raftpb.MsgApp: raftpb.MsgAppResp,
}


def answer_to(asked: Message) -> Message:
    """Return the response of a member that agrees to everything."""
    index = asked.index + len(asked.entries) if asked.type == raftpb.MsgApp else 0
    return Message(ANSWERS[asked.type], asked.sender, asked.to, asked.term, index=index)


@dataclass
class Late:
    """A leader, member 1, with others that answer after a delay; in milliseconds."""

    voters: set[int]
    learners: set[int]
    late_ms: dict[int, int]
    settings: dict[str, Any]
    now: int = 0
    silent: set[int] = field(default_factory=set)
    under_way: dict[int, list[Message]] = field(default_factory=lambda: defaultdict(list))

    def __post_init__(self) -> None:
        settings = Settings(
            election_timeout_ms=ELECTION_MS, heartbeat_interval_ms=HEARTBEAT_MS, **self.settings
        )
        backend = MemoryBackend()
        everybody = sorted(self.voters | self.learners)
        save_members(
            backend,
            [ClusterMember(each, (), is_learner=each in self.learners) for each in everybody],
        )
        self.core = Raft(
            Config(id=1, election_ticks=ELECTION_MS // HEARTBEAT_MS),
            Log([]),
            raftpb.HardState(),
            raftpb.ConfState(voters=self.voters, learners=self.learners),
            lambda n: 0,
        )
        promoting: Any = SimpleNamespace(may_demote=True)
        self.promotion = AutomaticPromotion(
            self.core, Membership(backend, 7), promoting, settings, lambda: self.now / 1000
        )
        self.core.campaign()

    def steps(self, for_ms: int, look_phase: int) -> Iterator[tuple[int, Promotion | Demotion]]:
        """Let time pass; yield what is decided, and when. It has no effect."""
        for _ in range(for_ms):
            self.now += 1
            if self.now % HEARTBEAT_MS == 0:
                self.core.tick()
            for message in self.under_way.pop(self.now, ()):
                self.core.step(message)
            self.exchange()
            if self.now % LOOK_MS == look_phase and (step := self.promotion.poll()):
                yield self.now, step

    def exchange(self) -> None:
        """Save what is to be saved, and send what is to be sent."""
        self.post(self.core.messages())
        while (ready := self.core.ready()) is not None:
            self.core.saved(ready)
            for entry in self.core.committed(1000):
                self.core.applied(entry.Index)
            self.post(self.core.messages())

    def post(self, messages: Iterable[Message]) -> None:
        for message in messages:
            if message.to not in self.silent:
                at = self.now + self.late_ms.get(message.to, 1)
                self.under_way[at].append(answer_to(message))


STANDBY = {"standby_failover_seconds": 1.0}
PROMOTE = {"learner_auto_promote": True, "learner_promote_healthy_seconds": 10.0}


@pytest.mark.parametrize("look_phase", LOOK_PHASES)
@pytest.mark.scaled
def test_a_voter_with_late_responses_is_not_dead(look_phase: int) -> None:
    late = Late({1, 2, 3, 4}, set(), {4: 30}, STANDBY)
    assert not list(late.steps(3 * MINUTE_MS, look_phase))
    assert late.core.role is Role.LEADER


@pytest.mark.parametrize("look_phase", LOOK_PHASES)
@pytest.mark.scaled
def test_a_silent_voter_counts_as_dead_in_time(look_phase: int) -> None:
    late = Late({1, 2, 3, 4}, set(), {4: 30}, STANDBY)
    assert not list(late.steps(MINUTE_MS, look_phase))
    late.silent.add(4)
    at, step = next(late.steps(MINUTE_MS, look_phase))
    assert isinstance(step, Demotion)
    assert step.id == 4
    assert 1000 - LOOK_MS <= at - MINUTE_MS <= 1000 + ELECTION_MS + LOOK_MS


@pytest.mark.parametrize("look_phase", LOOK_PHASES)
def test_a_learner_with_late_responses_keeps_up(look_phase: int) -> None:
    late = Late({1, 2, 3}, {4}, {4: 30}, PROMOTE)
    at, step = next(late.steps(MINUTE_MS, look_phase))
    assert isinstance(step, Promotion)
    assert step.id == 4
    assert at <= 10_000 + 3 * LOOK_MS
