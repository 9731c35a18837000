"""The cluster during a migration: its members change, and with them the endpoints."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from contextlib import ExitStack
from dataclasses import dataclass
from typing import Final, TypeVar

from google.protobuf.message import Message

from ....client.errors import CallError, PermissionDenied, Unauthenticated
from ....client.threads import threads
from ....protos import etcdserverpb as pb
from ....protos import rpcs
from ....protos.rpc import Rpc
from ...api import Api
from ...exits import Failure, in_a_line
from ...session import Session
from ...verbs.each_member import config_for

Request = TypeVar("Request", bound=Message)
Reply = TypeVar("Reply", bound=Message)

HASH_SECONDS: Final = 300.0
"""A member reads all its data for a hash."""


class NotYet(Exception):
    """The cluster is not ready for the next step; that may pass."""


@dataclass(frozen=True, slots=True)
class Health:
    """A cluster whose members all answer and follow one leader."""

    leader: pb.Member
    statuses: Mapping[int, pb.StatusResponse]

    @property
    def release(self) -> str:
        """The oldest release that a member runs, such as 3.6."""
        versions = (each.version.split(".")[:2] for each in self.statuses.values())
        return ".".join(min(versions, key=lambda version: tuple(map(int, version))))


class Cluster:
    """Asks the members at the client URLs that they advertise."""

    def __init__(self, session: Session, closing: ExitStack) -> None:
        self._session = session
        self._api = session.api
        self._closing = closing.enter_context(ExitStack())
        self.members: Sequence[pb.Member] = ()
        self.endpoints: list[str] = []

    def refresh(self) -> None:
        """Read the members anew. Raises the client's errors."""
        request = pb.MemberListRequest(linearizable=True)
        self.members = self._api.request(rpcs.CLUSTER_MEMBER_LIST, request).members
        endpoints = [url for member in self.members for url in member.clientURLs]
        if endpoints != self.endpoints:
            self._closing.close()
            self._api = self._closing.enter_context(Api(config_for(self._session, endpoints)))
            self.endpoints = endpoints

    def health(self) -> Health:
        """Ask all members that have started how they are. Raises ``NotYet``."""
        started = [member for member in self.members if member.name]
        statuses = self._of_each(started, rpcs.MAINTENANCE_STATUS, pb.StatusRequest())
        leaders = {status.leader for status in statuses.values()}
        leader = next((member for member in started if {member.ID} == leaders), None)
        if leader is None:
            raise NotYet("the members do not agree on a leader")
        for member in started:
            status = statuses[member.ID]
            if status.header.member_id != member.ID:
                raise NotYet(f"the client URL of {member.name} leads to another member")
            if status.errors:
                raise NotYet(f"{member.name} reports {'; '.join(status.errors)}")
        return Health(leader, statuses)

    def check_caught_up(self, learner: pb.Member, health: Health) -> None:
        """Raise ``NotYet`` unless it has applied all that the leader had at the time of ``health``.

        The leader promotes one that has nine tenths, even if it is still converting a snapshot.
        """
        status = self.ask(learner, rpcs.MAINTENANCE_STATUS, pb.StatusRequest())
        behind = health.statuses[health.leader.ID].raftIndex - status.raftAppliedIndex
        if behind > 0:
            raise NotYet(f"{learner.name} lacks {behind} entries")

    def compare(self, health: Health) -> int:
        """Return the revision at which all voters have the same data; learners do not tell.

        Raises ``NotYet``, and ``Failure`` if the data differs.
        """
        revision = min(health.statuses[each.ID].header.revision for each in self.voters)
        request = pb.HashKVRequest(revision=revision)
        found = self._of_each(self.voters, rpcs.MAINTENANCE_HASH_KV, request, HASH_SECONDS)
        if len({each.compact_revision for each in found.values()}) > 1:
            raise NotYet("the members have compacted to different revisions")
        if len({each.hash for each in found.values()}) > 1:
            hashes = ", ".join(f"{each.name} {found[each.ID].hash}" for each in self.voters)
            raise Failure(
                f"the members' data differs at revision {revision} (hashes: {hashes}): remove the"
                " one that differs from most, with `member remove`"
            )
        return revision

    @property
    def voters(self) -> list[pb.Member]:
        """The voters that have started."""
        return [member for member in self.members if member.name and not member.isLearner]

    def ask(
        self,
        member: pb.Member,
        rpc: Rpc[Request, Reply],
        request: Request,
        timeout_seconds: float | None = None,
    ) -> Reply:
        """Send a request to one member. Raises ``NotYet``, and the client's errors about rights."""
        reason = "it advertises no client URL"
        for url in member.clientURLs:
            try:
                return self._api.request(rpc, request, endpoint=url, timeout=timeout_seconds)
            except (PermissionDenied, Unauthenticated):
                raise
            except CallError as error:
                reason = in_a_line(error)
        raise NotYet(f"{member.name}: {reason}")

    def _of_each(
        self,
        members: Sequence[pb.Member],
        rpc: Rpc[Request, Reply],
        request: Request,
        timeout_seconds: float | None = None,
    ) -> Mapping[int, Reply]:
        ask: Callable[..., Reply] = self.ask
        with threads(len(members)) as pool:
            asked = {
                each.ID: pool.submit(ask, each, rpc, request, timeout_seconds) for each in members
            }
            return {member_id: future.result() for member_id, future in asked.items()}
