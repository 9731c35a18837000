"""Cluster members and their status."""

from collections.abc import Iterable, Iterator, Sequence
from typing import Any

from .messages import Alarm


class Member:
    """A snapshot of a cluster member's ID, name and URLs."""

    def __init__(
        self,
        id: int,  # noqa: A002
        name: str,
        peer_urls: Sequence[str],
        client_urls: Sequence[str],
        etcd_client: Any = None,
    ) -> None:
        self.id = id
        self.name = name
        self.peer_urls = peer_urls
        self.client_urls = client_urls
        self._etcd_client = etcd_client

    def remove(self) -> None:
        """Remove this member from the cluster."""
        self._etcd_client.remove_member(self.id)

    def update(self, peer_urls: Iterable[str]) -> None:
        """Change this member's peer URLs.

        Args:
            peer_urls: The URLs at which the other members reach it.
        """
        self._etcd_client.update_member(self.id, peer_urls)

    @property
    def active_alarms(self) -> Iterator[Alarm]:
        """The alarms that etcd reports for a request with this member's ID."""
        alarms: Iterator[Alarm] = self._etcd_client.list_alarms(member_id=self.id)
        return alarms

    def __str__(self) -> str:
        return f"Member {self.id}: peer urls: {self.peer_urls}, client urls: {self.client_urls}"


class Status:
    """A member's status. ``leader`` is None while the member knows no leader."""

    def __init__(
        self, version: str, db_size: int, leader: Member | None, raft_index: int, raft_term: int
    ) -> None:
        self.version = version
        self.db_size = db_size
        self.leader = leader
        self.raft_index = raft_index
        self.raft_term = raft_term
