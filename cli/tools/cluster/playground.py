"""Does to a local cluster what it is told."""

from __future__ import annotations

import time
from collections.abc import Callable, Mapping, Sequence
from dataclasses import replace
from typing import Final

from ....server_stub.local.base_member import AnyMember
from ....server_stub.local.calls import MemberStatus
from ....server_stub.local.cluster import LocalCluster
from .orders import BadOrder, Order
from .view import (
    CUT_OFF,
    DOWN,
    PAUSED,
    RUNNING,
    MemberFacts,
    MemberView,
    has_quorum,
    is_settled,
    views,
)

STATUS_SECONDS: Final = 0.5
SETTLE_SECONDS: Final = 10.0
"""How long to wait for a new leader, or for a member to serve."""
HOPELESS_SECONDS: Final = 1.0
"""The same for a member that waits for a leader which nobody can elect."""
CHANGE_SECONDS: Final = 20.0
_POLL_SECONDS: Final = 0.05
_SHOWN_LINES: Final = 15


class Playground:
    """A cluster, and what was done to its members."""

    def __init__(self, cluster: LocalCluster) -> None:
        self._cluster = cluster
        self._paused: set[str] = set()
        self._cut: set[str] = set()
        self._learners: set[str] = set()
        self._do: Mapping[str, Callable[[Sequence[AnyMember]], str]] = {
            "kill": self._kill,
            "stop": self._stop,
            "start": self._start,
            "pause": self._pause,
            "resume": self._resume,
            "cut": self._cut_off,
            "heal": self._heal,
            "learner": self._add_learner,
            "promote": self._promote,
            "remove": self._remove,
            "log": self._log,
        }

    @property
    def endpoints(self) -> list[str]:
        return self._cluster.endpoints

    @property
    def names(self) -> list[str]:
        return [member.name for member in self._cluster]

    def members(self) -> list[MemberView]:
        """Ask all members how they stand."""
        statuses = self._cluster.statuses(STATUS_SECONDS)
        for name, status in statuses.items():
            (self._learners.add if status.is_learner else self._learners.discard)(name)
        return views([self._facts(each, statuses.get(each.name)) for each in self._cluster])

    def _facts(self, member: AnyMember, status: MemberStatus | None) -> MemberFacts:
        facts = MemberFacts(
            name=member.name,
            endpoint=member.endpoint,
            state=self._state(member),
            votes=member.name not in self._learners,
        )
        if status is None:
            return facts
        return replace(
            facts,
            answers=True,
            claims_to_lead=status.is_leader,
            has_leader=bool(status.leader_id),
            revision=status.revision,
            term=status.term,
        )

    def _state(self, member: AnyMember) -> str:
        if not member.is_alive:
            return DOWN
        if member.name in self._paused:
            return PAUSED
        return CUT_OFF if member.name in self._cut else RUNNING

    def settled(self, seconds: float = SETTLE_SECONDS) -> list[MemberView]:
        """Wait until there is a leader again, if there can be one, and return the members."""
        deadline = time.monotonic() + seconds
        while not is_settled(members := self.members()) and time.monotonic() < deadline:
            time.sleep(_POLL_SECONDS)
        return members

    def carry_out(self, order: Order) -> str:
        """Do it; return what there is to say. Raises BadOrder and LocalMemberError."""
        chosen = [member for member in self._cluster if member.name in order.members]
        return self._do[order.verb](chosen)

    def _kill(self, members: Sequence[AnyMember]) -> str:
        for member in _running(members):
            member.kill()
            self._paused.discard(member.name)
        return ""

    def _stop(self, members: Sequence[AnyMember]) -> str:
        for member in _running(members):
            member.stop()
            self._paused.discard(member.name)
        return ""

    def _start(self, members: Sequence[AnyMember]) -> str:
        if running := [member.name for member in members if member.is_alive]:
            raise BadOrder(f"{' '.join(running)}: running already")
        for member in members:
            member.launch()
        seconds = SETTLE_SECONDS if has_quorum(self.members()) else HOPELESS_SECONDS
        late = [member for member in members if not member.is_ready_in(seconds)]
        if ended := next((member for member in late if not member.is_alive), None):
            raise ended.given_up("has ended")
        names = " ".join(member.name for member in late)
        return f"{names}: started; not ready yet, for that takes a leader." if late else ""

    def _pause(self, members: Sequence[AnyMember]) -> str:
        for member in _running(members):
            member.pause()
            self._paused.add(member.name)
        return ""

    def _resume(self, members: Sequence[AnyMember]) -> str:
        for member in members:
            member.resume()
            self._paused.discard(member.name)
        return ""

    def _cut_off(self, members: Sequence[AnyMember]) -> str:
        for member in members:
            self._cluster.isolate(member)
            self._cut.add(member.name)
        return ""

    def _heal(self, members: Sequence[AnyMember]) -> str:
        self._cut -= {member.name for member in members}
        self._cluster.heal()
        for member in self._cluster:
            if member.name in self._cut:
                self._cluster.isolate(member)
        return ""

    def _add_learner(self, _: Sequence[AnyMember]) -> str:
        learner = self._cluster.add_learner(timeout_seconds=CHANGE_SECONDS)
        self._learners.add(learner.name)
        return f"{learner.name} receives everything and does not vote, until 'promote'."

    def _promote(self, members: Sequence[AnyMember]) -> str:
        (learner,) = members
        self._cluster.promote(learner, CHANGE_SECONDS)
        self._learners.discard(learner.name)
        return ""

    def _remove(self, members: Sequence[AnyMember]) -> str:
        (member,) = members
        self._resume(members)
        self._cluster.remove(member, CHANGE_SECONDS)
        self._cut.discard(member.name)
        return ""

    def _log(self, members: Sequence[AnyMember]) -> str:
        (member,) = members
        return "\n".join(member.output.rstrip("\n").split("\n")[-_SHOWN_LINES:])


def _running(members: Sequence[AnyMember]) -> Sequence[AnyMember]:
    if down := [member.name for member in members if not member.is_alive]:
        raise BadOrder(f"{' '.join(down)}: down already")
    return members
