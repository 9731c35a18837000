"""Execution of the playground's commands on a ``LocalCluster``."""

import time
from collections.abc import Callable, Mapping, Sequence
from dataclasses import replace
from typing import Final

from ....server_stub.local.base_member import AnyMember
from ....server_stub.local.calls import MemberStatus
from ....server_stub.local.cluster import LocalCluster
from .parsing import Command, CommandError
from .view import (
    DOWN,
    PARTITIONED,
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
"""The timeout for an election, or for a started member to become ready."""
NO_QUORUM_SECONDS: Final = 1.0
"""The timeout for a started member if there is no quorum, which it needs to become ready."""
CHANGE_SECONDS: Final = 20.0
"""The timeout for a membership change."""
_POLL_SECONDS: Final = 0.05
_LOG_LINES: Final = 15


class Playground:
    """A local cluster and the faults that were injected into it."""

    def __init__(self, cluster: LocalCluster) -> None:
        self._cluster = cluster
        self._paused: set[str] = set()
        self.partitioned: set[str] = set()
        """The names of the partitioned members, including those that are down or paused."""
        self._learners: set[str] = set()
        self._handlers: Mapping[str, Callable[[Sequence[AnyMember]], str]] = {
            "kill": self._kill,
            "stop": self._stop,
            "start": self._start,
            "pause": self._pause,
            "resume": self._resume,
            "partition": self._partition,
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
        """Fetch the status of all members."""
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
            responds=True,
            claims_leadership=status.is_leader,
            has_leader=bool(status.leader_id),
            revision=status.revision,
            term=status.term,
        )

    def _state(self, member: AnyMember) -> str:
        if not member.is_alive:
            return DOWN
        if member.name in self._paused:
            return PAUSED
        return PARTITIONED if member.name in self.partitioned else RUNNING

    def wait_until_settled(self, seconds: float = SETTLE_SECONDS) -> list[MemberView]:
        """Wait for a leader, unless there is no quorum, and return the members."""
        deadline = time.monotonic() + seconds
        while not is_settled(members := self.members()) and time.monotonic() < deadline:
            time.sleep(_POLL_SECONDS)
        return members

    def execute(self, command: Command) -> str:
        """Execute a command, and return its message, which may be empty.

        Raises:
            CommandError: A member is in the wrong state for the command.
            LocalMemberError: A member failed to start, or the cluster rejected the change.
        """
        chosen = [member for member in self._cluster if member.name in command.members]
        return self._handlers[command.verb](chosen)

    def _kill(self, members: Sequence[AnyMember]) -> str:
        for member in _require_running(members):
            member.kill()
            self._paused.discard(member.name)
        return ""

    def _stop(self, members: Sequence[AnyMember]) -> str:
        for member in _require_running(members):
            member.stop()
            self._paused.discard(member.name)
        return ""

    def _start(self, members: Sequence[AnyMember]) -> str:
        if running := [member.name for member in members if member.is_alive]:
            raise CommandError(f"already running: {', '.join(running)}")
        for member in members:
            member.launch()
        seconds = SETTLE_SECONDS if has_quorum(self.members()) else NO_QUORUM_SECONDS
        pending = [member for member in members if not member.is_ready_in(seconds)]
        if exited := next((member for member in pending if not member.is_alive), None):
            raise exited.startup_error("exited")
        names = ", ".join(member.name for member in pending)
        return f"Started, but waiting for a leader: {names}." if pending else ""

    def _pause(self, members: Sequence[AnyMember]) -> str:
        for member in _require_running(members):
            member.pause()
            self._paused.add(member.name)
        return ""

    def _resume(self, members: Sequence[AnyMember]) -> str:
        for member in members:
            member.resume()
            self._paused.discard(member.name)
        return ""

    def _partition(self, members: Sequence[AnyMember]) -> str:
        for member in members:
            self._cluster.isolate(member)
            self.partitioned.add(member.name)
        return ""

    def _heal(self, members: Sequence[AnyMember]) -> str:
        self.partitioned -= {member.name for member in members}
        self._cluster.heal()
        for member in self._cluster:
            if member.name in self.partitioned:
                self._cluster.isolate(member)
        return ""

    def _add_learner(self, _: Sequence[AnyMember]) -> str:
        learner = self._cluster.add_learner(timeout_seconds=CHANGE_SECONDS)
        self._learners.add(learner.name)
        return f"Added {learner.name} as a learner. Type 'promote' to make it a voter."

    def _promote(self, members: Sequence[AnyMember]) -> str:
        (learner,) = members
        self._cluster.promote(learner, CHANGE_SECONDS)
        self._learners.discard(learner.name)
        return ""

    def _remove(self, members: Sequence[AnyMember]) -> str:
        (member,) = members
        self._resume(members)
        self._cluster.remove(member, CHANGE_SECONDS)
        self.partitioned.discard(member.name)
        return ""

    def _log(self, members: Sequence[AnyMember]) -> str:
        (member,) = members
        return "\n".join(member.output.rstrip("\n").split("\n")[-_LOG_LINES:])


def _require_running(members: Sequence[AnyMember]) -> Sequence[AnyMember]:
    """Return the members, or raise ``CommandError`` if any of them is down."""
    if down := [member.name for member in members if not member.is_alive]:
        raise CommandError(f"already down: {', '.join(down)}")
    return members
