"""Key-value operations and recipes, on the whole keyspace or under a prefix."""

from collections.abc import Awaitable, Callable, Iterable, Mapping
from typing import Any, Unpack, overload

from ..arguments import Duration, Ttl
from ..endpoints import PathLike
from ..error_handler.retry_modes import Retry
from ..errors import InvalidArgument
from ..keys import KeyLike, LeaseLike, to_bytes
from ..recipes.configuration.values import DEFAULT_ENV, Section
from .kv import AsyncKV
lazy from ..operations.stm import Isolation
lazy from ..recipes.configuration.options import SettingsArguments
lazy from ..recipes.discovery.layouts import Layout
lazy from ..recipes.mirroring.decoding import As
lazy from ..recipes.periods import Every
lazy from .election import AsyncElection
lazy from .lease import AsyncLease
lazy from .lock import AsyncLeadership, AsyncLock, new_lock
lazy from .recipe_core import core_of
lazy from .recipes.barrier import AsyncBarrier, AsyncDoubleBarrier, new_double_barrier
lazy from .recipes.job_queue import AsyncJobQueue
lazy from .recipes.mirror import AsyncMirror, new_mirror
lazy from .recipes.once import once
lazy from .recipes.party import AsyncParty, new_party
lazy from .recipes.registration import AsyncRegistration, new_registration
lazy from .recipes.releases import AsyncReleases, new_releases
lazy from .recipes.services import AsyncServices, new_services
lazy from .recipes.settings import AsyncLiveSettings, new_settings
lazy from .recipes.transaction import (
    AsyncSharedCounter,
    AsyncTransaction,
    new_counter,
    transact,
    update,
)


class AsyncNamespace(AsyncKV):
    """A view of the client that is restricted to the keys under a prefix.

    Create it with :meth:`AsyncClient.namespace`. Keys in arguments and results omit the prefix,
    including those of watches, locks and registrations. A namespace is closed with its client.
    """

    def namespace(self, prefix: KeyLike) -> AsyncNamespace:
        """Create a view that adds a prefix to every key.

        ``etcd.namespace("billing/").get("rate")`` reads ``billing/rate``.

        Args:
            prefix: The prefix, which must not be empty.

        Returns:
            A namespace with the same key-value operations and recipes.
        """
        if not (start := to_bytes(prefix, "prefix")):
            raise InvalidArgument("prefix: at least one character is needed")
        return AsyncNamespace(self._core.within(start))

    async def transact[T](
        self,
        function: Callable[[AsyncTransaction], Awaitable[T]],
        *,
        isolation: Isolation = "serializable_snapshot",
        retry: Retry = "exactly_once",
        timeout: Duration | None = None,
    ) -> T:
        """Run a function as an optimistic transaction (software transactional memory).

        The function's writes are committed atomically if the keys that it read are unchanged.
        Otherwise it runs again, so it must have no side effects. If it raises, nothing is written.

        Args:
            function: Called with a :class:`AsyncTransaction` to read and write keys.
            isolation: The isolation level. See :data:`.Isolation`.
            retry: The retry mode of the commit, as for :meth:`commit`.
            timeout: Seconds for all attempts together. None uses the client's ``timeout``.

        Returns:
            The function's result.

        Raises:
            WaitTimedOut: Conflicting writes prevented a commit within ``timeout``.
        """
        return await transact(self, function, isolation, retry, timeout)

    async def update[New: KeyLike | None](
        self,
        key: KeyLike,
        function: Callable[[bytes | None], New],
        *,
        lease: LeaseLike | None = None,
        ttl: Ttl | None = None,
        retry: Retry = "exactly_once",
        timeout: Duration | None = None,
    ) -> New:
        """Atomically replace a key's value with ``function(value)``.

        Args:
            key: The key to update.
            function: Receives the value, or None if the key does not exist. Returns the new value,
                or None to delete the key. It runs again after a conflicting write.
            lease: A lease or lease ID to attach the key to. None keeps the key's current lease.
            ttl: Seconds until the key expires, instead of ``lease``. It applies only if the key is
                new or has no lease, so later updates do not extend the key's life.
            retry: The retry mode of the commit, as for :meth:`commit`.
            timeout: Seconds for all attempts together. None uses the client's ``timeout``.

        Returns:
            The new value, as returned by ``function``.

        Raises:
            WaitTimedOut: Conflicting writes prevented a commit within ``timeout``.
            InvalidArgument: Both ``ttl`` and ``lease`` are given.
        """
        return await update(self, key, function, lease, retry, timeout, ttl)

    def counter(self, name: KeyLike, *, ttl: Ttl | None = None) -> AsyncSharedCounter:
        """Create a handle for a distributed atomic counter.

        Args:
            name: The key that stores the counter.
            ttl: Seconds from the first ``add()`` until the counter expires and restarts at 0. Later
                additions do not extend this window. None sets no expiry.

        Returns:
            A counter with ``add()`` and ``value()``.
        """
        return new_counter(core_of(self), name, ttl)

    @overload
    def mirror(self, prefix: KeyLike) -> AsyncMirror[bytes]: ...
    @overload
    def mirror[V](self, prefix: KeyLike, values: As[V]) -> AsyncMirror[V]: ...
    def mirror(self, prefix: KeyLike, values: Any = bytes) -> AsyncMirror[Any]:
        """Create a watch cache: a mapping of the keys under a prefix that stays up to date.

        Args:
            prefix: The prefix to cache.
            values: How to decode values. ``bytes``, ``str``, ``int``, a function of the raw bytes,
                or for JSON values ``dict``, a dataclass or a pydantic model.

        Returns:
            A cache that loads the keys on entering ``async with``.
        """
        return new_mirror(core_of(self), prefix, values)

    def register(
        self,
        service: str,
        address: str,
        *,
        metadata: Mapping[str, Any] | None = None,
        weight: int = 1,
        ttl: Ttl = 10,
        id: str | None = None,  # noqa: A002
        ready: bool = True,
        check: Callable[[], object] | None = None,
        check_interval: Duration = 5.0,
        drain: Duration = 1.0,
        layout: Layout | None = None,
    ) -> AsyncRegistration:
        """Register this process as an instance of a service.

        Args:
            service: The service name.
            address: ``host:port``. With ``:port``, the host is the address that this machine uses
                to reach the etcd members. A warning is issued if other machines cannot reach it.
            metadata: JSON-serializable metadata for consumers of the service.
            weight: The instance's relative share of traffic.
            ttl: Seconds after which the registration expires if this process crashes.
            id: The instance ID, by default the address. Processes with one ID form one instance.
            ready: If False, the instance is registered only after ``set_ready()``.
            check: A health check. The instance is deregistered while it raises or returns False.
            check_interval: Seconds between health checks.
            drain: Seconds to wait after deregistering, so that consumers notice.
            layout: The storage format. None uses :class:`.OwnLayout`.

        Returns:
            A registration that takes effect on entering ``async with``.
        """
        return new_registration(
            core_of(self),
            service,
            address,
            metadata=metadata,
            weight=weight,
            ttl=ttl,
            id=id,
            ready=ready,
            check=check,
            check_interval=check_interval,
            drain=drain,
            layout=layout,
        )

    def services(
        self,
        service: str,
        *,
        protected_share: float = 0.5,
        grace: Duration = 30.0,
        layout: Layout | None = None,
        cache_file: PathLike | None = None,
    ) -> AsyncServices:
        """Discover the live instances of a service.

        Args:
            service: The service name.
            protected_share: A fraction from 0 to 1. If a larger share of the instances disappears
                without deregistering, etcd is assumed to be at fault and they are kept as stale.
            grace: Seconds to keep those stale instances.
            layout: The storage format. None uses :class:`.OwnLayout`, like :meth:`register`.
            cache_file: A file that stores the instances. If etcd does not respond within a second
                of opening, they are served from the file, marked stale, until it does. If the file
                is missing or unusable, opening requires etcd, and a note on the error says why.

        Returns:
            A watch cache that loads the instances on entering ``async with``.

        Raises:
            InvalidArgument: An argument is invalid.
        """
        return new_services(core_of(self), service, protected_share, grace, layout, cache_file)

    @overload
    def settings(
        self, app: str, **options: Unpack[SettingsArguments]
    ) -> AsyncLiveSettings[Section]: ...
    @overload
    def settings[M](
        self, app: str, model: type[M], **options: Unpack[SettingsArguments]
    ) -> AsyncLiveSettings[M]: ...
    def settings(
        self,
        app: str,
        model: Any = Section,
        *,
        env: str = DEFAULT_ENV,
        inherits: str | Iterable[str] = (),
        defaults: Mapping[str, Any] | PathLike | None = None,
        cache_file: PathLike | None = None,
        labels: Mapping[str, str] | None = None,
        instance: str | None = None,
        resolve: Callable[[str], object] | None = None,
        check_interval: Duration = 300.0,
        report: bool = True,
        require_env: bool = False,
        start_on_last_valid: bool = False,
    ) -> AsyncLiveSettings[Any]:
        """Load an application's dynamic configuration and keep it up to date.

        Args:
            app: The application name.
            model: A pydantic model, dataclass or TypedDict that validates the settings. By default
                the settings are an unvalidated :class:`.Section`.
            env: The environment. Its settings override those of the ``default`` environment.
                With any other name, opening fails unless this application has a release there,
                and every inherited one has a release there or in ``default``.
            inherits: Other applications whose settings apply where this one defines none.
            defaults: Values, or a file of values, with lower precedence than any release. Without
                ``env``, the application also starts on them if etcd is down.
            cache_file: A file that stores the latest releases, for starting while etcd is down.
            labels: This instance's labels, for canary selection.
            instance: This instance's name, for canaries and reports. None uses the hostname.
            resolve: Called with ``name`` to resolve each value of the form ``secret://name``.
            check_interval: Seconds between polls that back up the watch, with 50% jitter.
            report: Whether to report in etcd which releases this instance runs.
            require_env: Whether the ``default`` environment also needs a release, as every other
                environment does.
            start_on_last_valid: Whether to start on the newest valid release, and log a warning, if
                the current one is invalid. By default, opening then uses the cache file or raises
                ``SettingsError``.

        Returns:
            Settings that load on entering ``async with``.

        Raises:
            InvalidArgument: An argument is invalid.
        """
        return new_settings(
            core_of(self),
            app,
            model,
            env=env,
            inherits=inherits,
            defaults=defaults,
            cache_file=cache_file,
            labels=labels,
            instance=instance,
            resolve=resolve,
            check_interval=check_interval,
            report=report,
            require_env=require_env,
            start_on_last_valid=start_on_last_valid,
        )

    def releases(
        self,
        app: str,
        model: Any = Section,
        *,
        env: str = DEFAULT_ENV,
        inherits: str | Iterable[str] = (),
        defaults: Mapping[str, Any] | PathLike | None = None,
    ) -> AsyncReleases:
        """Create a handle to publish, inspect and roll back an application's settings.

        Args:
            app: The application name.
            model: The model that the merged settings must satisfy to be published, as for
                :meth:`settings`. The default rejects names with dots, and ``dict`` accepts any.
            env: The environment to publish to.
            inherits: Other applications whose settings are merged in for validation.
            defaults: Values, or a file of values, that are merged in for validation.

        Returns:
            The release history, with methods such as ``publish()`` and ``history()``.
        """
        return new_releases(core_of(self), app, model, env, inherits, defaults)

    def election(self, name: KeyLike) -> AsyncElection:
        """Create a handle for a leader election, compatible with clientv3 and etcdctl.

        Args:
            name: The election's name. Candidates are keys under ``<name>/``.

        Returns:
            An election with ``campaign()``, ``leader()`` and ``observe()``.
        """
        return AsyncElection(core_of(self), name)

    async def once(
        self,
        name: KeyLike,
        work: Callable[[AsyncLeadership], Awaitable[object]],
        *,
        every: Every | None = None,
        period: str | None = None,
        ttl: Ttl = 60,
    ) -> bool:
        """Run a task once per period across all machines that call this, for example from cron.

        One machine runs the work while the others wait. If it dies or the work raises, the next one
        takes over, so make the work idempotent. During an outage or an alarm, all machines wait.

        If leadership is lost, the asyncio client cancels the work. Threads cannot be canceled, so
        blocking work must check ``leadership.lost``. Work that was canceled, has seen ``lost`` set
        or has used the fence of a leadership that it lost counts as unfinished, even if it
        returns. So does any work when the client closes.

        Args:
            name: The task's name.
            work: Called with the :class:`AsyncLeadership`.
            every: ``minute``, ``hour``, ``day``, ``week`` or ``month``, by each machine's clock.
                None means a day, or with ``period``, that its record never expires.
            period: The period's name, such as ``2026-12-22``, if a scheduler knows it. None uses
                the time of the call, so a run that is delayed past midnight counts as the next day.
            ttl: Seconds until another machine takes over from one that has died.

        Returns:
            True if this call completed the work, False if it was already done for this period.

        Raises:
            ClaimLost: The leadership was resigned during the work, which was not recorded.
        """
        return await once(core_of(self), name, work, every, period, ttl)

    def lock(
        self,
        name: KeyLike,
        *,
        ttl: Ttl | None = None,
        lease: AsyncLease | None = None,
        timeout: Duration | None = None,
        shared: bool = False,
        value: KeyLike | None = None,
    ) -> AsyncLock:
        """Create a fair (FIFO) distributed lock, compatible with clientv3 and etcdctl.

        Args:
            name: The lock's name. Holders and waiters are keys under ``<name>/``.
            ttl: TTL in seconds of a dedicated lease, which is how long the lock outlives a crash.
                Without ``ttl`` or ``lease``, it is 60 seconds, as in clientv3.
            lease: A lease that is already kept alive, instead of ``ttl``.
            timeout: Seconds to wait for the lock. 0 acquires it only if it is free, and None waits
                indefinitely. The lock's other calls use the client's ``timeout``.
            shared: Acquire a read lock, which other shared holders can hold at the same time.
            value: A description of the holder. None uses the hostname and process ID.

        Returns:
            A lock that is acquired on entering ``async with``.

        Raises:
            InvalidArgument: Both ``ttl`` and ``lease`` are given.
        """
        return new_lock(core_of(self), name, value, ttl, lease, timeout, shared=shared)

    def semaphore(
        self,
        name: KeyLike,
        limit: int,
        *,
        ttl: Ttl | None = None,
        lease: AsyncLease | None = None,
        timeout: Duration | None = None,
        value: KeyLike | None = None,
    ) -> AsyncLock:
        """Create a distributed semaphore: a lock that several clients can hold at once.

        Args:
            name: The semaphore's name.
            limit: The maximum number of holders. All clients must pass the same limit.
            ttl: TTL in seconds of a dedicated lease, which is how long a slot outlives a crash.
                Without ``ttl`` or ``lease``, it is 60 seconds, as in clientv3.
            lease: A lease that is already kept alive, instead of ``ttl``.
            timeout: Seconds to wait for a slot. 0 does not wait, and None waits indefinitely.
            value: A description of the holder. None uses the hostname and process ID.

        Returns:
            A lock that is acquired on entering ``async with``.

        Raises:
            InvalidArgument: Both ``ttl`` and ``lease`` are given.
        """
        return new_lock(core_of(self), name, value, ttl, lease, timeout, limit=limit)

    def barrier(self, name: KeyLike) -> AsyncBarrier:
        """Create a handle for a distributed barrier.

        Args:
            name: The key that represents the barrier.

        Returns:
            A barrier with ``hold()``, ``release()`` and ``wait()``.
        """
        return AsyncBarrier(core_of(self), name)

    def double_barrier(
        self, name: KeyLike, count: int, *, ttl: Ttl = 10, timeout: Duration | None = None
    ) -> AsyncDoubleBarrier:
        """Create a barrier that several clients enter together and leave together.

        Args:
            name: The barrier's name.
            count: The number of participants per round.
            ttl: Seconds after which a crashed participant no longer counts.
            timeout: Seconds to wait for the others on entry, and again on exit. None is unlimited.

        Returns:
            A barrier for use in ``async with``.
        """
        return new_double_barrier(core_of(self), name, count, ttl, timeout)

    def queue(
        self,
        name: KeyLike,
        *,
        max_attempts: int | None = None,
        retry_delay: Duration | Callable[[int], Duration] | None = None,
    ) -> AsyncJobQueue:
        """Create a handle for a distributed job queue.

        The retry options are not stored in etcd, so pass the same values in every worker.

        Args:
            name: The queue's name.
            max_attempts: Attempts before a job moves to the dead-letter queue. None is unlimited.
            retry_delay: Seconds or a ``timedelta`` until a returned job is due again, or a function
                that computes the delay from the number of attempts so far. None starts at 1 s and
                doubles with each attempt, up to 10 minutes.

        Returns:
            A queue with ``put()`` and ``take()``.

        Raises:
            InvalidArgument: ``name`` is empty, or a retry option is out of range.
        """
        return AsyncJobQueue(core_of(self), name, max_attempts, retry_delay)

    def party(self, name: KeyLike, value: str | None = None, *, ttl: Ttl = 10) -> AsyncParty:
        """Join a group and track its members.

        Args:
            name: The group's name.
            value: A description of this member. None uses the hostname and process ID.
            ttl: Seconds after which a crashed member is removed.

        Returns:
            A party that joins on entering ``async with``.
        """
        return new_party(core_of(self), name, value, ttl)


def load_unary_recipes() -> None:
    """Resolve the lazy imports of the recipes that a finalizer may call during shutdown."""
    _ = core_of, new_counter, transact, update
