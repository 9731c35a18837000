# Generated from client/aio/client.py by client/regenerate.py: edit that file instead.
"""The blocking client."""

from __future__ import annotations

import signal
import sys
import warnings
from collections.abc import Iterable, Mapping
from types import TracebackType
from typing import Any, NoReturn, Self, Unpack
from weakref import WeakSet

from ..arguments import flag, revision, seconds, whole_number
from ..channel.endpoint_view import EndpointView
from ..config import Config, Settings, resolve_config
from ..endpoints import Endpoint, EndpointLike, PathLike
from ..errors import ClientClosed, InvalidArgument
from ..keys import KeyLike, to_bytes
from ..methods import blocking
from ..operations import kv
from ..runtime import forks
from ..runtime.signals import close_on_signal
from ..runtime.waiting import closes, shielded, sleep
from ..streams.release import RELEASE_SECONDS, closing_seconds
from . import recipes
from .auth import Auth as Auth
from .drivers.runtime import SyncRuntime
from .drivers.streams import SyncCore
from .kv import ClientTxn as ClientTxn
from .lease import Leases
from .maintenance import Maintenance as Maintenance
from .members import Members as Members
from .namespace import Namespace
from .release import ReleaseAll


class Client(Namespace):
    """An etcd client for asyncio: every method that talks to etcd is awaited.

    It belongs to the event loop on which it is first used; on another one it raises
    WrongEventLoop. It connects in the background, from the first call on or on entering ``async
    with``; :meth:`close` ends the connections. The settings are those of :class:`Config`.

    ``endpoints`` may be a connection URL such as ``etcd://a:2379,b:2379?balancer=round_robin``.
    ``config`` is a :class:`Config`, a mapping of settings, or the path of a TOML file.

    Further calls are in ``members``, ``leases``, ``auth`` and ``maintenance``.
    """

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
        self.config = resolve_config(config, arguments=arguments)
        super().__init__(SyncCore.of(self.config))
        self.members = Members(self._core)
        self.auth = Auth(self._core)
        self.maintenance = Maintenance(self._core)
        self.leases = Leases(self._core)
        _clients.add(self)

    def _reset_after_fork(self) -> None:
        """Work in a forked child, with connections of its own.

        What was open stays the parent's: watches, leases, locks and so on raise ClientForked here.
        """
        core, runtime = self._core, self._runtime
        if not core.is_forked or runtime.transport_name != "http2":
            return
        runtime.discard_connections()
        fresh = core.anew(runtime.endpoint_set.current_config())
        for part in list(core.parts):
            part.move(fresh)

    @property
    def _runtime(self) -> SyncRuntime:
        return self._core.runtime

    @classmethod
    def from_toml(cls, path: PathLike, **settings: Unpack[Settings]) -> Self:
        """Make a client from a TOML file; arguments and environment variables override it."""
        return cls(config=Config.from_toml(path, **settings))

    compact = blocking(kv.compact)

    @property
    @shielded
    def endpoints(self) -> Mapping[str, EndpointView]:
        """The state of each endpoint, by its URL; empty before the client is first used."""
        return self._call.channel.view()

    def set_endpoints(self, endpoints: EndpointLike | Iterable[EndpointLike]) -> None:
        """Replace the endpoints, given as to the constructor.

        Calls in progress on a removed endpoint finish; streams on it move to another one and lose
        nothing. Returns at once: connections are made in the background. An endpoint whose TLS
        settings have changed is connected anew. Raises ConfigError and ClientClosed, and
        WrongEventLoop outside the client's own loop; then nothing has changed.
        """
        self._runtime.set_endpoints(endpoints)

    def sync_endpoints(self, *, timeout: float | None = None) -> tuple[Endpoint, ...]:
        """Replace the endpoints by the cluster's members, and return them.

        Learners and members that have not started are left out. Endpoints that stay keep their TLS
        settings, new ones get the client's. With ``discovery_srv``, DNS is asked instead, which has
        ``connect_timeout`` seconds, not ``timeout``. Raises DiscoveryFailed, also when no member
        answers at the addresses found, or what ``members.list`` raises; then nothing has changed.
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
    ) -> recipes.MirrorMaker:
        """Return a live copy of this cluster's keys in another cluster; ``with`` begins it.

        ``prefix``: copy the keys that start with it; empty: all. ``dest_prefix``: what they start
        with in the destination instead; None: the same. ``merge``: while it is behind, write
        several revisions as one, which is much faster; the destination then skips some states.

        ``overwrite``: make the destination equal to the source, whatever keys with that prefix it
        has; False: raise MirrorConflict if something other than this mirror has written some. It is
        not for a service: started again after ``stop_mirror``, that would discard what programs
        have written to the copy since.

        ``start_revision``: copy only what has changed from that revision on, to what the
        destination has, e.g. from a snapshot; 0: everything. A mirror that is there already goes
        on where it was. ``max_txn_ops``: how many operations a transaction of the destination may
        have.

        Each revision becomes one revision of the destination, in order. The mirror's progress is
        kept there, too, so that it continues exactly where it was when it is started again, also by
        another process. Keys lose their leases: they are deleted when the source deletes them.
        """
        from ..recipes.mirroring.copying import Route
        from ..recipes.mirroring.progress import OWN_KEYS, overlap

        if not isinstance(destination, Client):
            wanted = type(self).__name__
            raise InvalidArgument(f"destination: another {wanted} is needed, not {destination!r}")
        start = to_bytes(prefix, "prefix")
        there = start if dest_prefix is None else to_bytes(dest_prefix, "dest_prefix")
        for name, value in (("prefix", start), ("dest_prefix", there)):
            if value.startswith(OWN_KEYS):
                raise InvalidArgument(f"{name}: keys that begin with {OWN_KEYS!r} are not copied")
        if destination is self and overlap(start, there):
            raise InvalidArgument(
                f"dest_prefix: {there!r} overlaps with {start!r}, and both are in one cluster"
            )
        route = Route(start, there)
        return recipes.MirrorMaker(
            self._core,
            destination,
            route,
            overwrite=flag("overwrite", overwrite),
            merge=flag("merge", merge),
            start_revision=revision("start_revision", start_revision),
            max_txn_ops=whole_number("max_txn_ops", max_txn_ops, 2),
        )

    def stop_mirror(
        self, dest_prefix: KeyLike = "", *, timeout: float | None = None
    ) -> recipes.MirrorProgress | None:
        """Stop the mirror into this cluster for good, wherever it runs; return how far it was.

        Call it before this cluster takes over: then the mirror cannot write here any more, even if
        it comes back later. ``dest_prefix``: that of the mirror. ``timeout``: seconds for the call;
        None: the client's ``timeout``. Returns None if there is no such mirror.
        """
        from ..recipes.mirroring.progress import MirrorProgress, progress_key

        key = progress_key(to_bytes(dest_prefix, "dest_prefix"))
        deleted = self.delete(key, prev_kv=True, retry="exactly_once", timeout=timeout)
        return MirrorProgress.of(deleted.prev_kvs[0].value) if deleted else None

    @closes
    def close(self, *, timeout: float | None = None) -> None:
        """Release what the client holds, and end its streams and connections.

        Leases made with :meth:`lease` are revoked, locks released, candidacies withdrawn, whichever
        task has them. ``timeout``: seconds for that when etcd does not answer; None is 2, and 0
        leaves everything to expire. Calls in progress, and later ones, raise ClientClosed. May be
        called twice, also after it was cancelled.
        """
        allowed_seconds, now = closing_seconds(timeout), self._call.now
        deadline = now() + allowed_seconds
        self._core.stop_background(allowed_seconds / 2)  # and leave time for the locks
        held = self._core.close(ClientClosed("the client is closed"))
        try:
            if held and not self._call.channel.closed:
                left = max(deadline - now(), 0.0)
                releasing = ReleaseAll(held, left, now)
                self._core.share(releasing.work, releasing.workers, releasing.seconds_left)
        finally:
            self._end()

    def close_on_signal(self, number: int = signal.SIGTERM, *, drain: float = 1.0) -> None:
        """Close the client when the process gets a signal, and then let the process end as usual.

        So a program gives up everything at once: first its registrations, then, after ``drain``
        seconds for callers to notice, its locks and leases. Call it in the main thread.
        """
        drain_seconds = seconds("drain", drain, or_zero=True) or 0.0

        def close() -> None:
            if self._core.stop_background(RELEASE_SECONDS):
                sleep(drain_seconds)
            self.close()

        close_on_signal(close, number)

    def _end(self) -> None:
        subchannels = self._call.channel.close()
        try:
            self._runtime.stop()  # only now: until then the balancer may set a timer
            self._core.stop_background(RELEASE_SECONDS)  # what is left fails by now
            self._core.join()
        finally:
            self._runtime.close_all(subchannels)

    def __enter__(self) -> Self:
        self._runtime.begin()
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
        if core is not None and core.call.channel.in_use and not sys.is_finalizing():
            warnings.warn(f"unclosed {self!r}", ResourceWarning, source=self, stacklevel=2)
            self.close(timeout=0)  # the code that dropped it must not wait

    def __reduce__(self) -> NoReturn:
        """Refuse to be copied or pickled: both copies would have the same connections."""
        name = type(self).__name__
        raise TypeError(f"a {name} cannot be copied: make another, {name}(config=client.config)")

    def __repr__(self) -> str:
        return f"<{type(self).__name__} {self.config.balancer} over {self._runtime.endpoint_set}>"


_clients: WeakSet[Client] = WeakSet()


@forks.in_child
def _in_forked_child() -> None:
    for client in list(_clients):
        client._reset_after_fork()
