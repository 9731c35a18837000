"""The cluster during a migration: its members change, and with them the endpoints."""

from __future__ import annotations

import socket
from collections.abc import Callable, Mapping, Sequence
from contextlib import ExitStack, suppress
from dataclasses import dataclass
from typing import Any, Final, TypeVar, cast
from urllib.parse import urlsplit

from google.protobuf.message import Message

from ....client.errors import CallError, PermissionDenied, Unauthenticated
from ....client.runtime.thread_pool import threads
from ....client.sync.client import Client
from ....protos import etcdserverpb as pb
from ....protos import rpcs
from ....protos.errors import UNHEALTHY
from ....protos.rpc import Rpc
from ...exits import Failure, in_a_line
from ...session import Session
from ...verbs.each_member import config_for

Request = TypeVar("Request", bound=Message)
Reply = TypeVar("Reply", bound=Message)

_SETTLING: Final = "etcd takes a change once its members have been connected for 5 s"
_LIST: Final = pb.MemberListRequest(linearizable=True)
_CONNECT_SECONDS: Final = 2.0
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
    def release(self) -> tuple[int, ...]:
        """The oldest release that a member runs, such as (3, 6)."""
        return min(tuple(map(int, each.version.split(".")[:2])) for each in self.statuses.values())


class Cluster:
    """Asks the members at the client URLs that they advertise."""

    def __init__(self, session: Session, closing: ExitStack) -> None:
        """Read the members at the session's endpoints. Raises the client's errors."""
        self._session = session
        self._closing = closing.enter_context(ExitStack())
        self._etcd = session.etcd
        self._urls: set[str] = set()
        listed = self._etcd.call(rpcs.CLUSTER_MEMBER_LIST, _LIST)
        self._id = listed.header.cluster_id
        self.members: Sequence[pb.Member] = listed.members

    def refresh(self) -> None:
        """Read the members anew, from any voter. Raises ``NotYet``."""
        reason = NotYet("no member has started")
        for voter in self.voters:
            try:
                self.members = self.ask(voter, rpcs.CLUSTER_MEMBER_LIST, _LIST).members
                return
            except NotYet as not_yet:
                reason = not_yet
        raise reason

    def _current_client(self) -> Client:
        urls = {url for member in self.members for url in member.clientURLs}
        if urls != self._urls:
            self._closing.close()
            self._etcd = self._closing.enter_context(
                Client(config=config_for(self._session, sorted(urls)))
            )
            self._urls = urls
        return self._etcd

    def health(self) -> Health:
        """Ask all members that have started how they are. Raises ``NotYet``."""
        started = [member for member in self.members if member.name]
        statuses = self._of_each(started, rpcs.MAINTENANCE_STATUS, pb.StatusRequest())
        leaders = {status.leader for status in statuses.values()}
        leader = next((member for member in started if {member.ID} == leaders), None)
        if leader is None:
            raise NotYet("the members do not agree on a leader")
        for member in started:
            if errors := statuses[member.ID].errors:
                said = ", ".join(error.rpartition("alarm:")[2].strip() for error in errors)
                raise NotYet(f"{member.name} reports {said}: `pinwheel doctor` says more")
        return Health(leader, statuses)

    def check_caught_up(self, learner: pb.Member, health: Health) -> None:
        """Raise ``NotYet`` unless it has applied all that the leader had at the time of ``health``.

        The leader promotes one that has nine tenths, even if it is still converting a snapshot.
        """
        status = self.ask(learner, rpcs.MAINTENANCE_STATUS, pb.StatusRequest())
        behind = health.statuses[health.leader.ID].raftIndex - status.raftAppliedIndex
        if behind > 0:
            raise NotYet(f"{learner.name} lacks {behind} entries")

    def check_peer_urls(self, learner: pb.Member, health: Health) -> None:
        """Raise ``NotYet`` if it does not listen at its peer URLs, where the leader's can be tried.

        It would follow all the same. But as the leader it could not renew the others' leases.
        """
        if not any(map(_listens, learner.peerURLs)) and any(map(_listens, health.leader.peerURLs)):
            raise NotYet(
                f"{learner.name} is not reached at {', '.join(learner.peerURLs)}: see its"
                " --listen-peer-urls. If only members may connect there, give --no-peer-check"
            )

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
        voters = (member for member in self.members if member.name and not member.isLearner)
        return sorted(voters, key=lambda member: member.name)

    def ask(
        self,
        member: pb.Member,
        rpc: Rpc[Request, Reply],
        request: Request,
        timeout_seconds: float | None = None,
    ) -> Reply:
        """Send a request to one member. Raises ``NotYet``, and the client's errors about rights."""
        reason = f"{member.name} advertises no client URL"
        for url in member.clientURLs:
            try:
                etcd = self._current_client()
                reply: Any = etcd.call(rpc, request, endpoint=url, timeout=timeout_seconds)
            except CallError as error:
                if isinstance(error, PermissionDenied | Unauthenticated):
                    raise
                reason = f"{member.name}, at the client URL that it advertises: {in_a_line(error)}"
                if error.text.startswith("etcdserver:"):
                    reason = (
                        _SETTLING
                        if error.text == UNHEALTHY.text
                        else f"{member.name}: {error.text}"
                    )
                continue
            answering = reply.header.cluster_id, reply.header.member_id
            if answering in ((self._id, member.ID), (0, 0)):  # etcd's MoveLeader has no header
                return cast("Reply", reply)
            other = "member" if answering[0] == self._id else "cluster"
            reason = f"{member.name} advertises the client URL {url}, where another {other} answers"
        raise NotYet(reason)

    def _of_each(
        self,
        members: Sequence[pb.Member],
        rpc: Rpc[Request, Reply],
        request: Request,
        timeout_seconds: float | None = None,
    ) -> Mapping[int, Reply]:
        self._current_client()  # not in the threads
        ask: Callable[..., Reply] = self.ask
        with threads(len(members)) as pool:
            asked = {
                each.ID: pool.submit(ask, each, rpc, request, timeout_seconds) for each in members
            }
            return {member_id: future.result() for member_id, future in asked.items()}


def _listens(peer_url: str) -> bool:
    url = urlsplit(peer_url)
    if url.scheme in ("http", "https"):
        with suppress(OSError, ValueError):
            socket.create_connection((url.hostname, url.port or 0), _CONNECT_SECONDS).close()
            return True
    return False
