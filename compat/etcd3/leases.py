"""python-etcd3's ``Lease``."""

from collections.abc import Sequence
from functools import partial
from typing import Any

from ...client.errors import EtcdError
from ...client.sync import lease
from ...protos.etcdserverpb import LeaseKeepAliveResponse, LeaseTimeToLiveResponse
from .calls import call_with_timeouts, to_grpc_error


class Lease:
    """A lease that expires after ``ttl`` seconds, unless it is refreshed or kept alive."""

    def __init__(self, lease_id: int, ttl: int, etcd_client: Any = None) -> None:
        self.id = lease_id
        self.ttl = ttl
        self.etcd_client = etcd_client
        self.kept: lease.Lease | None = None
        """The native lease that renews this one with ``keep_alive=True``. See ``kept.lost``."""

    def revoke(self) -> None:
        """Revoke the lease, which deletes its keys."""
        self.let_expire()
        self.etcd_client.revoke_lease(self.id)

    def keep_alive(self) -> None:
        """Renew the lease in the background until it is revoked or its client is closed."""
        keep = partial(self.etcd_client.pinwheel.leases.keep_alive, self)
        try:
            self.kept = call_with_timeouts(
                lambda timeout: keep(timeout=timeout).open(), self.etcd_client.timeout
            )
        except EtcdError as error:
            raise to_grpc_error(error) from error

    def let_expire(self) -> None:
        """Stop renewing the lease in the background."""
        if self.kept is not None:
            self.kept.close()

    def refresh(self) -> list[LeaseKeepAliveResponse]:
        """Renew the lease once.

        Returns:
            A list with one response. Its ``TTL`` is 0 if the lease no longer exists.
        """
        return list(self.etcd_client.refresh_lease(self.id))

    @property
    def remaining_ttl(self) -> int:
        """The remaining seconds, requested from etcd, or -1 if the lease no longer exists."""
        return self._get_lease_info().TTL

    @property
    def granted_ttl(self) -> int:
        """The full time to live in seconds, requested from etcd."""
        return self._get_lease_info().grantedTTL

    @property
    def keys(self) -> Sequence[bytes]:
        """The attached keys, requested from etcd."""
        return self._get_lease_info().keys

    def _get_lease_info(self) -> LeaseTimeToLiveResponse:
        response: LeaseTimeToLiveResponse = self.etcd_client.get_lease_info(self.id)
        return response
