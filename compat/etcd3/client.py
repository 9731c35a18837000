"""python-etcd3's client."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator
from functools import partial
from typing import IO, Any

from ...client.endpoints import PathLike
from ...client.errors import EtcdError
from ...client.keys import FROM_KEY, prefix_end
from ...protos import etcdserverpb as pb
from . import messages
from .calls import as_grpc, patiently
from .endpoints import Endpoint as Endpoint
from .endpoints import Options, addresses
from .events import Event
from .exceptions import WatchTimedOut
from .leases import Lease
from .locks import Lock
from .members import Member
from .members import Status as Status
from .messages import Alarm as Alarm
from .messages import Found, Text
from .messages import KVMetadata as KVMetadata
from .session import EtcdTokenCallCredentials as EtcdTokenCallCredentials
from .session import Session, read_tls, translated
from .transactions import BaseCompare, Create, Operation, Put, Txn, Value, requests_of
from .transactions import Transactions as Transactions
from .utils import response_to_event_iterator
from .watch import Callback, Responses, WatchResponse

Cancel = Callable[[], None]


class MultiEndpointEtcd3Client(Session):
    """A client of several members; any number of threads may share one.

    Reads take the options of :func:`.range_request`, watches those of :meth:`.Responses.create`. A
    write is never sent again if it may have been carried out.
    """

    transactions = Transactions()

    # Private, but programs have called them to use what the public methods lacked
    _build_get_range_request = staticmethod(messages.range_request)
    _build_put_request = staticmethod(messages.put_request)
    _build_delete_request = staticmethod(messages.delete_request)
    _get_secure_creds = staticmethod(Session.get_secure_creds)
    _ops_to_requests = staticmethod(requests_of)

    # Reads

    def get(self, key: Text, **kwargs: Any) -> Found | tuple[None, None]:
        """Return a key's value and metadata; two Nones if it does not exist."""
        return next(_found(self.get_response(key, **kwargs)), (None, None))

    def get_prefix(self, key_prefix: Text, **kwargs: Any) -> Iterator[Found]:
        """Iterate over value and metadata of the keys with a prefix."""
        return _found(self.get_prefix_response(key_prefix, **kwargs))

    def get_range(self, range_start: Text, range_end: Text, **kwargs: Any) -> Iterator[Found]:
        """Iterate over value and metadata of the keys of a range, read at the first step."""
        yield from _found(self.get_range_response(range_start, range_end, **kwargs))

    def get_all(self, **kwargs: Any) -> Iterator[Found]:
        """Iterate over value and metadata of all keys, read at the first step."""
        yield from _found(self.get_all_response(**kwargs))

    def get_response(
        self, key: Text, serializable: bool = False, **kwargs: Any
    ) -> pb.RangeResponse:
        """Read a key; return etcd's reply."""
        return self._range(key, serializable=serializable, **kwargs)

    def get_prefix_response(self, key_prefix: Text, **kwargs: Any) -> pb.RangeResponse:
        """Read the keys with a prefix; return etcd's reply."""
        if kwargs.keys() & {"key", "range_end"}:
            raise TypeError("Don't use key or range_end: the prefix is the range")
        return self._range(key_prefix, range_end=prefix_end(key_prefix), **kwargs)

    def get_range_response(
        self,
        range_start: Text,
        range_end: Text,
        sort_order: str | None = None,
        sort_target: str | None = "key",
        **kwargs: Any,
    ) -> pb.RangeResponse:
        """Read the keys from ``range_start`` to before ``range_end``; return etcd's reply."""
        sorting = {"sort_order": sort_order, "sort_target": sort_target}
        return self._range(range_start, range_end=range_end, **sorting, **kwargs)

    def get_all_response(
        self,
        sort_order: str | None = None,
        sort_target: str | None = "key",
        keys_only: bool = False,
    ) -> pb.RangeResponse:
        """Read all keys; return etcd's reply."""
        return self.get_range_response(
            FROM_KEY, FROM_KEY, sort_order, sort_target, keys_only=keys_only
        )

    def _range(self, key: Text, **options: Any) -> pb.RangeResponse:
        request = self._build_get_range_request(key, **options)
        reply: pb.RangeResponse = self._ask(self.kvstub.Range, request)
        return reply

    # Writes

    def put(
        self, key: Text, value: Text, lease: Lease | int | None = None, prev_kv: bool = False
    ) -> pb.PutResponse:
        """Write a key; return etcd's reply."""
        request = self._build_put_request(key, value, lease, prev_kv)
        reply: pb.PutResponse = self._ask(self.kvstub.Put, request)
        return reply

    def put_if_not_exists(self, key: Text, value: Text, lease: Lease | int | None = None) -> bool:
        """Create a key; return False if it exists."""
        return self.transaction([Create(key) == 0], [Put(key, value, lease)], [])[0]

    def replace(self, key: Text, initial_value: Text, new_value: Text) -> bool:
        """Write a key if it has a certain value; return whether it had."""
        return self.transaction([Value(key) == initial_value], [Put(key, new_value)], [])[0]

    def delete(self, key: Text, prev_kv: bool = False, return_response: bool = False) -> Any:
        """Delete a key; return whether it existed, or with ``return_response`` etcd's reply."""
        request = self._build_delete_request(key, prev_kv=prev_kv)
        reply = self._ask(self.kvstub.DeleteRange, request)
        return reply if return_response else reply.deleted > 0

    def delete_prefix(self, prefix: Text) -> pb.DeleteRangeResponse:
        """Delete the keys with a prefix, which must not be empty; return etcd's reply."""
        request = self._build_delete_request(prefix, prefix_end(prefix))
        reply: pb.DeleteRangeResponse = self._ask(self.kvstub.DeleteRange, request)
        return reply

    def transaction(
        self,
        compare: Iterable[BaseCompare],
        success: Iterable[Operation] | None = None,
        failure: Iterable[Operation] | None = None,
    ) -> tuple[bool, list[Any]]:
        """Carry out ``success`` if all conditions are true, else ``failure``.

        Returns whether they were, and for each operation etcd's reply; for a read, a list of values
        with their metadata.
        """
        reply = self._ask(self.kvstub.Txn, Txn(compare, success, failure).build_message())
        return reply.succeeded, messages.results_of(reply)

    def compact(self, revision: int, physical: bool = False) -> None:
        """Delete the history before a revision; ``physical``: return when it is gone from disk."""
        self._ask(self.kvstub.Compact, pb.CompactionRequest(revision=revision, physical=physical))

    # Watches

    def watch(self, key: Text, **kwargs: Any) -> tuple[Iterator[Event], Cancel]:
        """Watch a key; return an iterator of events, and the function that ends it."""
        responses, cancel = self.watch_response(key, **kwargs)
        return response_to_event_iterator(responses), cancel

    def watch_prefix(self, key_prefix: Text, **kwargs: Any) -> tuple[Iterator[Event], Cancel]:
        """Watch the keys with a prefix, as ``watch`` does."""
        return self.watch(key_prefix, **_with_prefix(key_prefix, kwargs))

    def watch_response(self, key: Text, **kwargs: Any) -> tuple[Iterator[WatchResponse], Cancel]:
        """Watch a key; return an iterator of responses, and the function that ends it."""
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
        """Watch the keys with a prefix, as ``watch_response`` does."""
        return self.watch_response(key_prefix, **_with_prefix(key_prefix, kwargs))

    def watch_once(self, key: Text, timeout: float | None = None, **kwargs: Any) -> Event:
        """Wait for a key's next event. Raises WatchTimedOut after ``timeout`` seconds."""
        events_only = kwargs | {"progress_notify": False}
        return self.watch_once_response(key, timeout, **events_only).events[0]

    def watch_prefix_once(
        self, key_prefix: Text, timeout: float | None = None, **kwargs: Any
    ) -> Event:
        """Wait for the next event of the keys with a prefix, as ``watch_once`` does."""
        return self.watch_once(key_prefix, timeout, **_with_prefix(key_prefix, kwargs))

    def watch_once_response(
        self, key: Text, timeout: float | None = None, **kwargs: Any
    ) -> WatchResponse:
        """Wait for a watch's first response. Raises WatchTimedOut after ``timeout`` seconds."""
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
        """Wait for the first response about the keys with a prefix, as ``watch_once_response``."""
        return self.watch_once_response(key_prefix, timeout, **_with_prefix(key_prefix, kwargs))

    @translated
    def add_watch_callback(self, key: Text, callback: Callback, *args: Any, **kwargs: Any) -> int:
        """Watch a key, and call back with each response on another thread; return the watch's id.

        If the watch ends with an error, the callback gets that.
        """
        return self.watcher.add_callback(key, callback, *args, **kwargs)

    def add_watch_prefix_callback(self, key_prefix: Text, callback: Callback, **kwargs: Any) -> int:
        """Watch the keys with a prefix, as ``add_watch_callback`` does."""
        return self.add_watch_callback(key_prefix, callback, **_with_prefix(key_prefix, kwargs))

    def cancel_watch(self, watch_id: int) -> None:
        """End a watch that has a callback."""
        self.watcher.cancel(watch_id)

    @translated
    def _create_watch(self, key: Text, options: dict[str, Any]) -> Responses:
        return Responses.create(self.pinwheel, self.timeout, key, **options)

    @translated
    def _next_response(self, watch: Responses, timeout: float | None) -> WatchResponse | None:
        return watch.next_response(timeout)

    # Leases and locks

    @translated
    def lease(self, ttl: int, lease_id: int | None = None, *, keep_alive: bool = False) -> Lease:
        """Grant a lease of ``ttl`` seconds; ``lease_id``: None: the server chooses one.

        ``keep_alive``: renew it in the background until it is revoked, or the client is closed.
        """
        reply = self._ask(self.leasestub.LeaseGrant, pb.LeaseGrantRequest(TTL=ttl, ID=lease_id))
        lease = Lease(reply.ID, reply.TTL, self)
        if keep_alive:
            keep = partial(self.pinwheel.leases.keep_alive, lease)
            try:
                lease.kept = patiently(lambda timeout: keep(timeout=timeout).open(), self.timeout)
            except EtcdError as error:
                raise as_grpc(error) from error
        return lease

    def revoke_lease(self, lease_id: int) -> None:
        """End a lease, and delete its keys."""
        self._ask(self.leasestub.LeaseRevoke, pb.LeaseRevokeRequest(ID=lease_id))

    def refresh_lease(self, lease_id: int) -> Iterator[pb.LeaseKeepAliveResponse]:
        """Renew a lease once, at the first step of the iteration; yield the reply."""
        requests = iter([pb.LeaseKeepAliveRequest(ID=lease_id)])
        yield from self._ask_stream(self.leasestub.LeaseKeepAlive, requests)

    def get_lease_info(self, lease_id: int) -> pb.LeaseTimeToLiveResponse:
        """Return etcd's reply about a lease: ``TTL``, ``grantedTTL`` and ``keys``."""
        request = pb.LeaseTimeToLiveRequest(ID=lease_id, keys=True)
        reply: pb.LeaseTimeToLiveResponse = self._ask(self.leasestub.LeaseTimeToLive, request)
        return reply

    def lock(self, name: str, ttl: int = 60, *, keep_alive: bool = False) -> Lock:
        """Return a lock; ``keep_alive``: it is renewed in the background while it is held."""
        return Lock(name, ttl, self, keep_alive=keep_alive)

    # Members

    @property
    def members(self) -> Iterator[Member]:
        """The members, read at the first step. As in python-etcd3, all errors are RpcErrors."""
        reply = self.clusterstub.MemberList(pb.MemberListRequest(), self.timeout)
        yield from map(self._member, reply.members)

    def add_member(self, urls: Iterable[str]) -> Member:
        """Add a voting member with these peer URLs."""
        reply = self._ask(self.clusterstub.MemberAdd, pb.MemberAddRequest(peerURLs=urls))
        return self._member(reply.member)

    def remove_member(self, member_id: int) -> None:
        """Remove a member."""
        self._ask(self.clusterstub.MemberRemove, pb.MemberRemoveRequest(ID=member_id))

    def update_member(self, member_id: int, peer_urls: Iterable[str]) -> None:
        """Change the URLs at which other members reach a member."""
        request = pb.MemberUpdateRequest(ID=member_id, peerURLs=peer_urls)
        self._ask(self.clusterstub.MemberUpdate, request)

    def _member(self, member: pb.Member) -> Member:
        return Member(member.ID, member.name, member.peerURLs, member.clientURLs, self)

    # Maintenance. With several endpoints, it is that of the member that the balancer picks

    @translated
    def status(self) -> Status:
        """Return a member's status."""
        reply = self._ask(self.maintenancestub.Status, pb.StatusRequest())
        leader = next((each for each in self.members if each.id == reply.leader), None)
        return Status(reply.version, reply.dbSize, leader, reply.raftIndex, reply.raftTerm)

    def defragment(self) -> None:
        """Defragment a member's store."""
        self._ask(self.maintenancestub.Defragment, pb.DefragmentRequest())

    def hash(self) -> int:
        """Return the hash of a member's store."""
        return int(self._ask(self.maintenancestub.Hash, pb.HashRequest()).hash)

    def snapshot(self, file_obj: IO[bytes]) -> None:
        """Write a member's snapshot to an open file."""
        for reply in self._ask_stream(self.maintenancestub.Snapshot, pb.SnapshotRequest()):
            file_obj.write(reply.blob)

    def create_alarm(self, member_id: int = 0) -> list[Alarm]:
        """Raise the alarm that a store is full, for a member or for all; return it."""
        return self._alarms(pb.AlarmRequest.ACTIVATE, member_id, "no space")

    def list_alarms(self, member_id: int = 0, alarm_type: str = "none") -> Iterator[Alarm]:
        """Iterate over the alarms, read at the first step; ``alarm_type``: or ``no space``."""
        yield from self._alarms(pb.AlarmRequest.GET, member_id, alarm_type)

    def disarm_alarm(self, member_id: int = 0) -> list[Alarm]:
        """End the alarm that a store is full; return it."""
        return self._alarms(pb.AlarmRequest.DEACTIVATE, member_id, "no space")

    def _alarms(
        self, action: pb.AlarmRequest.AlarmAction, member_id: int, alarm_type: str
    ) -> list[Alarm]:
        request = messages.alarm_request(action, member_id, alarm_type)
        reply = self._ask(self.maintenancestub.Alarm, request)
        return [Alarm(each.alarm, each.memberID) for each in reply.alarms]

    # Calls

    @translated
    def _ask(self, function: Callable[..., Any], request: object) -> Any:
        return function(request, self.timeout)

    def _ask_stream(self, function: Callable[..., Any], request: object) -> Iterator[Any]:
        try:
            yield from function(request, self.timeout)
        except Exception as error:
            self._raise(error)


class Etcd3Client(MultiEndpointEtcd3Client):
    """A client that is given its members by host and port."""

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
        """``host``: one, or several in a list or with commas; each may have its own port.

        ``ca_cert``: the file of the certificate authority; it turns TLS on. ``cert_key``,
        ``cert_cert``: the files of the client's key and certificate. Raises ValueError, OSError.
        """
        tls = None if ca_cert is None else read_tls(ca_cert, cert_key, cert_cert)
        self.uses_secure_channel = tls is not None
        endpoints = [
            Endpoint(name, number, self.uses_secure_channel, tls, opts=grpc_options)
            for name, number in addresses(host, port)
        ]
        self._url = ",".join(each.netloc for each in endpoints)
        super().__init__(endpoints, timeout, user, password, **settings)


client = Etcd3Client


def _found(reply: pb.RangeResponse) -> Iterator[Found]:
    return messages.found_in(reply, reply.header)


def _with_prefix(prefix: Text, options: dict[str, Any]) -> dict[str, Any]:
    return options | {"range_end": prefix_end(prefix)}
