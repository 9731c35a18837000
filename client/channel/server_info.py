"""The description of the server behind a connection."""

import re
from typing import NamedTuple

from ...balancers.api import Identity
from ..runtime.flow import Metadata
from ..server_profile import Profile


class ServerInfo(NamedTuple):
    """The findings of the client's checks. Each finding replaces the whole description."""

    identity: Identity | None = None
    """The cluster and member ID, once the connection has reported them."""
    is_learner: bool = False
    lacks_etcd: bool = False
    """Whether the server implements neither Txn nor Status."""
    version: str | None = None
    profile: Profile = Profile.ETCD
    """ETCD until a check shows otherwise."""
    rejects_member_list: bool = False
    status_denied_for: Metadata | None = None
    """The token, possibly empty, whose user may not call Status."""

    def __repr__(self) -> str:
        return f"<ServerInfo {self.identity} {self.version}>"  # without the token

    @property
    def lists_members(self) -> bool:
        """Whether a linearizable MemberList proves a quorum.

        etcd 3.4 ignores that flag, and other servers list only themselves.
        """
        release = tuple(map(int, re.findall(r"\d{1,9}", self.version or "")[:2]))
        return release >= (3, 5) and self.profile is Profile.ETCD and not self.rejects_member_list

    def after_reconnect(self) -> ServerInfo:
        """Return what is assumed of the endpoint's next connection."""
        return ServerInfo(is_learner=self.is_learner, profile=self.profile)
