"""What was seen of a cluster, as data."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from urllib.parse import urlsplit

from ..endpoints import is_local
from ..operations.maintenance import Alarm, HashKV, Status
from ..operations.members import Member


@dataclass(frozen=True, slots=True)
class EndpointFacts:
    """What an endpoint has answered."""

    url: str
    trouble: str = ""
    """Why it did not tell its status; empty: it did."""
    auth_failed: bool = False
    """It answers, but only to a user who may ask."""
    is_for_root: bool = False
    """It answers, and tells its status only to root, as some releases do."""
    page_version: str = ""
    """What its page /version says; empty: not known."""
    other_scheme: str = ""
    """``http`` or ``https``, if that is what is spoken there, and not the URL's."""
    status: Status | None = None
    seconds: float | None = None
    """How long a status takes."""
    connect_seconds: float | None = None
    clock_ahead_seconds: float | None = None
    """How far the member's clock is ahead of this machine's; it tells only whole seconds."""
    certificate_days: float | None = None
    """How long its certificate is still valid."""
    hash: HashKV | None = None
    """Of its keys, at the same revision as the others'."""

    @property
    def name(self) -> str:
        """The address without the scheme."""
        return address_of(self.url)

    @property
    def is_silent(self) -> bool:
        """Whether nothing answers there, however it is asked."""
        is_about_tls = "certificate" in self.trouble or "TLS" in self.trouble
        return bool(self.trouble) and not (self.auth_failed or self.other_scheme or is_about_tls)

    @property
    def is_local(self) -> bool:
        """Whether it is on this machine."""
        return is_local(self.url)


@dataclass(frozen=True, slots=True)
class Observations:
    """All that was seen."""

    endpoints: Sequence[EndpointFacts]
    members: Sequence[Member] = ()
    """Empty: nobody could tell."""
    unreachable: Mapping[str, str] = field(default_factory=dict)
    """The client URLs that members advertise and that nothing accepts connections at, and why."""
    unusable: Mapping[str, str] = field(default_factory=dict)
    """Those that accept connections, and are no use to clients of this cluster, and why."""
    denied_checks: Sequence[str] = ()
    """What etcd tells only to root, and not to this user."""
    read_trouble: str = ""
    """Why no key could be read with a quorum."""
    alarms: Sequence[Alarm] = ()
    read_seconds: float | None = None
    """How long a read takes that needs a quorum."""
    authenticates: bool | None = None
    """Whether the cluster asks for users; None: not known."""
    own_certificate_days: float | None = None
    """How long the client's own certificate is still valid."""
    auth_error: str = ""
    """Why it refuses this user, or nobody in particular."""

    @property
    def clusters(self) -> set[int]:
        """The ids of the clusters that the endpoints belong to."""
        return {status.header.cluster_id for _, status in self.answering}

    @property
    def answering(self) -> list[tuple[EndpointFacts, Status]]:
        """The endpoints that have told their status, one for each member."""
        found = {
            each.status.header.member_id: (each, each.status)
            for each in reversed(self.endpoints)
            if each.status is not None
        }
        return list(reversed(found.values()))

    @property
    def known(self) -> list[tuple[EndpointFacts, Member]]:
        """The endpoints that answer, with the member that each leads to."""
        by_id = {member.id: member for member in self.members}
        by_address = {address_of(url): each for each in self.members for url in each.client_urls}
        found = [(each, by_id.get(status.header.member_id)) for each, status in self.answering]
        found += [(each, by_address.get(each.name)) for each in self.endpoints if each.is_for_root]
        return [(each, member) for each, member in found if member is not None]

    def member_name(self, member_id: int) -> str:
        """Return a member's name, or else its address or id."""
        for member in self.members:
            if member.id == member_id and member.name:
                return member.name
        return next(
            (each.name for each, status in self.answering if status.header.member_id == member_id),
            f"{member_id:x}",
        )

    def is_up(self, member: Member) -> bool:
        """Whether a member answers, or at least accepts connections."""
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
