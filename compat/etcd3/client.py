"""python-etcd3's client classes."""

from collections.abc import Callable, Iterable, Iterator
from typing import IO, Any

from ...client.endpoints import PathLike
from ...client.keys import prefix_end
from ...protos import etcdserverpb as pb
from . import messages
from .endpoints import Endpoint as Endpoint
from .endpoints import Options, addresses
from .events import Event
from .exceptions import WatchTimedOut
from .kv import KeyValueMethods
from .leases import Lease
from .locks import Lock
from .members import Member
from .members import Status as Status
from .messages import Alarm as Alarm
from .messages import KVMetadata as KVMetadata
from .messages import Text
from .session import EtcdTokenCallCredentials as EtcdTokenCallCredentials
from .session import read_tls, translate_errors
from .transactions import Transactions as Transactions
from .utils import response_to_event_iterator
from .watch import Callback, ResponseWatch, WatchResponse

Cancel = Callable[[], None]


class MultiEndpointEtcd3Client(KeyValueMethods):
    """A thread-safe client for one or more members.

    A write that may have been applied is never retried.

    A failed call raises ``ConnectionFailedError``, ``ConnectionTimeoutError``,
    ``InternalServerError`` or ``PreconditionFailedError``, depending on its status code. Other
    codes raise ``grpc.RpcError``. The methods below list only additional exceptions.
    """

    # Watches

    def watch(self, key: Text, **kwargs: Any) -> tuple[Iterator[Event], Cancel]:
        """Watch a key for events.

        Args:
            key: The key to watch.
            **kwargs: ``range_end``, ``start_revision``, ``progress_notify``, ``filters`` or
                ``prev_kv``. See :meth:`.Watcher.add_callback`.

        Returns:
            An iterator of events, and a function that cancels the watch.

        Raises:
            WatchTimedOut: The watch was not created within the client's timeout.
            RevisionCompactedError: The next revision has been compacted. The iterator can raise
                this too.
        """
        responses, cancel = self.watch_response(key, **kwargs)
        return response_to_event_iterator(responses), cancel

    def watch_prefix(self, key_prefix: Text, **kwargs: Any) -> tuple[Iterator[Event], Cancel]:
        """Watch all keys with a prefix. Otherwise the same as :meth:`watch`."""
        return self.watch(key_prefix, **_with_prefix(key_prefix, kwargs))

    def watch_response(self, key: Text, **kwargs: Any) -> tuple[Iterator[WatchResponse], Cancel]:
        """Watch a key like :meth:`watch`, but iterate over whole responses.

        Returns:
            An iterator of ``WatchResponse`` objects, and a function that cancels the watch.
        """
        watch = self._create_watch(key, kwargs)

        def responses() -> Iterator[WatchResponse]:
            try:
                while response := self._next_response(watch, None):
                    yield response
            finally:
                watch.close()

        return responses(), watch.close

    def watch_prefix_response(
        self, key_prefix: Text, **kwargs: Any
    ) -> tuple[Iterator[WatchResponse], Cancel]:
        """Watch all keys with a prefix. Otherwise the same as :meth:`watch_response`."""
        return self.watch_response(key_prefix, **_with_prefix(key_prefix, kwargs))

    def watch_once(self, key: Text, timeout: float | None = None, **kwargs: Any) -> Event:
        """Wait for the next event on a key.

        Args:
            key: The key to watch.
            timeout: Seconds to wait, or None for no limit.
            **kwargs: Options of :meth:`watch`.

        Returns:
            The first event.

        Raises:
            WatchTimedOut: No event arrived in time, or the client was closed.
        """
        events_only = kwargs | {"progress_notify": False}
        return self.watch_once_response(key, timeout, **events_only).events[0]

    def watch_prefix_once(
        self, key_prefix: Text, timeout: float | None = None, **kwargs: Any
    ) -> Event:
        """Wait for the next event under a prefix. Otherwise the same as :meth:`watch_once`."""
        return self.watch_once(key_prefix, timeout, **_with_prefix(key_prefix, kwargs))

    def watch_once_response(
        self, key: Text, timeout: float | None = None, **kwargs: Any
    ) -> WatchResponse:
        """Wait for the first response of a new watch on a key.

        Args:
            key: The key to watch.
            timeout: Seconds to wait, or None for no limit.
            **kwargs: Options of :meth:`watch`.

        Returns:
            The first response. A progress notification has no events.

        Raises:
            WatchTimedOut: No response arrived in time, or the client was closed.
        """
        watch = self._create_watch(key, kwargs)
        try:
            response = self._next_response(watch, timeout)
        finally:
            watch.close()
        if response is None:
            raise WatchTimedOut("the client was closed")
        return response

    def watch_prefix_once_response(
        self, key_prefix: Text, timeout: float | None = None, **kwargs: Any
    ) -> WatchResponse:
        """Wait for a response under a prefix. Otherwise the same as :meth:`watch_once_response`."""
        return self.watch_once_response(key_prefix, timeout, **_with_prefix(key_prefix, kwargs))

    @translate_errors
    def add_watch_callback(self, key: Text, callback: Callback, *args: Any, **kwargs: Any) -> int:
        """Watch a key, and pass each response to a callback on a background thread.

        Args:
            key: The key to watch.
            callback: Receives each ``WatchResponse``. If the watch fails, the last call receives
                the exception instead.
            *args: Options of :meth:`.Watcher.add_callback`.
            **kwargs: The same options, by name.

        Returns:
            The watch ID, for :meth:`cancel_watch`.

        Raises:
            WatchTimedOut: The watch was not created within the client's timeout.
        """
        return self.watcher.add_callback(key, callback, *args, **kwargs)

    def add_watch_prefix_callback(self, key_prefix: Text, callback: Callback, **kwargs: Any) -> int:
        """Watch all keys with a prefix. Otherwise the same as :meth:`add_watch_callback`."""
        return self.add_watch_callback(key_prefix, callback, **_with_prefix(key_prefix, kwargs))

    def cancel_watch(self, watch_id: int) -> None:
        """Cancel a callback watch.

        Args:
            watch_id: The ID from :meth:`add_watch_callback`. An unknown ID is ignored.
        """
        self.watcher.cancel(watch_id)

    @translate_errors
    def _create_watch(self, key: Text, options: dict[str, Any]) -> ResponseWatch:
        return ResponseWatch.create(self.pinwheel, self.timeout, key, **options)

    @translate_errors
    def _next_response(self, watch: ResponseWatch, timeout: float | None) -> WatchResponse | None:
        return watch.next_response(timeout)

    # Leases and locks

    @translate_errors
    def lease(self, ttl: int, lease_id: int | None = None, *, keep_alive: bool = False) -> Lease:
        """Grant a lease.

        Args:
            ttl: The time to live, in seconds.
            lease_id: The ID to request. By default, the server chooses one.
            keep_alive: Renew the lease in the background until it is revoked or the client is
                closed.

        Returns:
            The new lease.
        """
        response = self._call_unary(
            self.leasestub.LeaseGrant, pb.LeaseGrantRequest(TTL=ttl, ID=lease_id)
        )
        lease = Lease(response.ID, response.TTL, self)
        if keep_alive:
            lease.keep_alive()
        return lease

    def revoke_lease(self, lease_id: int) -> None:
        """Revoke a lease, which deletes its keys.

        Args:
            lease_id: The lease's ID.
        """
        self._call_unary(self.leasestub.LeaseRevoke, pb.LeaseRevokeRequest(ID=lease_id))

    def refresh_lease(self, lease_id: int) -> Iterator[pb.LeaseKeepAliveResponse]:
        """Renew a lease once. The request is sent when iteration starts.

        Args:
            lease_id: The lease's ID.

        Yields:
            One ``LeaseKeepAliveResponse``. Its ``TTL`` is 0 if the lease no longer exists.
        """
        requests = iter([pb.LeaseKeepAliveRequest(ID=lease_id)])
        yield from self._call_stream(self.leasestub.LeaseKeepAlive, requests)

    def get_lease_info(self, lease_id: int) -> pb.LeaseTimeToLiveResponse:
        """Look up a lease.

        Args:
            lease_id: The lease's ID.

        Returns:
            etcd's response, with the attached ``keys``, and ``TTL`` and ``grantedTTL`` in seconds.
        """
        request = pb.LeaseTimeToLiveRequest(ID=lease_id, keys=True)
        response: pb.LeaseTimeToLiveResponse = self._call_unary(
            self.leasestub.LeaseTimeToLive, request
        )
        return response

    def lock(self, name: str, ttl: int = 60, *, keep_alive: bool = False) -> Lock:
        """Create a lock object without acquiring it.

        Args:
            name: The lock's name. Its key is ``/locks/<name>``.
            ttl: Seconds after which a held lock expires, unless it is renewed.
            keep_alive: Also renew the lock after ``acquire``. A ``with`` block always does.

        Returns:
            The lock, which is also a context manager.
        """
        return Lock(name, ttl, self, keep_alive=keep_alive)

    # Members

    @property
    def members(self) -> Iterator[Member]:
        """The cluster's members, requested when iteration starts.

        As in python-etcd3, every failure raises ``grpc.RpcError``.
        """
        response = self.clusterstub.MemberList(pb.MemberListRequest(), self.timeout)
        yield from map(self._member, response.members)

    def add_member(self, urls: Iterable[str]) -> Member:
        """Add a voting member to the cluster.

        Args:
            urls: The new member's peer URLs.

        Returns:
            The new member.
        """
        response = self._call_unary(self.clusterstub.MemberAdd, pb.MemberAddRequest(peerURLs=urls))
        return self._member(response.member)

    def remove_member(self, member_id: int) -> None:
        """Remove a member from the cluster.

        Args:
            member_id: The member's ID.
        """
        self._call_unary(self.clusterstub.MemberRemove, pb.MemberRemoveRequest(ID=member_id))

    def update_member(self, member_id: int, peer_urls: Iterable[str]) -> None:
        """Change a member's peer URLs.

        Args:
            member_id: The member's ID.
            peer_urls: The URLs at which the other members reach it.
        """
        request = pb.MemberUpdateRequest(ID=member_id, peerURLs=peer_urls)
        self._call_unary(self.clusterstub.MemberUpdate, request)

    def _member(self, member: pb.Member) -> Member:
        return Member(member.ID, member.name, member.peerURLs, member.clientURLs, self)

    # Maintenance. With several endpoints, these calls go to the member that the balancer picks.

    @translate_errors
    def status(self) -> Status:
        """Return the status of the member that the balancer picks."""
        response = self._call_unary(self.maintenancestub.Status, pb.StatusRequest())
        leader = next((each for each in self.members if each.id == response.leader), None)
        return Status(
            response.version, response.dbSize, leader, response.raftIndex, response.raftTerm
        )

    def defragment(self) -> None:
        """Defragment the database of a healthy member, which first hands over if it leads."""
        self._call_unary(self.maintenancestub.Defragment, pb.DefragmentRequest())

    def hash(self) -> int:
        """Return the database hash of the member that the balancer picks."""
        return int(self._call_unary(self.maintenancestub.Hash, pb.HashRequest()).hash)

    def snapshot(self, file_obj: IO[bytes]) -> None:
        """Download a snapshot from a member that proves that it has every acknowledged write.

        Args:
            file_obj: A binary file that is open for writing.
        """
        for response in self._call_stream(self.maintenancestub.Snapshot, pb.SnapshotRequest()):
            file_obj.write(response.blob)

    def create_alarm(self, member_id: int = 0) -> list[Alarm]:
        """Activate the NOSPACE alarm.

        Args:
            member_id: The member's ID, or 0 for the whole cluster.

        Returns:
            The alarms that were activated.
        """
        return self._alarms(pb.AlarmRequest.ACTIVATE, member_id, "no space")

    def list_alarms(self, member_id: int = 0, alarm_type: str = "none") -> Iterator[Alarm]:
        """List the active alarms. The request is sent when iteration starts.

        Args:
            member_id: The member ID to send in the request.
            alarm_type: ``"no space"``, or ``"none"`` for every type.

        Yields:
            Each alarm that etcd reports.

        Raises:
            ValueError: ``alarm_type`` is unknown.
        """
        yield from self._alarms(pb.AlarmRequest.GET, member_id, alarm_type)

    def disarm_alarm(self, member_id: int = 0) -> list[Alarm]:
        """Deactivate the NOSPACE alarm.

        Args:
            member_id: The member ID that the alarm was raised for.

        Returns:
            The alarms that were deactivated.
        """
        return self._alarms(pb.AlarmRequest.DEACTIVATE, member_id, "no space")

    def _alarms(
        self, action: pb.AlarmRequest.AlarmAction, member_id: int, alarm_type: str
    ) -> list[Alarm]:
        request = messages.alarm_request(action, member_id, alarm_type)
        response = self._call_unary(self.maintenancestub.Alarm, request)
        return [Alarm(each.alarm, each.memberID) for each in response.alarms]


class Etcd3Client(MultiEndpointEtcd3Client):
    """A client that is configured with hosts and ports. ``etcd3.client`` is an alias."""

    def __init__(
        self,
        host: str | Iterable[str] = "localhost",
        port: int | str = 2379,
        ca_cert: PathLike | None = None,
        cert_key: PathLike | None = None,
        cert_cert: PathLike | None = None,
        timeout: float | None = None,
        user: str | None = None,
        password: str | None = None,
        grpc_options: Options | None = None,
        **settings: Any,
    ) -> None:
        """Create a client. It connects on first use, or immediately if ``user`` is set.

        Args:
            host: One host, or several as a list or a comma-separated string. Each may have a port.
            port: The port for hosts that have none.
            ca_cert: Path of the CA certificate. Setting it enables TLS.
            cert_key: Path of the client's private key.
            cert_cert: Path of the client certificate.
            timeout: Seconds per call, including retries. None means 60 for most calls.
            user: The user to authenticate as.
            password: The user's password.
            grpc_options: grpcio channel arguments, as ``(name, value)`` pairs.
            **settings: Other ``Client`` options, such as ``balancer``.

        Raises:
            ValueError: An address is invalid, only one of ``user`` and ``password`` is set, or a
                client certificate is given without ``ca_cert``.
            OSError: A certificate or key file cannot be read.
            grpc.RpcError: Authentication failed.
        """
        if ca_cert is None and (cert_key or cert_cert):  # python-etcd3 would connect in plaintext
            raise ValueError(
                "ca_cert is required when cert_key or cert_cert is set;"
                " pass it for TLS, or remove them for plaintext"
            )
        tls = None if ca_cert is None else read_tls(ca_cert, cert_key, cert_cert)
        self.uses_secure_channel = tls is not None
        endpoints = [
            Endpoint(name, number, self.uses_secure_channel, tls, opts=grpc_options)
            for name, number in addresses(host, port)
        ]
        self._url = ",".join(each.netloc for each in endpoints)
        super().__init__(endpoints, timeout, user, password, **settings)


client = Etcd3Client


def _with_prefix(prefix: Text, options: dict[str, Any]) -> dict[str, Any]:
    return options | {"range_end": prefix_end(prefix)}
