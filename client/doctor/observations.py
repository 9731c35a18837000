"""Data that the doctor collects about a cluster."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from enum import StrEnum, auto
from typing import Final
from urllib.parse import urlsplit

from ..channel.failure_reason import ConnectCause
from ..endpoints import is_local
from ..operations.maintenance import Alarm, HashKV, Status
from ..operations.members import Member
from .text import Text

HANGS: Final = Text("it accepts connections but does not respond")
"""The ``error`` of an endpoint that accepts connections but sends no response."""


class RequestCause(StrEnum):
    """Why a request failed although a connection can be established."""

    TIMED_OUT = auto()
    LOGIN_FAILED = auto()
    NO_LEADER = auto()
    """The member can neither issue nor learn tokens, so it withholds its status."""
    WRONG_CLUSTER = auto()
    NOT_ETCD = auto()
    DENIED_BY_PROXY = auto()


CERTIFICATE_CAUSES: Final = frozenset(
    {
        ConnectCause.CERTIFICATE_NAME,
        ConnectCause.CERTIFICATE_EXPIRED,
        ConnectCause.CERTIFICATE_NOT_YET_VALID,
        ConnectCause.CERTIFICATE_UNTRUSTED,
        ConnectCause.CLIENT_CERTIFICATE,
    }
)
_RESPONSIVE_CAUSES: Final = CERTIFICATE_CAUSES | {
    ConnectCause.PEER_PORT,
    ConnectCause.TLS_FAILED,
    ConnectCause.TLS_REQUIRED,
    ConnectCause.TLS_UNSUPPORTED,
    RequestCause.LOGIN_FAILED,
    RequestCause.NO_LEADER,
    RequestCause.DENIED_BY_PROXY,
}


@dataclass(frozen=True, slots=True)
class EndpointFacts:
    """Observations of one endpoint."""

    url: str
    error: str = ""
    """Why the status request failed, or a proxy denied a read. Otherwise empty."""
    cause: ConnectCause | RequestCause | None = None
    """The kind of that failure, which selects the advice. None if it is unknown."""
    auth_failed: bool = False
    """Whether the member responded but requires valid credentials."""
    is_for_root: bool = False
    """Whether the member responded but reports its status only to root, as some releases do."""
    is_learner: bool = False
    """Whether a member that withholds its status has rejected a request as a learner."""
    page_version: str = ""
    """The version reported by ``/version``. Empty if unknown."""
    status: Status | None = None
    seconds: float | None = None
    """Median latency of a status request."""
    connect_seconds: float | None = None
    clock_ahead_seconds: float | None = None
    """How far the member's clock is ahead of the local clock, with a resolution of one second."""
    certificate_days: float | None = None
    """Days until the member's certificate expires."""
    hash: HashKV | None = None
    """Hash of the member's keys, taken at the same revision on all members."""

    @property
    def name(self) -> str:
        """The address without the scheme."""
        return address_of(self.url)

    @property
    def is_silent(self) -> bool:
        """Whether the endpoint is unresponsive, as opposed to failing on auth or TLS."""
        return bool(self.error) and not self.auth_failed and self.cause not in _RESPONSIVE_CAUSES

    @property
    def is_leaderless(self) -> bool:
        """Whether the member rejected a request for lack of a leader."""
        return self.cause is RequestCause.NO_LEADER

    @property
    def other_scheme(self) -> str:
        """``http`` or ``https`` if the port uses that scheme instead of the URL's."""
        if self.cause is ConnectCause.TLS_REQUIRED:
            return "https"
        return "http" if self.cause is ConnectCause.TLS_UNSUPPORTED else ""

    @property
    def is_local(self) -> bool:
        """Whether the endpoint is on this machine."""
        return is_local(self.url)


@dataclass(frozen=True, slots=True)
class Observations:
    """Observations of a whole cluster."""

    endpoints: Sequence[EndpointFacts]
    members: Sequence[Member] = ()
    """Empty if the member list could not be read."""
    unreachable: Mapping[str, str] = field(default_factory=dict)
    """Advertised client URLs that accept no connections, with the reason for each."""
    unusable: Mapping[str, str] = field(default_factory=dict)
    """Advertised client URLs that accept connections but are unusable, with the reason for each."""
    denied_checks: Sequence[str] = ()
    """Descriptions of the data that only root may read, if this user was denied access."""
    read_error: str = ""
    """Why the linearizable read failed."""
    alarms: Sequence[Alarm] = ()
    read_seconds: float | None = None
    """Median latency of a linearizable read."""
    authenticates: bool | None = None
    """Whether authentication is enabled, or None if unknown."""
    own_certificate_days: float | None = None
    """Days until the client's own certificate expires."""
    auth_error: str = ""
    """The cluster's error message if it rejected the credentials or found them missing."""

    @property
    def clusters(self) -> set[int]:
        """The IDs of the clusters that the endpoints belong to."""
        return {status.header.cluster_id for _, status in self.answering}

    @property
    def answering(self) -> list[tuple[EndpointFacts, Status]]:
        """The endpoints that reported their status, one per member."""
        found = {
            each.status.header.member_id: (each, each.status)
            for each in reversed(self.endpoints)
            if each.status is not None
        }
        return list(reversed(found.values()))

    @property
    def leaders_seen(self) -> dict[str, bool]:
        """Whether each responsive endpoint has a leader, by address.

        A learner keeps reporting a dead leader, so it counts only if it reports none.
        """
        return {
            each.name: bool(status.leader)
            for each, status in self.answering
            if not (status.learner and status.leader)
        } | {
            each.name: not each.is_leaderless
            for each in self.endpoints
            if each.status is None
            and not each.is_learner
            and (each.is_leaderless or each.is_for_root or each.auth_failed)
        }

    @property
    def is_leaderless(self) -> bool:
        """Whether members respond, but none of them has a leader."""
        return set(self.leaders_seen.values()) == {False}

    @property
    def known(self) -> list[tuple[EndpointFacts, Member]]:
        """The responsive endpoints, each paired with its member."""
        by_id = {member.id: member for member in self.members}
        by_address = {address_of(url): each for each in self.members for url in each.client_urls}
        found = [(each, by_id.get(status.header.member_id)) for each, status in self.answering]
        found += [(each, by_address.get(each.name)) for each in self.endpoints if each.is_for_root]
        return [(each, member) for each, member in found if member is not None]

    def member_name(self, member_id: int) -> str:
        """Return a member's name, falling back to its address and then its ID."""
        for member in self.members:
            if member.id == member_id and member.name:
                return member.name
        return next(
            (each.name for each, status in self.answering if status.header.member_id == member_id),
            f"{member_id:x}",
        )

    def is_up(self, member: Member) -> bool:
        """Return whether a member responds or at least accepts connections."""
        if any(status.header.member_id == member.id for _, status in self.answering):
            return True
        addresses = {address_of(url) for url in member.client_urls}
        silent = {each.name for each in self.endpoints if each.is_silent}
        if not addresses or addresses & silent:
            return False
        return any(url not in self.unreachable for url in member.client_urls)


def address_of(url: str) -> str:
    """Return a URL's ``host:port``."""
    return urlsplit(url).netloc or url
