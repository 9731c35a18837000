"""Leases."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

from ...client.sync import lease
from ...protos.etcdserverpb import LeaseKeepAliveResponse, LeaseTimeToLiveResponse


class Lease:
    """A lease. It expires after ``ttl`` seconds, unless it is refreshed or kept alive."""

    def __init__(self, lease_id: int, ttl: int, etcd_client: Any = None) -> None:
        self.id = lease_id
        self.ttl = ttl
        self.etcd_client = etcd_client
        self.kept: lease.Lease | None = None
        """What renews it, if it was granted with ``keep_alive=True``: see its ``lost``."""

    def revoke(self) -> None:
        """End it, and delete its keys."""
        self.let_expire()
        self.etcd_client.revoke_lease(self.id)

    def let_expire(self) -> None:
        """Stop keeping it alive."""
        if self.kept is not None:
            self.kept.close()

    def refresh(self) -> list[LeaseKeepAliveResponse]:
        """Renew it once; return a list of one reply, whose ``TTL`` is 0 if it is gone."""
        return list(self.etcd_client.refresh_lease(self.id))

    @property
    def remaining_ttl(self) -> int:
        """The seconds that etcd says it has left; -1: it is gone."""
        return self._get_lease_info().TTL

    @property
    def granted_ttl(self) -> int:
        """The seconds that etcd says it has after a renewal."""
        return self._get_lease_info().grantedTTL

    @property
    def keys(self) -> Sequence[bytes]:
        """The keys that etcd says are attached to it."""
        return self._get_lease_info().keys

    def _get_lease_info(self) -> LeaseTimeToLiveResponse:
        reply: LeaseTimeToLiveResponse = self.etcd_client.get_lease_info(self.id)
        return reply
