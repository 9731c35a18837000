# Generated from client/aio/recipes/services.py by client/regenerate.py: edit that file instead.
"""The live instances of a service."""

from __future__ import annotations

from collections.abc import Callable, Container, Iterable, Mapping, Sequence
from functools import partial
from itertools import accumulate
from random import Random
from typing import Any, Final, Literal

from ...error_handler.retry_modes import is_temporary
from ...errors import EtcdError, NoInstances
from ...recipes.discovery.cache_file import InstanceCacheFile, UnusableCacheFile
from ...recipes.discovery.instance import Instance
from ...recipes.discovery.live_instances import LiveInstances
from ...results import RangeResult
from ...runtime import events
from ...runtime.background import Background
from ...runtime.waiting import run_blocking, shielded, sleep
from .. import recipes
from ..drivers.streams import SyncCore
from .live_view import Changes, LiveView

START_SECONDS: Final = 1.0
"""How long a view waits for etcd if it has a local copy to start from."""
SAVE_PAUSE_SECONDS: Final = 1.0
"""Between two writes of the copy: a deployment changes the instances many times a second."""
SAVE_AGAIN_SECONDS: Final = 30.0
"""After a write of the copy has failed."""


class _Weighted:
    """Instances to pick from, and the sums of their weights."""

    def __init__(self, snapshot: Mapping[str, Instance]) -> None:
        self.snapshot = snapshot
        self.instances = [each for each in snapshot.values() if each.weight]
        self.sums = list(accumulate(each.weight for each in self.instances))


class Services(LiveView[Instance]):
    """The live instances of a service, made with :meth:`Client.services`; see there.

    It is a mapping from ids to instances, which follows the registry; use it in ``with``.
    While etcd cannot be reached, the last known instances stay. When more than a share of them
    vanishes at once without having left, they stay for some time too, marked as ``stale``. So
    are those of a local copy, from which it starts if etcd cannot be reached.
    """

    _contents: LiveInstances

    def __init__(
        self,
        core: SyncCore,
        prefix: bytes,
        contents: LiveInstances,
        copy: InstanceCacheFile | None = None,
    ) -> None:
        super().__init__(core, prefix, contents)
        self._copy = copy
        self._what = f"instances of {contents.service}"
        self._random = Random()
        self._weighted: _Weighted | None = None

    @property
    def instances(self) -> tuple[Instance, ...]:
        """All instances, in the order of their ids."""
        return tuple(instance for _, instance in sorted(self.snapshot().items()))

    @property
    def source(self) -> Literal["etcd", "copy"] | None:
        """Where the instances come from: ``etcd`` or the local ``copy``; None: it is not open."""
        if self._contents.is_copy:
            return "copy"
        return "etcd" if self.revision else None

    def pick(self, *, other_than: Container[str] = ()) -> Instance:
        """Return one instance at random, by weight.

        ``other_than``: ids not to return if there are others, such as that of an instance that has
        just failed. Raises NoInstances if there is none.
        """
        snapshot, weighted = self.snapshot(), self._weighted
        if weighted is None or weighted.snapshot is not snapshot:
            self._weighted = weighted = _Weighted(snapshot)
        if not weighted.instances:
            has_others = "with a weight " if snapshot else ""
            text = f"no instance of {self._contents.service!r} {has_others}is registered"
            raise NoInstances(text)
        if other_than and (
            others := [each for each in weighted.instances if each.id not in other_than]
        ):
            return self._random.choices(others, [each.weight for each in others])[0]
        return self._random.choices(weighted.instances, cum_weights=weighted.sums)[0]

    def grpc_channel(
        self,
        credentials: recipes.ChannelCredentials | None = None,
        options: Sequence[tuple[str, Any]] = (),
        *,
        authority: str | None = None,
    ) -> recipes.ServiceChannel:
        """Return a gRPC channel whose calls go to the live instances, in turn.

        It is used as any other. ``credentials``: for TLS; None: without. ``options``: gRPC's own.
        ``authority``: the name that all their certificates are for; None: each is for the host of
        its instance's address. A call raises NoInstances while there are none. Use it in ``async
        with``.
        """
        service = self._contents.service
        return recipes.ServiceChannel(self._inform, service, credentials, options, authority)

    def _inform(
        self, listener: Callable[[Iterable[Instance]], object], seconds: float
    ) -> Background:
        """Tell a listener of all instances: now, after each change, and every so many seconds."""
        changes = self.changes()  # before the first look, so that none is missed
        listener(self.values())

        def go_on() -> None:
            while changes.wait_and_clear(seconds):
                listener(self.values())

        return self._core.start(go_on)

    @shielded
    def close(self) -> None:
        """Stop following; iterations over changes end, and the last state stays readable."""
        super().close()
        if not self._core.is_forked:
            self._save()

    # The local copy

    @property
    def _has_contents(self) -> bool:
        return self._contents.is_copy or super()._has_contents

    def _covers(self, latest: RangeResult) -> bool:
        return not self._contents.is_copy and super()._covers(latest)

    def _begin(self) -> None:
        """Read the instances from etcd, or else from the copy."""
        copied, why_not = None, ""
        if self._copy is not None:
            try:
                copied = run_blocking(self._copy.read)
            except UnusableCacheFile as error:
                why_not = str(error)
        seconds = min(START_SECONDS, self._core.call.timeout_seconds)
        try:
            self._read(None if copied is None else seconds)
        except EtcdError as error:
            if why_not and is_temporary(error):
                error.add_note(f"{self._what}: {why_not}")
            if copied is None or not is_temporary(error):
                raise
            self._contents.start_from(copied)
            self._on_trouble(error)
        self._save()

    def _start(self) -> None:
        if self._copy is not None:  # before it follows, so that no change is missed
            self._watch_loop.start(partial(self._keep_copy, self.changes()))
        super()._start()

    def _on_trouble(self, error: EtcdError) -> None:
        if self._copy is None or not self._contents.is_copy:
            return
        if is_temporary(error):
            events.local_copy_used(self._what, str(self._copy.path), str(error))
        else:
            events.recipe_failing(self._what, f"the local copy stays in use: {error}")

    def _keep_copy(self, changes: Changes[Instance]) -> None:
        """Save after changes; apart from the watch, which a slow disk must not hold up."""
        while changes.wait_and_clear(SAVE_AGAIN_SECONDS):
            self._save()
            sleep(SAVE_PAUSE_SECONDS)

    def _save(self) -> None:
        """Write the copy, if there is news from etcd. Problems are reported, and not raised."""
        copy = self._copy
        if copy is None or self.source != "etcd":
            return
        copy.latest = self.snapshot()  # the same object until something changes
        if copy.is_saved:
            return
        try:
            if problem := run_blocking(copy.save):
                events.local_copy_replaced(self._what, str(copy.path), problem)
        except (OSError, TypeError, ValueError) as error:
            problem = f"the local copy {copy.path} cannot be written: {error}"
            events.recipe_failing(self._what, problem)
