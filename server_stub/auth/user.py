"""The user on whose behalf a request is carried out."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Final

from ...protos.etcdserverpb import InternalRaftRequest

ROOT_NAME: Final = "root"
"""Of the user that must exist, and of the role that may do everything."""


@dataclass(frozen=True, slots=True)
class User:
    """A user, and the revision of the auth store at which that was established."""

    name: str
    revision: int

    def signed(self, entry: InternalRaftRequest) -> InternalRaftRequest:
        """Write the user into an entry for the log, and return it.

        Permissions are checked where the entry is applied, so that all members decide alike.
        """
        if self.name:
            entry.header.username = self.name
            entry.header.auth_revision = self.revision
        return entry


ANYBODY: Final = User("", 0)
"""A caller without a token."""
MEMBER: Final = User(ROOT_NAME, 0)
"""A member of the cluster, which revokes expired leases, compacts, and raises alarms."""
