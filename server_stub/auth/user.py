"""The user on whose behalf a request runs."""

from dataclasses import dataclass
from typing import Any, Final

from ...protos.etcdserverpb import InternalRaftRequest
from .names import encode_name, is_utf8, parse_raw

ROOT_NAME: Final = "root"
"""The name of the user that enabling auth requires, and of the role with every permission."""


@dataclass(frozen=True, slots=True)
class User:
    """A user's name, and the auth revision at which the user was identified."""

    name: str
    revision: int

    def signed(self, entry: InternalRaftRequest) -> InternalRaftRequest:
        """Return `entry` with this user in its header. Propose the result, which may be a copy.

        Permissions are checked when the entry is applied, so that all members decide alike.
        """
        if self.name:
            if not is_utf8(self.name):
                entry = parse_raw(InternalRaftRequest, entry.SerializeToString())
            header: Any = entry.header  # regular and raw headers both accept bytes
            header.username = encode_name(self.name)
            header.auth_revision = self.revision
        return entry


ANONYMOUS: Final = User("", 0)
"""A caller without credentials."""
MEMBER: Final = User(ROOT_NAME, 0)
"""The identity under which a member revokes expired leases, compacts and raises alarms."""
