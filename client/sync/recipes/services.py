# Generated from client/aio/recipes/services.py by client/regenerate.py: edit that file.
"""Service discovery: a watch cache of a service's instances."""

from collections.abc import Callable, Container, Iterable, Mapping, Sequence
from functools import partial
from itertools import accumulate
from typing import Any, Final, Literal

lazy from grpc import ChannelCredentials

from ....base import environment
from ...arguments import Duration, required_seconds
from ...endpoints import PathLike
from ...error_handler.retry_modes import is_outage
from ...errors import EtcdError, NoInstances
from ...keys import to_bytes
from ...recipes.cache_file import cache_path
from ...recipes.discovery.cache_file import InstanceCacheFile, UnusableCacheFile
from ...recipes.discovery.instance import Instance, check_service, check_share
from ...recipes.discovery.layouts import Layout, OwnLayout
from ...recipes.discovery.live_instances import LiveInstances
from ...results import RangeResult
from ...runtime import events
from ...runtime.background import Background
from ...runtime.waiting import cleanup, run_blocking, shielded, sleep
from ..recipe_core import RecipeCore, uses_test_server
from .live_view import Changes, LiveView
lazy from ..drivers.service_channel import ServiceChannel

START_SECONDS: Final = 1.0
"""Time to wait for etcd on opening when a cache file is available."""
SAVE_INTERVAL_SECONDS: Final = 1.0
"""Minimum interval between cache file writes. A deployment causes many changes per second."""
SAVE_RETRY_SECONDS: Final = 30.0
"""Retry interval after a failed cache file write."""


class _Weighted:
    """The instances with a nonzero weight, and their cumulative weights."""

    def __init__(self, snapshot: Mapping[str, Instance]) -> None:
        self.snapshot = snapshot
        self.instances = [each for each in snapshot.values() if each.weight]
        self.sums = list(accumulate(each.weight for each in self.instances))


class Services(LiveView[Instance]):
    """A mapping from instance IDs to the live instances of a service, kept up to date by a watch.

    Create it with :meth:`Client.services` and use it in ``with``. While etcd is
    unreachable, it serves the last known instances. If more than ``protected_share`` of them
    disappear without deregistering, they are kept for a grace period and marked ``stale``.
    Instances loaded from the cache file during an outage are also marked ``stale``.

    Until etcd responds, ``synced`` is false and ``revision`` is 0. If etcd then rejects the read,
    the cached instances stay in use and ``recipe_failing`` is logged.

    If the instances have changed, the cache file is replaced atomically on opening, on closing, and
    at most once per second in between. Writes never block an event loop. A failed write logs
    ``recipe_failing``, and is retried after the next change or 30 seconds. A file that is corrupt
    or belongs to another service or namespace is replaced, which logs ``local_copy_replaced``.

    Malformed registrations are skipped, such as those that nest more than 500 levels or have a port
    above 65535. A weight that cannot be parsed counts as 1.
    """

    _contents: LiveInstances

    def __init__(
        self,
        core: RecipeCore,
        prefix: bytes,
        contents: LiveInstances,
        cache_file: InstanceCacheFile | None = None,
    ) -> None:
        super().__init__(core, prefix, contents)
        self._cache_file = cache_file
        self._description = f"instances of {contents.service}"
        self._random = environment.new_random()
        self._weighted: _Weighted | None = None

    @property
    def instances(self) -> tuple[Instance, ...]:
        """All instances, sorted by ID."""
        return tuple(instance for _, instance in sorted(self.snapshot().items()))

    @property
    def source(self) -> Literal["etcd", "copy"] | None:
        """The origin of the instances: ``"etcd"``, ``"copy"`` (cache file), or None if not open."""
        if self._contents.is_copy:
            return "copy"
        return "etcd" if self.revision else None

    def pick(self, *, other_than: Container[str] = ()) -> Instance:
        """Pick an instance at random, in proportion to its weight.

        Args:
            other_than: IDs to avoid, such as that of an instance that just failed. They are picked
                only if there is no alternative.

        Returns:
            The chosen instance.

        Raises:
            NoInstances: No instance with a nonzero weight is registered.
        """
        snapshot, weighted = self.snapshot(), self._weighted
        if weighted is None or weighted.snapshot is not snapshot:
            self._weighted = weighted = _Weighted(snapshot)
        if not weighted.instances:
            has_others = "with a nonzero weight " if snapshot else ""
            text = f"no instance of {self._contents.service!r} {has_others}is registered"
            raise NoInstances(text)
        if other_than and (
            others := [each for each in weighted.instances if each.id not in other_than]
        ):
            return self._random.choices(others, [each.weight for each in others])[0]
        return self._random.choices(weighted.instances, cum_weights=weighted.sums)[0]

    def grpc_channel(
        self,
        credentials: ChannelCredentials | None = None,
        options: Sequence[tuple[str, Any]] = (),
        *,
        authority: str | None = None,
    ) -> ServiceChannel:
        """Create a gRPC channel that balances calls round-robin across the live instances.

        Use the channel in ``with``. While there are no instances, calls raise NoInstances.

        Args:
            credentials: TLS credentials. None connects in plaintext.
            options: gRPC channel options.
            authority: The name to verify in every instance's certificate. None verifies the host
                of each instance's address.

        Returns:
            A channel that works with any generated stub.
        """
        service = self._contents.service
        return ServiceChannel(self._subscribe, service, credentials, options, authority)

    def _subscribe(
        self, listener: Callable[[Iterable[Instance]], object], seconds: float
    ) -> Background:
        """Call a listener with all instances now, after every change, and every ``seconds``."""
        changes = self.changes()  # subscribe before the first read, so that no change is missed
        listener(self.values())

        def forward_changes() -> None:
            while changes.wait_and_clear(seconds):
                listener(self.values())

        return self._core.start(forward_changes)

    @shielded
    @cleanup
    def close(self) -> None:
        """Stop watching and save the cache file. The last known instances remain readable.

        Change iterators end.
        """
        super().close()
        if not self._core.is_forked:
            self._save()

    # Cache file

    @property
    def _has_contents(self) -> bool:
        return self._contents.is_copy or super()._has_contents

    def _covers(self, latest: RangeResult) -> bool:
        return not self._contents.is_copy and super()._covers(latest)

    def _begin(self) -> None:
        """Load the instances from etcd, falling back to the cache file."""
        cached, cache_problem = None, ""
        if self._cache_file is not None:
            try:
                cached = run_blocking(self._cache_file.read)
            except UnusableCacheFile as error:
                cache_problem = str(error)
        seconds = min(START_SECONDS, self._core.resolve_timeout())
        try:
            self._read(None if cached is None else seconds)
        except EtcdError as error:
            if cache_problem and is_outage(error):
                error.add_note(f"{self._description}: {cache_problem}")
            if cached is None or not is_outage(error):
                raise
            self._contents.start_from(cached)
            self._on_error(error)
        self._save()

    def _start(self) -> None:
        if self._cache_file is not None:
            # Subscribe before the watch starts, so that no change is missed.
            self._watch_loop.start(partial(self._save_changes, self.changes()))
        super()._start()

    def _on_error(self, error: Exception) -> None:
        if self._cache_file is None or not self._contents.is_copy:
            super()._on_error(error)
        elif is_outage(error):
            events.local_copy_used(self._description, str(self._cache_file.path), str(error))
        else:
            events.recipe_failing(self._description, f"still using the cache file: {error}")

    def _save_changes(self, changes: Changes[Instance]) -> None:
        """Save after changes, in a separate worker so that a slow disk cannot stall the watch."""
        while changes.wait_and_clear(SAVE_RETRY_SECONDS):
            self._save()
            sleep(SAVE_INTERVAL_SECONDS)

    def _save(self) -> None:
        """Write the cache file if the data from etcd has changed. Errors are logged, not raised."""
        cache_file = self._cache_file
        if cache_file is None or self.source != "etcd":
            return
        cache_file.latest = self.snapshot()  # the same object until something changes
        if cache_file.is_saved:
            return
        try:
            if problem := run_blocking(cache_file.save):
                events.local_copy_replaced(self._description, str(cache_file.path), problem)
        except (OSError, TypeError, ValueError) as error:
            problem = f"cache file {cache_file.path} cannot be written: {error}"
            events.recipe_failing(self._description, problem)


def new_services(
    core: RecipeCore,
    service: str,
    protected_share: float,
    grace: Duration,
    layout: Layout | None,
    cache_file: PathLike | None,
) -> Services:
    """Implement :meth:`Client.services`."""
    name, layout = check_service(service), layout or OwnLayout()
    share, grace_seconds = check_share(protected_share), required_seconds("grace", grace)
    contents = LiveInstances(name, layout, share, grace_seconds)
    prefix = to_bytes(layout.prefix(name))
    owner = core.full_key(prefix).decode(errors="backslashreplace")
    path = cache_path(cache_file, is_isolated=uses_test_server(core))
    file = None if path is None else InstanceCacheFile(path, owner)
    return Services(core, prefix, contents, file)


__generated__ = True  # for process/reentrancy.py
