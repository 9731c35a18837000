"""Access to a cluster whose members, and therefore endpoints, change during a migration."""

import socket
from collections.abc import Callable, Mapping, Sequence
from contextlib import ExitStack, suppress
from dataclasses import dataclass
from typing import Any, Final, cast
from urllib.parse import urlsplit

from google.protobuf.message import Message

from ....client.channel.plaintext import consents_to_plaintext, secret_of
from ....client.errors import CallError, ConfigError, PermissionDenied, Unauthenticated
from ....client.runtime.thread_pool import threads
from ....client.sync.client import Client
from ....protos import etcdserverpb as pb
from ....protos import rpcs
from ....protos.errors import UNHEALTHY
from ....protos.rpc import Rpc
from ...exits import Failure, failure_reason
from ...session import Session
from ...verbs.each_member import config_for, usable_urls, why_unusable

_SETTLING: Final = "etcd accepts membership changes only after all members are connected for 5 s"
_LIST: Final = pb.MemberListRequest(linearizable=True)
_CONNECT_SECONDS: Final = 2.0
HASH_SECONDS: Final = 300.0
"""The timeout for a hash request, which makes the member read all of its data."""


class NotYet(Exception):
    """A condition that blocks the next step and may be temporary."""


@dataclass(frozen=True, slots=True)
class Health:
    """The state of a cluster in which all members respond and agree on the leader."""

    leader: pb.Member
    statuses: Mapping[int, pb.StatusResponse]

    def check_no_downgrade(self) -> None:
        """Raise ``NotYet`` during a downgrade, when etcd's version check lets no etcd join."""
        downgrade = self.statuses[self.leader.ID].downgradeInfo
        if downgrade.enabled:
            raise NotYet(
                f"a downgrade to {downgrade.targetVersion} is in progress; finish it by restarting"
                " each member, or cancel it"
            )


class Cluster:
    """A client that reaches each member at its advertised client URLs, without dropping TLS."""

    def __init__(self, session: Session, closing: ExitStack) -> None:
        """Fetch the member list from the session's endpoints. May raise ``CallError``."""
        _check_plaintext(session)
        self._session = session
        self._closing = closing.enter_context(ExitStack())
        self._etcd = session.etcd
        self._urls: set[str] = set()
        listed = self._etcd.call(rpcs.CLUSTER_MEMBER_LIST, _LIST)
        self._id = listed.header.cluster_id
        self.members: Sequence[pb.Member] = listed.members

    def refresh(self) -> None:
        """Fetch the member list again from any voter, or raise ``NotYet``."""
        reason = NotYet("no member has started")
        for voter in self.voters:
            try:
                self.members = self.send(voter, rpcs.CLUSTER_MEMBER_LIST, _LIST).members
                return
            except NotYet as not_yet:
                reason = not_yet
        raise reason

    def urls_of(self, member: pb.Member) -> list[str]:
        """Return the client URLs at which a member may be reached."""
        return usable_urls(self._session, member)

    def _current_client(self) -> Client:
        urls = {url for member in self.members for url in self.urls_of(member)}
        if urls != self._urls:
            self._closing.close()
            self._etcd = self._closing.enter_context(
                Client(config=config_for(self._session, sorted(urls)))
            )
            self._urls = urls
        return self._etcd

    def health(self) -> Health:
        """Fetch the status of every started member. Raise ``NotYet`` if any is unhealthy."""
        started = [member for member in self.members if member.name]
        statuses = self._send_to_all(started, rpcs.MAINTENANCE_STATUS, pb.StatusRequest())
        leaders = {status.leader for status in statuses.values()}
        leader = next((member for member in started if {member.ID} == leaders), None)
        if leader is None:
            raise NotYet("the members do not agree on a leader")
        for member in started:
            if errors := statuses[member.ID].errors:
                alarms = ", ".join(error.rpartition("alarm:")[2].strip() for error in errors)
                raise NotYet(f"{member.name} reports {alarms}; run `pinwheel doctor` for details")
        return Health(leader, statuses)

    def check_caught_up(self, learner: pb.Member, health: Health) -> None:
        """Raise ``NotYet`` unless the learner has applied the leader's log as of ``health``.

        The leader's own check is weaker. It promotes a learner that has 90% of the log, even if
        that learner is still converting a snapshot.
        """
        status = self.send(learner, rpcs.MAINTENANCE_STATUS, pb.StatusRequest())
        behind = health.statuses[health.leader.ID].raftIndex - status.raftAppliedIndex
        if behind > 0:
            raise NotYet(f"{learner.name} is {behind} entries behind")

    def check_peer_urls(self, learner: pb.Member, health: Health) -> None:
        """Raise ``NotYet`` if the leader's peer URLs are reachable but the learner's are not.

        Such a member can still follow. As the leader, it could not renew leases for the clients of
        other members.
        """
        if not _is_reachable(learner) and _is_reachable(health.leader):
            raise NotYet(
                f"{learner.name} is unreachable at {', '.join(learner.peerURLs)}; check its"
                " --listen-peer-urls, or pass --no-peer-check if only members can connect there"
            )

    def compare(self, health: Health) -> int:
        """Compare the voters' hashes, and return the revision that was compared.

        Learners are left out because they do not serve hash requests.

        Raises:
            NotYet: A voter does not respond, or the voters have compacted to different revisions.
            Failure: The hashes differ.
        """
        revision = min(health.statuses[each.ID].header.revision for each in self.voters)
        request = pb.HashKVRequest(revision=revision)
        found = self._send_to_all(self.voters, rpcs.MAINTENANCE_HASH_KV, request, HASH_SECONDS)
        if len({each.compact_revision for each in found.values()}) > 1:
            raise NotYet("the members have compacted to different revisions")
        if len({each.hash for each in found.values()}) > 1:
            hashes = ", ".join(f"{each.name} {found[each.ID].hash}" for each in self.voters)
            raise Failure(
                f"the members' data differs at revision {revision} (hashes: {hashes}); save a"
                " snapshot of each member, then remove the one that differs from the majority with"
                " `pinwheel member remove`"
            )
        return revision

    @property
    def voters(self) -> list[pb.Member]:
        """The voters that have started."""
        voters = (member for member in self.members if member.name and not member.isLearner)
        return sorted(voters, key=lambda member: member.name)

    def send[Request: Message, Reply: Message](
        self,
        member: pb.Member,
        rpc: Rpc[Request, Reply],
        request: Request,
        timeout_seconds: float | None = None,
    ) -> Reply:
        """Send a request to one member. Any failure except an auth error raises ``NotYet``."""
        reason = f"{why_unusable(member)}; check its --advertise-client-urls"
        for url in self.urls_of(member):
            try:
                etcd = self._current_client()
                reply: Any = etcd.call(rpc, request, endpoint=url, timeout=timeout_seconds)
            except CallError as error:
                if isinstance(error, PermissionDenied | Unauthenticated):
                    raise
                reason = (
                    f"{member.name} failed at its advertised client URL: {failure_reason(error)}"
                )
                if error.text.startswith("etcdserver:"):
                    reason = (
                        _SETTLING
                        if error.text == UNHEALTHY.text
                        else f"{member.name}: {error.text}"
                    )
                continue
            responder = reply.header.cluster_id, reply.header.member_id
            if responder in ((self._id, member.ID), (0, 0)):  # etcd's MoveLeader has no header
                return cast("Reply", reply)
            other = "member" if responder[0] == self._id else "cluster"
            reason = f"{member.name} advertises {url}, but another {other} responds there"
        raise NotYet(reason)

    def _send_to_all[Request: Message, Reply: Message](
        self,
        members: Sequence[pb.Member],
        rpc: Rpc[Request, Reply],
        request: Request,
        timeout_seconds: float | None = None,
    ) -> Mapping[int, Reply]:
        if any(map(self.urls_of, members)):
            self._current_client()  # create the client before the threads share it
        send: Callable[..., Reply] = self.send
        with threads(len(members)) as pool:
            futures = {
                each.ID: pool.submit(send, each, rpc, request, timeout_seconds) for each in members
            }
            return {member_id: future.result() for member_id, future in futures.items()}


def _check_plaintext(session: Session) -> None:
    """Raise ConfigError now if a new member's client URL could stop the migration halfway.

    That URL is unknown until the member has been added and started, and may be on any machine.
    """
    secret, endpoints = secret_of(session.config), session.endpoints
    uses_tls = session.config.has_tls or any(each.secure for each in endpoints)
    if secret and not (uses_tls or consents_to_plaintext(endpoints)):
        raise ConfigError(
            "endpoints",
            f"the {secret} would be sent in plaintext to the new members; write the endpoints with"
            " https:// for TLS, or with http:// to allow plaintext",
        )


def _is_reachable(member: pb.Member) -> bool:
    return any(map(_accepts_connections, member.peerURLs))


def _accepts_connections(peer_url: str) -> bool:
    url = urlsplit(peer_url)
    if url.scheme in ("http", "https"):
        with suppress(OSError, ValueError):
            socket.create_connection((url.hostname, url.port or 0), _CONNECT_SECONDS).close()
            return True
    return False
