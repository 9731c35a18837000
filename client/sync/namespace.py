# Generated from client/aio/namespace.py by client/regenerate.py: edit that file instead.
"""Everything that works on keys, for all keys or for those with a prefix."""

from __future__ import annotations

import os
import socket
from collections.abc import Callable, Iterable, Mapping
from datetime import datetime
from typing import Any, TypeVar, Unpack, overload

from ..arguments import flag, required_seconds, whole_number
from ..endpoints import PathLike
from ..error_handler.retry_modes import Retry
from ..errors import InvalidArgument
from ..keys import KeyLike, LeaseLike, to_bytes
from ..operations.lease import to_ttl
from ..recipes.configuration.values import DEFAULT_ENV, Section
from ..recipes.lock_queue import LockQueue, prefix_of
from . import recipes
from .kv import KV
from .lease import Lease

T = TypeVar("T")
V = TypeVar("V")
M = TypeVar("M")
New = TypeVar("New", bound=KeyLike | None)


class Namespace(KV):
    """The keys with a prefix, as if there were no others; made with :meth:`Client.namespace`.

    All keys given and returned lack the prefix, those of watches, locks and registrations too. It
    is closed with its client.
    """

    def namespace(self, prefix: KeyLike) -> Namespace:
        """Return the same operations for the keys that start with a prefix, given without it.

        ``etcd.namespace("billing/").get("rate")`` reads ``billing/rate``.
        """
        if not (start := to_bytes(prefix, "prefix")):
            raise InvalidArgument("prefix: at least one character is needed")
        return Namespace(self._core.within(start))

    def transact(
        self,
        function: Callable[[recipes.Transaction], T],
        *,
        isolation: recipes.Isolation = "serializable_snapshot",
        retry: Retry = "exactly_once",
        timeout: float | None = None,
    ) -> T:
        """Run a function that reads and writes keys, as if no other client changed them meanwhile.

        It gets a :class:`Transaction`. Its writes are committed together, if what it has read
        is still the same; otherwise it runs again, so it should have no other effects. If it
        raises, nothing is written. Returns what it returns.

        ``isolation``: see :data:`.Isolation`. ``retry``: as for ``commit``. ``timeout``: seconds
        for everything; None: the client's ``timeout``. Raises WaitTimedOut when others change the
        same keys all the time.
        """
        return recipes.transact(self, function, isolation, retry, timeout)

    def update(
        self,
        key: KeyLike,
        function: Callable[[bytes | None], New],
        *,
        lease: LeaseLike | None = None,
        retry: Retry = "exactly_once",
        timeout: float | None = None,
    ) -> New:
        """Replace a key's value by ``function(value)``, and return the new one.

        The function gets None if the key does not exist, and returns None to delete it. It is
        called again when another client has changed the key meanwhile. ``lease``: attach the key to
        a lease; None: it keeps the one it has. Otherwise as :meth:`transact`.
        """
        return recipes.update(self, key, function, lease, retry, timeout)

    def counter(self, name: KeyLike) -> recipes.SharedCounter:
        """Return a number that many clients change: ``.add(1)``, ``.value()``."""
        return recipes.SharedCounter(KV(self._core), name)

    @overload
    def mirror(self, prefix: KeyLike) -> recipes.Mirror[bytes]: ...
    @overload
    def mirror(self, prefix: KeyLike, values: recipes.As[V]) -> recipes.Mirror[V]: ...
    def mirror(self, prefix: KeyLike, values: Any = bytes) -> recipes.Mirror[Any]:
        """Return the keys with a prefix as a mapping that stays current; see :class:`Mirror`.

        ``values``: what they are made into: ``bytes``, ``str``, ``int``, ``dict`` (of JSON), a
        dataclass or pydantic model (of JSON), or a function of the bytes.
        """
        from ..recipes.mirroring.contents import MirroredKeys
        from ..recipes.mirroring.decoding import decoder

        return recipes.Mirror(self._core, to_bytes(prefix, "prefix"), MirroredKeys(decoder(values)))

    def register(
        self,
        service: str,
        address: str,
        *,
        metadata: Mapping[str, Any] | None = None,
        weight: int = 1,
        ttl: int = 10,
        id: str | None = None,  # noqa: A002
        ready: bool = True,
        check: Callable[[], object] | None = None,
        check_interval: float = 5.0,
        drain: float = 1.0,
        layout: recipes.Layout | None = None,
    ) -> recipes.Registration:
        """Return a registration of this process for a service; ``with`` registers it.

        ``address``: ``host:port``. With ``:port`` the host is the address from which this machine
        reaches the other members of etcd; if it has only one that no other machine reaches, there
        is a warning. ``metadata``: what callers may want to know, as JSON has it. ``weight``: its
        share of the calls. ``ttl``: seconds after which callers forget it if it crashes. ``id``:
        processes with the same one are one instance; None: the address. ``ready``: False: register
        only after ``set_ready()``. ``check``: called every ``check_interval`` seconds; while it
        raises or returns False, it is not registered. ``drain``: seconds that leaving waits after
        it was removed, so that callers notice. ``layout``: how it is stored; None: as
        :class:`.OwnLayout`.
        """
        from ..recipes.discovery.instance import check_service
        from ..recipes.discovery.layouts import OwnLayout
        from .recipes.registration import RegistrationOptions

        options = RegistrationOptions(
            check_service(service),
            address,
            id,
            metadata,
            weight,
            to_ttl(ttl),
            flag("ready", ready),
            check,
            required_seconds("check_interval", check_interval),
            required_seconds("drain", drain, or_zero=True),
            layout or OwnLayout(),
        )
        return recipes.Registration(self._core, options)

    def services(
        self,
        service: str,
        *,
        protected_share: float = 0.5,
        grace: float = 30.0,
        layout: recipes.Layout | None = None,
        copy: PathLike | None = None,
    ) -> recipes.Services:
        """Return the live instances of a service, which follow the registry.

        When more than ``protected_share`` of them vanishes without having left, etcd is assumed to
        be the cause, and they are kept for ``grace`` seconds, marked as stale. ``layout``: how they
        are stored; None: as ``register`` does it.

        ``copy``: a file to keep the instances in. If etcd does not answer within a second, the view
        opens with those, marked as stale, until it does. If the file is missing or cannot be used,
        opening needs etcd, and its error has a note that says why.
        """
        from ..recipes.discovery.cache_file import InstanceCacheFile
        from ..recipes.discovery.instance import check_service, check_share
        from ..recipes.discovery.layouts import OwnLayout
        from ..recipes.discovery.live_instances import LiveInstances

        name, how = check_service(service), layout or OwnLayout()
        share, allowed_seconds = check_share(protected_share), required_seconds("grace", grace)
        contents = LiveInstances(name, how, share, allowed_seconds)
        prefix = to_bytes(how.prefix(name))
        owner = self._call.full_key(prefix).decode(errors="backslashreplace")
        file = None if copy is None else InstanceCacheFile(copy, owner)
        return recipes.Services(self._core, prefix, contents, file)

    @overload
    def settings(
        self, app: str, **options: Unpack[recipes.SettingsArguments]
    ) -> recipes.LiveSettings[Section]: ...
    @overload
    def settings(
        self, app: str, model: type[M], **options: Unpack[recipes.SettingsArguments]
    ) -> recipes.LiveSettings[M]: ...
    def settings(
        self,
        app: str,
        model: Any = Section,
        *,
        env: str = DEFAULT_ENV,
        inherits: str | Iterable[str] = (),
        defaults: Mapping[str, Any] | PathLike | None = None,
        copy: PathLike | None = None,
        labels: Mapping[str, str] | None = None,
        instance: str | None = None,
        resolve: Callable[[str], object] | None = None,
        check_interval: float = 300.0,
        report: bool = True,
    ) -> recipes.LiveSettings[Any]:
        """Return the settings of an application, which follow their releases.

        ``model``: a pydantic model, dataclass or TypedDict that they have to fit; without one they
        are a :class:`.Section`. ``env``: the environment; its settings override those of
        ``default``, which all have. ``inherits``: other applications whose settings are used where
        this one has none. ``defaults``: values, or a file of them, below all releases. ``copy``: a
        file to keep the last releases in, to start from while etcd is down.

        ``instance``, ``labels``: who this is, for releases on trial; None: this machine's name.
        ``resolve``: called with ``name`` for each value ``secret://name``. ``check_interval``:
        seconds, give or take half, after which the releases are read without a sign of a change.
        ``report``: let others see which release runs here.
        """
        from ..recipes.configuration.cache_file import ReleaseCacheFile
        from ..recipes.configuration.files import read_defaults
        from ..recipes.configuration.model import checker
        from ..recipes.configuration.release import layers
        from .recipes.settings import SettingsOptions

        start = self._call.full_key(b"").decode(errors="backslashreplace")
        options = SettingsOptions(
            layers(app, env, inherits),
            checker(model),
            read_defaults(defaults),
            None if copy is None else ReleaseCacheFile(copy, start),
            socket.gethostname() if instance is None else instance,
            dict(labels or {}),
            resolve,
            required_seconds("check_interval", check_interval),
            flag("report", report),
        )
        return recipes.LiveSettings(self._core, options)

    def releases(
        self,
        app: str,
        model: Any = Section,
        *,
        env: str = DEFAULT_ENV,
        inherits: str | Iterable[str] = (),
        defaults: Mapping[str, Any] | PathLike | None = None,
    ) -> recipes.Releases:
        """Return the releases of an application's settings: ``.publish(values)``, ``.history()``.

        ``model``: what the settings have to fit, together with what they ``inherit`` and the
        ``defaults``, as for :meth:`settings`; what does not fit is not published. ``dict`` takes
        any names; without a model, those with dots are refused.
        """
        from ..recipes.configuration.files import read_defaults
        from ..recipes.configuration.model import StoredModel

        shipped = read_defaults(defaults)
        return recipes.Releases(self._core, app, env, inherits, shipped, StoredModel(model))

    def election(self, name: KeyLike) -> recipes.Election:
        """Return an election: ``.campaign(value, ttl=10)``, ``.leader()``, ``.observe()``.

        Its candidates are keys under ``<name>/``, as for clientv3 and etcdctl.
        """
        return recipes.Election(self._core, name)

    def once(
        self,
        name: KeyLike,
        work: Callable[[recipes.Leadership], object],
        *,
        every: recipes.Every = "day",
        period: str | None = None,
        ttl: int = 60,
    ) -> bool:
        """Do some work once a day, on one machine; return whether this one has done it.

        All machines call it, e.g. by cron. One of them calls ``work(leadership)``, the others wait
        until it is done. If that machine dies or the work raises an error, the next one does it. So
        a machine that died may have done some of it. If etcd is away, all wait for it.

        ``every``: ``minute``, ``hour``, ``day``, ``week`` or ``month``, by the machines' clocks.
        ``period``: the name of the day it is for, such as ``2026-12-22``, if a scheduler knows it;
        None: the day on which this is called. So a machine that is late for a time shortly before
        midnight takes it for the next day's work.
        ``ttl``: seconds until another machine takes over from one that has died. If leadership is
        lost, the work is cancelled. With threads nothing can be cancelled: the work has to look at
        ``leadership.lost`` itself, and call ``leadership.lost.check()`` to say that it is not done.
        """
        from ..recipes.periods import task_for
        from .recipes.once import once

        task = task_for(name, every, period, datetime.now().astimezone())
        return once(self._core, task, work, _who(None), to_ttl(ttl))

    def lock(
        self,
        name: KeyLike,
        *,
        ttl: int | None = None,
        lease: Lease | None = None,
        timeout: float | None = None,
        shared: bool = False,
        value: KeyLike | None = None,
    ) -> recipes.Lock:
        """Return a lock that is granted in order of arrival; ``with`` takes it.

        Give either ``ttl``, the seconds that the lock outlives this process, on a lease of its own;
        or ``lease``, one that is already kept alive. ``timeout``: seconds to wait for the lock, 0:
        only if it is free; None: no limit. Other calls have the client's timeout. ``shared``: hold
        it together with others that share it, e.g. to read what a holder of the whole lock writes.
        ``value``: what others see of the holder; None: this machine's name and process id. Its
        queue is made of keys under ``<name>/``, as for clientv3 and etcdctl.
        """
        queue = LockQueue.of(name, shared=shared)
        return recipes.Lock(self._core, queue, _who(value), ttl, lease, timeout)

    def semaphore(
        self,
        name: KeyLike,
        limit: int,
        *,
        ttl: int | None = None,
        lease: Lease | None = None,
        timeout: float | None = None,
        value: KeyLike | None = None,
    ) -> recipes.Lock:
        """Return a lock that up to ``limit`` clients hold at the same time.

        All of them have to give the same limit. The rest is as for ``lock``.
        """
        queue = LockQueue.of(name, limit=limit)
        return recipes.Lock(self._core, queue, _who(value), ttl, lease, timeout)

    def barrier(self, name: KeyLike) -> recipes.Barrier:
        """Return a barrier: ``.hold()`` closes it, ``.release()`` opens it, ``.wait()`` waits."""
        return recipes.Barrier(self._core, name)

    def double_barrier(
        self, name: KeyLike, count: int, *, ttl: int = 10, timeout: float | None = None
    ) -> recipes.DoubleBarrier:
        """Return a barrier that ``count`` clients enter together, and leave together.

        ``ttl``: seconds after which a client that has crashed does not count any more. ``timeout``:
        seconds to wait for the others, each time; None: no limit.
        """
        number, prefix = whole_number("count", count, 1), prefix_of(name, ".barrier")
        return recipes.DoubleBarrier(self._core, prefix, number, to_ttl(ttl), timeout)

    def queue(
        self,
        name: KeyLike,
        *,
        max_attempts: int | None = None,
        retry_delay: float | Callable[[int], float] = 0,
    ) -> recipes.JobQueue:
        """Return a queue of jobs: ``.put(value)``, ``.take(ttl=10)``.

        ``max_attempts``: how often a job is taken before it moves to ``.failed``; None: no limit.
        ``retry_delay``: seconds until a job that was given back is due again, or a function that
        makes them of the number of its attempts so far. Neither is stored: give all workers the
        same. Raises InvalidArgument.
        """
        return recipes.JobQueue(self._core, name, max_attempts, retry_delay)

    def party(self, name: KeyLike, value: str | None = None, *, ttl: int = 10) -> recipes.Party:
        """Return those who take part in something; ``with`` joins them.

        ``value``: what others see of this one; None: this machine's name and process id. ``ttl``:
        seconds after which a member that has crashed is gone.
        """
        shown = _who(value).decode()
        return recipes.Party(self._core, prefix_of(name, ".party"), shown, to_ttl(ttl))


def _who(value: KeyLike | None) -> bytes:
    """Return what others see of this process, if it does not say."""
    if value is None:
        return f"{socket.gethostname()} pid {os.getpid()}".encode()
    return to_bytes(value, "value")
