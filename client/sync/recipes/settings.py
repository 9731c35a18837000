# Generated from client/aio/recipes/settings.py by client/regenerate.py: edit that file instead.
"""The settings of an application, which follow their releases."""

from __future__ import annotations

import math
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass
from functools import partial
from random import Random
from types import MappingProxyType, TracebackType
from typing import Any, Final, Generic, Literal, Self, TypeAlias, TypedDict, TypeVar

from ...arguments import patience
from ...core.key_watch import KeyWatch
from ...endpoints import PathLike
from ...error_handler.retry_modes import is_temporary
from ...errors import (
    Compacted,
    EtcdError,
    InvalidArgument,
    SettingsError,
    WaitTimedOut,
)
from ...recipes.configuration.cache_file import ReleaseCacheFile, Releases
from ...recipes.configuration.release import Layer, Pointer, Release, to_json, unpublished
from ...recipes.configuration.values import (
    Section,
    find,
    merged,
    path_with_two_values,
    references,
    resolved,
    same_names,
)
from ...runtime import events
from ...runtime.background import Background
from ...runtime.clock import monotonic
from ...runtime.reentrancy import reentrancy_safe
from ...runtime.waiting import call, call_back, run_blocking, shielded, undone_by
from ...streams.watch import watch_after
from ..drivers.streams import SyncCore
from ..kv import KV
from .presence import Entries, Presence
from .watch_loop import WatchLoop

M = TypeVar("M")
F = TypeVar("F", bound=Callable[[Any], object])
T = TypeVar("T")

FIRST_BACKOFF_SECONDS: Final = 0.2
BAD_PAUSE_SECONDS: Final = 30.0
"""When to look again at a bad release: what resolves its secrets may be down for a moment."""
REPORT_TTL_SECONDS: Final = 30
REPORT_AFTER_SECONDS: Final = 1.0
"""Programs that only read their settings and end need not be reported."""

Source: TypeAlias = Literal["etcd", "copy", "defaults"]
"""Where the present settings come from."""


class SettingsArguments(TypedDict, total=False):
    """The arguments of :meth:`Client.settings`, besides the application and its model."""

    env: str
    inherits: str | Iterable[str]
    defaults: Mapping[str, Any] | PathLike | None
    copy: PathLike | None
    labels: Mapping[str, str] | None
    instance: str | None
    resolve: Callable[[str], object] | None
    check_interval: float
    report: bool


@dataclass(frozen=True, slots=True)
class SettingsOptions(Generic[M]):
    """What a program asks for its settings with."""

    layers: tuple[Layer, ...]
    check: Callable[[Mapping[str, Any]], M]
    defaults: Mapping[str, Any]
    copy: ReleaseCacheFile | None
    instance: str
    labels: Mapping[str, str]
    resolve: Callable[[str], object] | None
    check_interval_seconds: float
    report: bool

    @property
    def has_defaults(self) -> bool:
        """Whether the program has values of its own, and can do without releases."""
        if self.defaults:
            return True
        try:
            made = self.check({})
        except SettingsError:
            return False
        return bool(made) if isinstance(made, Mapping) else True


class ReleaseReader:
    """Reads the releases that an instance uses.

    It remembers none: in a restored store the same number may stand for another release.
    """

    def __init__(self, kv: KV, layers: Sequence[Layer]) -> None:
        self._kv = kv
        self._layers = layers

    def in_force(self) -> Releases:
        """Return the release of each layer that is in force for all. Raises SettingsError."""
        pointers, _ = self.pointers()
        chosen = {layer: Pointer.from_json(data).release for layer, data in pointers.items()}
        return self.read(chosen)

    def pointers(self) -> tuple[Mapping[Layer, bytes | None], int]:
        """Return the stored pointer of each layer at one revision, and that revision."""
        while True:
            stored: dict[Layer, bytes | None] = {}
            revision = 0
            try:  # no transaction: etcd before 3.5.5 crashes if one that only reads is cancelled
                for layer in self._layers:
                    found = self._kv.range(layer.pointer, revision=revision)
                    stored[layer] = found[0].value if found.kvs else None
                    revision = revision or found.revision
            except Compacted:
                continue
            return stored, revision

    def read(self, chosen: Mapping[Layer, int]) -> Releases:
        """Return the releases with these numbers; 0: none.

        Raises SettingsError when one is missing, or cannot be read.
        """
        found: dict[Layer, tuple[int, Mapping[str, Any]]] = {}
        for layer, number in chosen.items():
            if not number:
                continue
            kv = self._kv.get(layer.release(number))
            if kv is None:
                raise SettingsError(f"release {number} of {layer} is missing")
            found[layer] = number, Release.from_json(number, kv.value).values
        return found


class LiveSettings(Generic[M]):
    """The settings of an application, made with :meth:`Client.settings`.

    Use it in ``with``, or call :meth:`open`. From then on :attr:`current` has the settings of
    the latest good release. Each is a new object, which does not change.
    """

    def __init__(self, core: SyncCore, options: SettingsOptions[M]) -> None:
        self._core = core
        self._options = options
        self._reader = ReleaseReader(KV(core), options.layers)
        self._own = options.layers[-1]
        self._callbacks: list[tuple[str, Callable[[Any], object]]] = []
        self._watch_loop = WatchLoop(
            core, self._follow, FIRST_BACKOFF_SECONDS, self._report_problem
        )
        self._news = self._watch_loop.news
        self._begun = False
        self._random = Random()
        self._look_in_seconds = self._next_look()
        """When to read the releases without a sign of a change."""
        self._caller: Background | None = None
        """What calls the callbacks."""
        self._current: M | None = None
        self._seen: Releases | None = None
        """The releases that were looked at last, good or not."""
        self._source: Source | None = None
        self._releases: Mapping[Layer, int] = {}
        self.trouble = ""
        """Why the settings may be old: etcd cannot be reached, or the latest release is bad."""
        self._report = Presence(
            core, f"report of {self._own}", REPORT_TTL_SECONDS, self._report_entries
        )

    @property
    def current(self) -> M:
        """The settings."""
        if self._source is None:
            raise InvalidArgument(f"open the settings first, e.g. by `with`: {self!r}")
        self._core.check_process()
        return self._current  # type: ignore[return-value]

    @property
    def source(self) -> Source | None:
        """Where they come from: ``etcd``, the local ``copy`` or the ``defaults``."""
        return self._source

    @property
    def releases(self) -> Mapping[str, int]:
        """The release of each part that they are merged from, e.g. ``{"billing/prod": 12}``."""
        return MappingProxyType({str(layer): number for layer, number in self._releases.items()})

    def on_change(self, path: str = "") -> Callable[[F], F]:
        """Call the decorated function with a part of the settings whenever it has changed.

        ``path``: e.g. ``db`` or ``db.pool_size``; empty: all of them. The blocking client calls it
        on a thread of its own; with the asyncio client it may be async. Exceptions go to
        ``threading.excepthook``, or to the loop's exception handler.
        """
        if not isinstance(path, str):
            raise InvalidArgument(f'write @settings.on_change("db") or (), not {path!r}')
        if self._source is not None:
            find(self._current, path)

        def register(function: F) -> F:
            self._callbacks.append((path, function))
            self._start_calling()
            return function

        return register

    @shielded
    @reentrancy_safe
    def wait_for(self, condition: Callable[[M], T], *, timeout: float | None = None) -> T:
        """Wait until ``condition(settings)`` is true, and return its result.

        ``timeout``: seconds to wait; None: no limit. Raises WaitTimedOut.
        """
        deadline = monotonic() + patience("timeout", timeout)
        while not (result := condition(current := self.current)):
            if not self._wait_for_change(current, deadline):
                if self._watch_loop.is_over:
                    raise InvalidArgument(f"they are closed: {self!r}")
                raise WaitTimedOut(f"no such settings in time: {self!r}")
        return result

    def _wait_for_change(self, known: M | None, deadline: float = math.inf) -> bool:
        """Wait for others than the known settings; False: they are closed, or time is up."""
        return self._watch_loop.until(lambda: self._current is not known, deadline)

    @undone_by(lambda settings, _: settings.close())
    def open(self) -> Self:
        """Read the settings, and follow them from then on; entering ``with`` does this.

        If etcd cannot be reached within the client's timeout, they come from the local copy, or
        from the defaults, until it can. If the release is bad, the local copy is used, or
        SettingsError raised.
        """
        if self._begun:
            raise InvalidArgument("settings can be opened once; make others")
        self._begun = True
        try:
            self._begin()
            if self._watch_loop.is_over:
                raise InvalidArgument(f"they were closed while they were being opened: {self!r}")
            for path, _ in self._callbacks:
                find(self._current, path)
            self._start_calling()
            self._watch_loop.start(self._watch_loop.run)
        except BaseException:
            self._watch_loop.end()
            raise
        if self._options.report:
            self._report.start(REPORT_AFTER_SECONDS)
        return self

    def _begin(self) -> None:
        """Get the first settings."""
        try:
            self._refresh()
        except SettingsError as error:  # better the last good ones than none
            if why_not := self._use_copy():
                raise SettingsError(f"settings of {self._own}: {error}; {why_not}") from None
            self._report_problem(error)
        except EtcdError as error:
            if not is_temporary(error):
                raise
            why_not = self._use_copy()
            if why_not and not self._use_defaults():
                error.add_note(f"settings of {self._own}: {why_not}, and the defaults do not do")
                raise
            self._report_problem(f"{error}; {why_not}" if why_not else error)
            self._look_in_seconds = self._watch_loop.pauses.next_seconds()

    @shielded
    def close(self) -> None:
        """Stop following; the last settings stay readable."""
        try:
            self._watch_loop.close()
        finally:
            self._report.close()

    def __enter__(self) -> Self:
        return self.open()

    def __exit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        traceback: TracebackType | None,
    ) -> None:
        self.close()

    def __repr__(self) -> str:
        found = f"from {self._source}" if self._source else "not open"
        return f"<{type(self).__name__} {self._own} {found}>"

    # Reading

    def _refresh(self) -> None:
        """Read the releases; if others are in force, use their settings.

        Raises SettingsError if they are bad; then the last good ones stay.
        """
        pointers, revision = self._reader.pointers()
        self._watch_pointers(revision)
        chosen = {layer: self._choose(layer, data) for layer, data in pointers.items()}
        releases = self._reader.read(chosen)
        if releases == self._seen and not self.trouble:
            return
        if self._seen is None and not self._options.has_defaults:
            self._doubt(unpublished(self._options.layers, releases))
        self._seen = releases
        self._use(releases, "etcd")
        if (copy := self._options.copy) is not None:
            try:
                if other := run_blocking(copy.write, self._options.layers, releases):
                    self._doubt(f"their local copy {copy.path} was that of {other}: use two files")
            except OSError as error:
                self._report_problem(f"the local copy cannot be written: {error}")

    def _choose(self, layer: Layer, pointer: bytes | None) -> int:
        """Return which release to use; 0: none. Raises SettingsError if there was one before."""
        if pointer is None and layer in self._releases:
            raise SettingsError(f"the releases of {layer} are gone from the store")
        options = self._options
        return Pointer.from_json(pointer).chosen_by(options.instance, options.labels)

    def _use_copy(self) -> str:
        """Use the local copy; return why that cannot be done, or nothing."""
        copy = self._options.copy
        if copy is None:
            return "there is no local copy"
        try:
            copied = run_blocking(copy.read, self._options.layers)
            if copied is None:
                return f"there is no local copy {copy.path} yet"
            releases, doubt = copied
            self._use(releases, "copy")
        except SettingsError as error:
            return f"the local copy {copy.path} cannot be used: {error}"
        self._doubt(f"the local copy {copy.path} is used, but {doubt}" if doubt else "")
        return ""

    def _use_defaults(self) -> bool:
        """Use the defaults; return whether they are all that is needed."""
        if self._options.check is Section and not self._options.defaults:
            return False
        try:
            self._use({}, "defaults")
        except SettingsError:
            return False
        return True

    def _use(self, releases: Releases, source: Source) -> None:
        """Make these releases the present settings. Raises SettingsError."""
        options = self._options
        layers = [releases[each][1] for each in options.layers if each in releases]
        values = merged([options.defaults, *layers])
        if twice := same_names(values):  # releases have only texts as names
            twice += ": put it in quotes in the defaults, so that releases override it"
        self._doubt(path_with_two_values(values) or twice)
        secrets = {name: self._secret(name) for name in references(values)}
        new = options.check(resolved(values, secrets.__getitem__))
        with self._news:
            self._current, self._source = new, source if releases else "defaults"
            self._releases = {layer: number for layer, (number, _) in releases.items()}
            self.trouble = "" if source == "etcd" else self.trouble
            self._news.notify_all()

    def _secret(self, name: str) -> object:
        if self._options.resolve is None:
            raise SettingsError(f"the secret {name!r} is referred to: give resolve=")
        try:
            return call(self._options.resolve, name)
        except Exception as error:
            text = f"the secret {name!r} could not be resolved: {type(error).__name__}"
            raise SettingsError(text) from None

    # In the background

    def _follow(self) -> None:
        """Read the releases when a pointer has moved, and once in a while in any case."""
        self._watch_loop.woken(self._look_in_seconds)
        self._look_in_seconds = 0.0  # if this fails, the loop pauses before the next attempt
        try:
            self._refresh()
        except SettingsError as error:
            self._report_problem(error)
            self._look_in_seconds = min(self._next_look(), BAD_PAUSE_SECONDS)
        else:
            self._watch_loop.pauses.reset()
            self._report.refresh()
            self._look_in_seconds = self._next_look()

    def _next_look(self) -> float:
        """Choose when to look in any case: not all programs at the same moment."""
        return self._options.check_interval_seconds * self._random.uniform(0.5, 1.5)

    def _start_calling(self) -> None:
        """Call the callbacks from now on, if there are any and the settings are open."""
        with self._news:
            if self._callbacks and self._source is not None and self._caller is None:
                self._caller = self._watch_loop.start(partial(self._call_back, self._current))

    def _call_back(self, known: M | None) -> None:
        """Call the callbacks whose part differs from what was known."""
        while True:
            self._wait_for_change(known)
            if self._watch_loop.is_over:
                return
            new = self._current
            for path, callback in tuple(self._callbacks):
                if (after := find(new, path)) != find(known, path):
                    call_back(callback, after)
            known = new

    def _watch_pointers(self, revision: int) -> None:
        loop = self._watch_loop
        loop.stop_watches()
        for layer in self._options.layers:
            call = self._core.call
            options = watch_after(call, revision, layer.pointer, tells_resumption=True)
            watch = KeyWatch(self._core, options, loop.wake, lambda _: loop.wake())
            loop.watches.append(watch)

    def _report_problem(self, problem: EtcdError | str) -> None:
        trouble = str(problem)
        if trouble and trouble != self.trouble:
            events.recipe_failing(f"settings of {self._own}", trouble)
        self.trouble = trouble
        self._report.refresh()

    def _doubt(self, reason: str) -> None:
        if reason:
            events.settings_doubtful(f"settings of {self._own}", reason)

    def _report_entries(self, lease_id: int) -> Entries:
        """Return what others see: who this is, and which releases it runs."""
        fields = {
            "instance": self._options.instance,
            "releases": dict(self.releases),
            "source": self._source,
            "trouble": self.trouble,
        }
        return {f"{self._own.instances}{lease_id:x}": to_json(fields)}
