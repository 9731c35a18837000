# Generated from client/aio/client.py by client/regenerate.py: edit that file.
"""The blocking client."""

import signal
import sys
import warnings
import weakref
from collections.abc import Iterable, Iterator, Mapping
from functools import cached_property
from types import TracebackType
from typing import Any, NoReturn, Self, Unpack

from google.protobuf.message import Message

from ...base import environment, isolation
from ...protos.etcdserverpb import LeaseRevokeRequest
from ...protos.rpc import Rpc
from ..arguments import Duration, seconds
from ..channel.endpoint_view import EndpointView, HeldWrites
from ..config import Config, Settings, resolve, with_full_paths
from ..config_sources.source import Source
from ..endpoints import Endpoint, EndpointLike, PathLike, active_isolation
from ..errors import ClientClosed, InvalidArgument
from ..keys import KeyLike
from ..lease.release import RELEASE_SECONDS, closing_seconds
from ..operations import kv, raw
from ..process import forks
from ..process.signals import close_on_signal
from ..results import CompactResult
from ..runtime.waiting import cleanup, closes, shielded, sleep
from .drivers.core import SyncCore
from .drivers.runtime import SyncRuntime
from .namespace import Namespace, load_unary_recipes
from .release import CloseCall, Hold, Release, ReleaseAll, wait_for_holders
lazy from ..recipes.mirroring.progress import MirrorProgress
lazy from ..redirection import redirect
lazy from .auth import Auth
lazy from .drivers.server_stream import responses
lazy from .late_releases import LateReleases
lazy from .lease import Leases
lazy from .maintenance import Maintenance
lazy from .members import Members
lazy from .recipe_core import core_of
lazy from .recipes.mirror_maker import MirrorMaker, new_mirror_maker
lazy from .recipes.mirror_stop import stop_mirror


class Client(Namespace):
    """The blocking client.

    The client connects in the background when it is first used, or on entering ``with``.
    :meth:`close` closes the connections. An asyncio client belongs to the event loop on which it
    is first used. A blocking client can be shared by any number of threads.

    A forked child gets its own connections. With the ``grpcio`` transport, a client that was in
    use raises ClientForked in the child instead.

    Example::

        with Client("10.0.0.1:2379,10.0.0.2:2379", balancer="round_robin") as etcd:
            etcd.put("greeting", "hello")

    Args:
        endpoints: The members' addresses, or a connection URL such as
            ``etcd://a:2379,b:2379?balancer=round_robin``.
        config: A :class:`Config`, a mapping of settings, or the path of a TOML, YAML or JSON file.
        **settings: Fields of :class:`Config`, such as ``timeout``, ``interceptors`` or
            ``retry_policy``. They override all other sources.

    Raises:
        ConfigError: A setting is invalid.
    """

    _owner: Client | None = None
    """For a view, the client whose connections it shares. The reference keeps that client open."""

    def __init__(
        self,
        endpoints: EndpointLike | Iterable[EndpointLike] | None = None,
        *,
        config: Config | Mapping[str, Any] | PathLike | None = None,
        **settings: Unpack[Settings],
    ) -> None:
        arguments: dict[str, Any] = dict(settings)
        if endpoints is not None:
            arguments["endpoints"] = endpoints
        resolved = resolve(config, Source(arguments))
        self.config = resolved.config
        """The client's settings. A view shows those of its client."""
        if active := active_isolation():
            self.config = redirect(self.config, active)
        with resolved.citing():
            core, prefix = SyncCore.of(with_full_paths(self.config)), self.config.namespace
        core.shared.client, core.shared.load_unary = weakref.ref(self), _load_unary
        super().__init__(core if prefix is None else core.within(prefix.encode()))
        _clients.add(self)
        isolation.clients.add(self)
        environment.current().retain(self)

    @cached_property
    def leases(self) -> Leases:
        """Lease calls by ID: grant, revoke, time to live and keep-alive."""
        return Leases(self._core)

    @cached_property
    def members(self) -> Members:
        """Cluster membership."""
        return Members(self._core)

    @cached_property
    def auth(self) -> Auth:
        """Users, roles and permissions."""
        return Auth(self._core)

    @cached_property
    def maintenance(self) -> Maintenance:
        """Status, hashes, alarms, snapshots and downgrades."""
        return Maintenance(self._core)

    def _copy(self) -> Self:
        view = super()._copy()
        view._owner = self._owner or self
        for service in ("leases", "members", "auth", "maintenance"):
            vars(view).pop(service, None)  # it is bound to this client's options
        return view

    def _reset_after_fork(self) -> None:
        """Switch to new connections in a forked child.

        Open watches, leases and locks stay with the parent, and raise ClientForked in the child.
        """
        core, runtime = self._core, self._runtime
        if not core.is_forked or runtime.transport_name != "http2":
            return
        runtime.discard_connections()
        fresh = core.of(runtime.endpoint_set.current_config())
        fresh.runtime.endpoint_set.configured = runtime.endpoint_set.configured
        fresh.shared.client, fresh.shared.load_unary = core.shared.client, _load_unary
        for part in list(core.parts):
            part._rebind(fresh)

    @property
    def _runtime(self) -> SyncRuntime:
        return self._core.runtime

    @property
    def _resolved_config(self) -> Config:
        """The settings for a further client, which may be created in another working directory."""
        return self._runtime.endpoint_set.config

    @classmethod
    def from_toml(cls, path: PathLike, **settings: Unpack[Settings]) -> Self:
        """Create a client from a TOML file.

        Args:
            path: The file. Environment variables override its settings.
            **settings: Settings that override the file and the environment.

        Returns:
            A client that has not connected yet.

        Raises:
            ConfigError: The file cannot be read, or a setting is invalid.
        """
        return cls(config=Config.from_toml(path, **settings))

    def compact(
        self, revision: int, *, physical: bool = False, timeout: Duration | None = None
    ) -> CompactResult:
        """Discard the history before a revision. Reading it then raises Compacted.

        Args:
            revision: The oldest revision to keep.
            physical: Wait until the history is also removed from the member's database.
            timeout: Seconds for the whole call. None uses the client's ``timeout``.

        Returns:
            The result, with the store's current revision.

        Raises:
            Compacted: This revision or a later one is already compacted.
            FutureRevision: The revision does not exist yet.
        """
        return self._core.execute(kv.compact, revision, physical=physical, timeout=timeout)

    def call[Request: Message, Response: Message](
        self,
        rpc: Rpc[Request, Response],
        request: Request,
        *,
        endpoint: str | None = None,
        timeout: Duration | None = None,
    ) -> Response:
        """Send any unary RPC through the interceptor chain, and return the protobuf response.

        The call is balanced, authenticated and retried like any other. The request decides whether
        it is idempotent and whether it needs a quorum.

        Example::

            from etcd_pinwheel.protos import etcdserverpb, rpcs

            response = etcd.call(rpcs.KV_RANGE, etcdserverpb.RangeRequest(key=b"k"))

        Args:
            rpc: An RPC from ``etcd_pinwheel.protos.rpcs``.
            request: Its request message.
            endpoint: Send it to this endpoint only, without failover. None lets the balancer pick.
            timeout: Seconds for the whole call. None uses the client's ``timeout``.

        Returns:
            The response message.

        Raises:
            InvalidArgument: The RPC is streaming, or the request has the wrong type.
            CallError: The call failed. The subclass says whether it may have been applied.
        """
        if isinstance(request, LeaseRevokeRequest):
            with self._core.revoking(request.ID):
                return self._core.execute(raw.call, rpc, request, endpoint, timeout)
        return self._core.execute(raw.call, rpc, request, endpoint, timeout)

    def stream[Request: Message, Response: Message](
        self,
        rpc: Rpc[Request, Response],
        request: Request,
        *,
        endpoint: str | None = None,
        timeout: Duration | None = None,
    ) -> Iterator[Response]:
        """Send one request on any streaming RPC, and iterate over the protobuf responses.

        Other endpoints are tried until the first response arrives. A stream that breaks later is
        not resumed. Close the iterator to end the stream early.

        Args:
            rpc: A streaming RPC from ``etcd_pinwheel.protos.rpcs``.
            request: Its request message.
            endpoint: Open the stream on this endpoint only. None lets the balancer pick.
            timeout: Seconds for the whole stream. With None, the first response must arrive within
                the client's ``timeout``, and the rest has no limit.

        Returns:
            An iterator over the response messages.

        Raises:
            InvalidArgument: The RPC is unary, or the request has the wrong type.
            CallError: The stream failed. The iterator raises it.
        """
        raw.check_request(self._caller, rpc, request, streaming=True)
        if (prefix := self._caller.key_prefix) is None:
            return responses(self._core, rpc, request, endpoint, timeout, lambda response: response)
        request = prefix.add_to(request)
        return responses(self._core, rpc, request, endpoint, timeout, prefix.remove_from)

    @property
    @shielded
    def endpoints(self) -> Mapping[str, EndpointView]:
        """The state of each endpoint, by URL. It is empty until the client is first used."""
        return self._caller.channel.view()

    @property
    @shielded
    def held_writes(self) -> HeldWrites:
        """The number of writes that the balancer is holding now, and has held in total.

        ``health_aware`` holds writes while the leader is in doubt. The other built-in policies
        never do. A write that is held again on a retry counts again.
        """
        return self._caller.channel.held_writes()

    def set_endpoints(self, endpoints: EndpointLike | Iterable[EndpointLike]) -> None:
        """Replace the endpoints, without waiting for the new connections.

        Calls in flight on a removed endpoint finish, and its streams move without losing anything.
        An endpoint whose TLS settings changed is reconnected. After an error, nothing has changed.

        Args:
            endpoints: The new endpoints, in any form that the constructor accepts.

        Raises:
            ConfigError: An endpoint is invalid.
            ClientClosed: The client is closed.
        """
        self._runtime.set_endpoints(endpoints)

    def sync_endpoints(self, *, timeout: Duration | None = None) -> tuple[Endpoint, ...]:
        """Replace the endpoints with the cluster's voting members, or with the DNS SRV records.

        Learners and members that have not started are left out. Existing endpoints keep their TLS
        settings, and new ones get the client's. If every endpoint is failing, the client first
        returns to the configured ones. An error changes nothing else.

        Args:
            timeout: Seconds for the whole call. None uses the client's ``timeout``. A DNS lookup
                for ``discovery_srv`` uses ``connect_timeout`` instead.

        Returns:
            The new endpoints.

        Raises:
            DiscoveryFailed: No usable address was found, or no member responds at any of them.
            CallError: The member list could not be read.
        """
        found: tuple[Endpoint, ...] = self._run(self._runtime.discovery.once(timeout))
        return found

    def make_mirror(
        self,
        destination: Client,
        *,
        prefix: KeyLike = "",
        dest_prefix: KeyLike | None = None,
        overwrite: bool = False,
        merge: bool = False,
        start_revision: int = 0,
        max_txn_ops: int = 128,
    ) -> MirrorMaker:
        """Return a mirror that copies this cluster's keys to another. ``with`` starts it.

        Each revision becomes one revision of the destination, in order. The mirror stores its
        progress in the destination, so any process can resume it exactly. Copied keys have no
        lease until :meth:`stop_mirror`, and are deleted when the source deletes them.

        Args:
            destination: A client of the destination cluster.
            prefix: Copy the keys with this prefix. The default copies all keys.
            dest_prefix: The prefix in the destination. None keeps ``prefix``.
            overwrite: Make the destination equal to the source, whatever it holds under the prefix.
                Otherwise, keys that the mirror did not write raise MirrorConflict. Do not set it in
                a service: a restart after ``stop_mirror`` would discard the writes made since.
            merge: While the mirror is behind, write several revisions as one. This is much faster,
                but the destination skips some states.
            start_revision: Copy only the changes from this revision on, for a destination that was
                restored from a snapshot. 0 copies everything. An existing mirror resumes instead.
            max_txn_ops: The destination's limit of operations per transaction.

        Returns:
            The mirror, not yet started.

        Raises:
            InvalidArgument: An argument is invalid, or the prefixes overlap within one cluster.
        """
        if not isinstance(destination, Client):
            wanted = type(self).__name__
            raise InvalidArgument(f"destination must be another {wanted}; got {destination!r}")
        return new_mirror_maker(
            core_of(self),
            destination,
            prefix,
            dest_prefix,
            overwrite=overwrite,
            merge=merge,
            start_revision=start_revision,
            max_txn_ops=max_txn_ops,
        )

    def stop_mirror(
        self, dest_prefix: KeyLike = "", *, timeout: Duration | None = None
    ) -> MirrorProgress | None:
        """Permanently stop the mirror into this cluster, wherever it runs.

        Call it before this cluster takes over. From then on, a mirror into the prefix starts only
        with ``overwrite=True``. Keys that had a lease in the source, such as locks, start to expire
        with their full TTL. If the call fails, call it again.

        Args:
            dest_prefix: The mirror's ``dest_prefix``.
            timeout: Seconds for each request. None uses the client's ``timeout``.

        Returns:
            How far the mirror got, or None if there is no such mirror or an earlier call has
            finished. Some leased keys stay if ``stranded`` is not 0 or ``leased`` is None.

        Raises:
            MirrorConflict: A new mirror into the prefix started during the call.
        """
        return stop_mirror(self, dest_prefix, timeout)

    @closes
    @cleanup
    def close(self, *, timeout: Duration | None = None) -> None:
        """Release what the client holds, and close its streams and connections.

        Leases from :meth:`lease` are revoked, locks are released and candidacies withdrawn. Calls
        in flight and later calls raise ClientClosed, also on views and namespaces. It is safe to
        call again, even after an interruption.

        A lock, leadership or job is in use while its block or function runs, and while another
        thread or task that acquired it is alive. Closing sets its ``lost`` signal, and releases it
        only after the holder has left. Otherwise its lease is left to expire.

        Args:
            timeout: Seconds to spend on waiting for such holders and for etcd. None means 2, and 0
                leaves everything to expire.
        """
        allowed_seconds = closing_seconds(timeout)
        shared, call = self._core.shared, CloseCall(allowed_seconds)
        self._end_idle_holds(allowed_seconds)
        holds = list(shared.holds)
        if shared.close_call is None:
            shared.close_call = call if holds else None
        elif timeout is None and not any(hold.is_caller for hold in holds):
            shared.close_call.wait()  # the end of a `with` block must not cut its wait short
        try:
            self._close_within(allowed_seconds)
        finally:
            call.ended.set()

    def _end_idle_holds(self, allowed_seconds: float) -> None:
        """Give up the caller's own claims, which an earlier ``close`` may have left to it."""
        holds = [] if self._core.is_forked else list(self._core.shared.holds)
        if idle := [hold for hold in holds if not hold.is_in_use]:
            deadline = self._caller.now() + allowed_seconds
            with LateReleases.of(self._core):
                for hold in idle:
                    hold.end(deadline - self._caller.now())

    def _close_within(self, allowed_seconds: float) -> None:
        deadline = self._caller.now() + allowed_seconds
        try:
            self._core.stop_background(allowed_seconds / 2)  # the other half is for the locks
            holds = self._core.stop_holders(ClientClosed("the client is closed"))
            # The holders may rely on further leases and locks, so those are released late
            release_at = deadline - min(allowed_seconds / 2, RELEASE_SECONDS)
            seconds_left = release_at - self._caller.now()
            self._run_all([hold.record_shutdown for hold in holds], seconds_left)
            wait_for_holders(holds, release_at, self._caller.now)
        except BaseException:  # a cancellation must not leave the leases renewed
            self._release_and_end([], deadline)
            raise
        self._release_and_end(holds, deadline)

    def _release_and_end(self, holds: list[Hold], deadline: float) -> None:
        claims, leases = self._core.close(ClientClosed("the client is closed"))
        now = self._caller.now
        try:
            # A job whose lease ends first uses up an attempt, so claims go first. They get only
            # part of the time, because revoking the leases releases far more.
            for group, part in ((claims, 0.5 if leases else 1.0), (leases, 1.0)):
                releases = [each.end_on_close for each in group]
                self._run_all(releases, part * (deadline - now()))
            wait_for_holders(holds, deadline, now)
        finally:
            self._end()

    def _run_all(self, releases: list[Release], allowed_seconds: float) -> None:
        if releases and not self._core.closed:
            pending = ReleaseAll(releases, allowed_seconds, self._caller.now)
            self._core.share(pending.work, pending.workers, pending.seconds_left)

    def close_on_signal(
        self,
        number: int = signal.SIGTERM,
        *,
        drain: Duration = 1.0,
        timeout: Duration | None = None,
    ) -> None:
        """Close the client when the process gets a signal, then let the process exit as usual.

        Service registrations are removed first. Locks and leases follow after ``drain``, as in
        :meth:`close`. The code that the signal interrupts counts as a holder that is still at work.
        Call it from the main thread.

        Args:
            number: The signal.
            drain: Seconds to wait after removing registrations, so that callers notice.
            timeout: The timeout of :meth:`close`. Raise it if a lock's holder is slow to stop.
        """
        drain_seconds = seconds("drain", drain, or_zero=True) or 0.0
        closing_seconds(timeout)

        def close() -> None:
            self._core.shared.is_signaled = True
            if self._core.stop_background(RELEASE_SECONDS):
                sleep(drain_seconds)
            # An override of close() may take no arguments
            (self.close() if timeout is None else self.close(timeout=timeout))

        close_on_signal(close, number)

    def _end(self) -> None:
        subchannels = self._caller.channel.close()
        try:
            # Calls that ran during the release may have created streams and claim checks
            self._core.close(ClientClosed("the client is closed"))
            self._runtime.stop()  # not earlier, because the balancer may still set a timer
            self._core.stop_background(RELEASE_SECONDS)  # whatever remains fails fast now
        finally:
            self._runtime.close_all(subchannels)
        self._core.join()  # last, because a stream's login ends only with its connection

    def __enter__(self) -> Self:
        self._runtime.enter()
        return self

    def __exit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        traceback: TracebackType | None,
    ) -> None:
        self.close()

    def __del__(self) -> None:
        core = getattr(self, "_bound_core", None)  # unset when __init__ raised
        if core is None or self._owner is not None or sys.is_finalizing():
            return
        if core.caller.channel.in_use:
            warnings.warn(f"unclosed {self!r}", ResourceWarning, source=self, stacklevel=2)
            self._runtime.abandon(lambda: self.close(timeout=0))

    def __reduce__(self) -> NoReturn:
        """Reject copying and pickling, because both copies would use the same connections."""
        name = type(self).__name__
        raise TypeError(
            f"a {name} cannot be copied; create another with {name}(config=client.config)"
        )

    def __repr__(self) -> str:
        return f"<{type(self).__name__} {self.config.balancer} over {self._runtime.endpoint_set}>"


_clients = forks.reset_in_child(Client._reset_after_fork)


def _load_unary() -> None:
    """Resolve the lazy imports of unary calls, because a finalizer cannot during shutdown."""
    _ = Auth, Leases, Maintenance, Members
    load_unary_recipes()


__generated__ = True  # for process/reentrancy.py
