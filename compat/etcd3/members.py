"""The members of a cluster."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from typing import Any

from .messages import Alarm


class Member:
    """A member, as it was when it was listed."""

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
        """Remove it from the cluster."""
        self._etcd_client.remove_member(self.id)

    def update(self, peer_urls: Iterable[str]) -> None:
        """Change the URLs at which other members reach it."""
        self._etcd_client.update_member(self.id, peer_urls)

    @property
    def active_alarms(self) -> Iterator[Alarm]:
        """The alarms that etcd lists when asked for this member's."""
        alarms: Iterator[Alarm] = self._etcd_client.list_alarms(member_id=self.id)
        return alarms

    def __str__(self) -> str:
        return f"Member {self.id}: peer urls: {self.peer_urls}, client urls: {self.client_urls}"


class Status:
    """The status of a member; ``leader`` is None while it knows of none."""

    def __init__(
        self, version: str, db_size: int, leader: Member | None, raft_index: int, raft_term: int
    ) -> None:
        self.version = version
        self.db_size = db_size
        self.leader = leader
        self.raft_index = raft_index
        self.raft_term = raft_term
