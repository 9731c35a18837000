# Generated from client/aio/recipes/settings.py by client/regenerate.py: edit that file.
"""Dynamic configuration: application settings that track their published releases."""

from collections.abc import Callable, Collection, Iterable, Mapping
from types import MappingProxyType, TracebackType
from typing import Any, Final, Literal, Self, TypeAlias

from ....base import environment
from ...arguments import Duration, flag, in_seconds, required_seconds, wait_seconds
from ...endpoints import PathLike, active_isolation
from ...error_handler.retry_modes import is_outage
from ...errors import (
    EtcdError,
    InvalidArgument,
    SettingsError,
    WaitTimedOut,
)
from ...process.clock import monotonic
from ...recipes.cache_file import cache_path
from ...recipes.configuration.cache_file import ReleaseCacheFile, Releases
from ...recipes.configuration.fallback import Fallback
from ...recipes.configuration.files import read_defaults
from ...recipes.configuration.model import LiveModel
from ...recipes.configuration.options import SettingsOptions
from ...recipes.configuration.release import (
    Layer,
    Pointer,
    layers,
    to_json,
)
from ...recipes.configuration.startup import (
    NO_CACHE_FILE,
    ReleaseRequired,
    StartupRule,
    disappeared,
)
from ...recipes.configuration.subscription import WatchedPath
from ...recipes.configuration.values import (
    DEFAULT_ENV,
    Section,
    check_switches,
    merged,
    path_with_two_values,
    same_names,
)
from ...runtime import events
from ...runtime.waiting import (
    call,
    check_callback,
    run_blocking,
    shielded,
    undone_by,
)
from ..recipe_core import RecipeCore, kv_of, uses_test_server
from ..recipe_core.watches import watch_key
from .presence import Entries, Presence
from .release_reader import ReleaseReader
from .release_search import ReleaseSearch
from .secret_resolver import SecretResolver
from .settings_callbacks import SettingsCallbacks
from .watch_loop import WatchLoop, follow_resets

FIRST_BACKOFF_SECONDS: Final = 0.2
INVALID_RETRY_SECONDS: Final = 30.0
"""Retry interval for an invalid release, because the secret store may be only briefly down."""
REPORT_TTL_SECONDS: Final = 30
REPORT_AFTER_SECONDS: Final = 1.0
"""Delay before the first status report, so that short-lived processes write none."""

Source: TypeAlias = Literal["etcd", "copy", "defaults"]
"""The origin of the current settings. ``"copy"`` is the cache file."""


class LiveSettings[M]:
    """An application's settings, updated whenever a release is published.

    Create it with :meth:`Client.settings`, then use it in ``with`` or call :meth:`open`.
    :attr:`current` holds the latest valid settings. Each release produces a new object and leaves
    earlier objects unchanged.
    """

    def __init__(self, core: RecipeCore, options: SettingsOptions[M]) -> None:
        self._core = core
        self._options = options
        self._reader = ReleaseReader(kv_of(core), options.layers)
        self._own = options.layers[-1]
        self._watch_loop = WatchLoop(
            core, self._follow, FIRST_BACKOFF_SECONDS, self._report_problem
        )
        self._condition = self._watch_loop.condition
        self._open_called = False
        self._random = environment.new_random()
        self._poll_in_seconds = self._next_poll_seconds()
        """Seconds until the releases are polled even without a watch event."""
        self._current: M | None = None
        self._seen: Releases | None = None
        """The releases that were last read, valid or not."""
        self._source: Source | None = None
        self._releases: Mapping[Layer, int] = {}
        self._cached_layers: Collection[Layer] = ()
        """The layers of which the cache file had a release at startup."""
        self._rejected: Mapping[Layer, int] = {}
        """The releases that were last chosen, if they could not be applied."""
        self._problem = ""
        """Why the settings may be stale, or an empty string."""
        self._report = Presence(
            core, f"report of {self._own}", REPORT_TTL_SECONDS, self._report_entries
        )
        self._callbacks = SettingsCallbacks(
            self._watch_loop, lambda: self._current, self._report.refresh
        )

    @property
    def current(self) -> M:
        """The current settings."""
        if self._source is None:
            raise InvalidArgument(f"{self!r} is not open; use `with` or call open() first")
        self._core.check_process()
        return self._current  # type: ignore[return-value]

    @property
    def source(self) -> Source | None:
        """The origin: ``"etcd"``, ``"copy"`` (cache file), ``"defaults"``, or None if not open."""
        return self._source

    @property
    def releases(self) -> Mapping[str, int]:
        """The release number of each merged layer, for example ``{"billing/prod": 12}``."""
        return MappingProxyType({str(layer): number for layer, number in self._releases.items()})

    @property
    def last_error(self) -> str:
        """Why the application may be running on stale settings, or an empty string.

        The cause is an outage, an invalid release, or a callback whose latest call failed.
        """
        return "; ".join(filter(None, dict.fromkeys((self._problem, *self._callbacks.failures))))

    def on_change[F: Callable[[Any], object]](self, path: str = "") -> Callable[[F], F]:
        """Register a callback for changes to part of the settings. Use it as a decorator.

        The callback receives the new value at ``path``, or None if the settings no longer have it.
        The blocking client calls it on a dedicated thread. The asyncio client also accepts a
        coroutine function. An exception shows in :attr:`last_error` until the callback next
        succeeds, and goes to ``threading.excepthook`` or to the event loop's exception handler.
        If it may quote a resolved secret, they get a ``SettingsError`` with its traceback instead.

        Args:
            path: A path as a diff shows it, such as ``db``, ``db.hosts[0]`` or
                ``logging.level."com.example"``. The default is all settings.

        Returns:
            A decorator that registers the function and returns it unchanged.

        Raises:
            InvalidArgument: ``path`` is malformed, or can never match. If the settings are not
                open yet, :meth:`open` checks whether it can match.
        """
        if not isinstance(path, str):
            raise InvalidArgument(
                f"path must be a string; got {path!r}."
                ' Use @settings.on_change("db") or @settings.on_change()'
            )
        watched = WatchedPath(self._options.model.model, path)
        if self._source is not None:
            watched.check(self._current)

        def register(function: F) -> F:
            self._callbacks.add(watched, check_callback("function", function))
            return function

        return register

    @shielded
    def wait_for[T](self, condition: Callable[[M], T], *, timeout: Duration | None = None) -> T:
        """Wait until a condition on the settings is true.

        Args:
            condition: Called with the current settings, immediately and after every change.
            timeout: Seconds to wait. None waits indefinitely.

        Returns:
            The first truthy result of ``condition``.

        Raises:
            WaitTimedOut: The condition is still false after ``timeout``.
            InvalidArgument: The settings have not been opened, or were closed during the wait.
        """
        deadline = monotonic() + wait_seconds("timeout", timeout)
        while True:
            result: T = call(condition, current := self.current)
            if result:
                return result
            if not self._wait_for_change(current, deadline):
                if self._watch_loop.is_over:
                    raise InvalidArgument(f"{self!r} is closed")
                raise WaitTimedOut(f"condition not met within {in_seconds(timeout)} s for {self!r}")

    def _wait_for_change(self, known: M | None, deadline: float) -> bool:
        """Wait until the settings differ from ``known``. Return False on close or timeout."""
        return self._watch_loop.until(lambda: self._current is not known, deadline)

    @undone_by(lambda settings, _: settings.close())
    def open(self) -> Self:
        """Load the settings and start watching for releases. Entering ``with`` calls this.

        If etcd is unreachable for the client's ``timeout``, the settings come from the cache file
        until etcd is back. Without one, they come from the defaults if ``defaults`` was passed
        without ``env``. If the release is invalid, they come from the newest valid release if
        ``start_on_last_valid`` is set, or else from the cache file.

        Returns:
            This object.

        Raises:
            SettingsError: The release is invalid, or is missing although ``env`` is set, and
                there is no usable fallback. The message names the newest valid release, if one is
                found, and the command that rolls back to it.
            CallError: etcd rejected the read, or is unreachable and there is no usable fallback.
            InvalidArgument: The settings have already been opened or closed, or an
                :meth:`on_change` path can never match.
        """
        if self._open_called:
            raise InvalidArgument("settings can only be opened once; call settings() again")
        self._open_called = True
        try:
            self._begin()
            if self._watch_loop.is_over:
                raise InvalidArgument(f"{self!r} was closed while opening")
            self._callbacks.open()
            self._watch_loop.start(self._watch_loop.run)
        except BaseException:
            self._watch_loop.end()
            raise
        if self._options.report:
            self._report.start(REPORT_AFTER_SECONDS)
        follow_resets(self)
        return self

    def _begin(self) -> None:
        """Load the initial settings."""
        resolver = SecretResolver(self._options.resolve)
        if cache_file := self._options.cache_file:
            self._cached_layers = run_blocking(cache_file.layers_in, self._options.layers)
        try:
            self._refresh(resolver)
        except SettingsError as error:  # the last valid settings are better than none
            if isinstance(error, ReleaseRequired) and self._options.cache_file is None:
                raise SettingsError(str(error)) from None
            self._begin_on_last_valid(error, resolver)
            self._report_problem(error)
        except EtcdError as error:
            if not is_outage(error):
                raise
            self._begin_offline(error)
            self._poll_in_seconds = self._watch_loop.backoff.next_seconds()

    def _begin_offline(self, outage: EtcdError) -> None:
        """Load the cache file or the defaults, or else raise the error of the outage."""
        startup = self._options.startup
        if not (cache_problem := self._use_cache_file(is_online=False)):
            self._report_problem(outage)
            return
        if not startup.allows_defaults:
            outage.add_note(startup.explain_outage(cache_problem))
            raise outage
        try:
            self._use({}, "defaults")
        except SettingsError as error:
            problem = f"{cache_problem}, and the defaults are invalid: {error}"
            outage.add_note(f"settings of {self._own}: {problem}")
            raise outage from None
        self._report_problem(f"{outage}; {cache_problem}")
        startup.warn_of_fallback("the defaults", self._problem)

    def _begin_on_last_valid(self, error: SettingsError, resolver: SecretResolver) -> None:
        """Load earlier releases from etcd or the cache file, or raise SettingsError."""
        may_use_history = self._options.start_on_last_valid
        # The history comes first, because the cache file may be from a much earlier run.
        if may_use_history and (fallback := self._find_fallback(error, resolver)):
            self._use(fallback.releases, "etcd", resolver)
            self._write_cache_file(fallback.releases)
            events.settings_fallback(self._own.app, self._own.env, f"{error}; {fallback}")
            self._poll_in_seconds = min(self._poll_in_seconds, INVALID_RETRY_SECONDS)
        elif cache_problem := self._use_cache_file(is_online=True):
            fallback = None if may_use_history else self._find_fallback(error, resolver)
            advice = f"; {fallback}" if fallback else ""
            text = f"settings of {self._own}: {error}; {cache_problem}{advice}"
            raise SettingsError(text) from None

    def _find_fallback(self, cause: SettingsError, resolver: SecretResolver) -> Fallback | None:
        """Return the newest valid releases, or None if there are none or the search fails."""
        if isinstance(cause, ReleaseRequired):  # No earlier release can fix that.
            return None
        options = self._options

        def accepts(releases: Releases) -> bool:
            if not options.startup.accepts(releases):
                return False
            try:
                self._validate(self._merge(releases), resolver)
            except SettingsError:
                return False
            return True

        search = ReleaseSearch(
            self._core, options.layers, options.instance, options.labels, accepts
        )
        try:
            return search.run()
        except Exception as error:  # It must not hide the error about the invalid release.
            if options.start_on_last_valid:
                self._report_problem(f"cannot read earlier releases: {events.describe(error)}")
            return None

    @shielded
    def close(self) -> None:
        """Stop watching for releases. The last settings remain readable."""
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

    def _refresh(self, resolver: SecretResolver | None = None) -> None:
        """Read the releases and apply them if they have changed.

        Raises:
            SettingsError: The releases are invalid. The last valid settings stay in use.
        """
        pointers, revision = self._reader.pointers()
        self._watch_pointers(revision)
        instance, labels = self._options.instance, self._options.labels
        chosen = {
            layer: Pointer.from_json(data).chosen_by(instance, labels)
            for layer, data in pointers.items()
        }
        try:
            self._check_none_disappeared(pointers)
            self._apply(self._reader.read(chosen), resolver)
        except SettingsError:
            self._rejected = chosen
            raise
        self._rejected = {}

    def _apply(self, releases: Releases, resolver: SecretResolver | None) -> None:
        if releases == self._seen and not self._problem:
            return
        startup = self._options.startup
        if not startup.accepts(releases) and not _is_resetting():
            raise ReleaseRequired(startup.rejection(releases, self._reader.missing_env()))
        if self._seen is None:
            startup.warn_of_unpublished(releases)
        self._seen = releases
        self._use(releases, "etcd", resolver)
        self._write_cache_file(releases)

    def _write_cache_file(self, releases: Releases) -> None:
        if (cache_file := self._options.cache_file) is not None:
            try:
                if other := run_blocking(cache_file.write, self._options.layers, releases):
                    self._warn(
                        f"cache file {cache_file.path} belonged to {other}; use separate files"
                    )
            except (OSError, InvalidArgument) as error:
                self._report_problem(f"the cache file cannot be written: {error}")

    def _resync(self, seconds: float) -> None:
        self._watch_loop.catch_up(seconds)
        if self._problem:  # the test's values are still the last valid ones
            raise SettingsError(f"{self._problem}; publish valid settings in a session fixture")

    def _check_none_disappeared(self, pointers: Mapping[Layer, bytes | None]) -> None:
        """Raise SettingsError if the pointer of a layer that the instance has used is gone."""
        for layer in self._releases if self._source else self._cached_layers:
            if pointers[layer] is None and not _is_resetting():
                raise ReleaseRequired(disappeared(layer))

    def _use_cache_file(self, *, is_online: bool) -> str:
        """Load the cache file. Return the reason if that fails, otherwise an empty string."""
        if (cache_file := self._options.cache_file) is None:
            return NO_CACHE_FILE
        try:
            releases = run_blocking(self._options.startup.cached, cache_file)
        except SettingsError as error:
            return str(error)
        try:
            numbers = {layer: number for layer, (number, _) in releases.items()}
            identity = self._options.instance, self._options.labels
            if is_online and (problem := self._reader.withdrawn_canary(numbers, *identity)):
                raise SettingsError(problem)
            self._use(releases, "copy")
        except SettingsError as error:
            return f"cache file {cache_file.path} cannot be used: {error}"
        return ""

    def _use(
        self, releases: Releases, source: Source, resolver: SecretResolver | None = None
    ) -> None:
        """Make these releases the current settings, or raise SettingsError if they are invalid."""
        values = self._merge(releases)
        if twice := same_names(values):  # names in releases are always strings
            twice += "; quote the name in the defaults so that releases override it"
        self._warn(path_with_two_values(values) or twice)
        new = self._validate(values, resolver or SecretResolver(self._options.resolve))
        with self._condition:
            self._current, self._source = new, source if releases else "defaults"
            self._releases = {layer: number for layer, (number, _) in releases.items()}
            self._problem = "" if source == "etcd" else self._problem
            self._condition.notify_all()

    def _merge(self, releases: Releases) -> dict[str, Any]:
        """Return the values of the defaults and the releases. Raises SettingsError."""
        options = self._options
        parts = [
            options.defaults,
            *(releases[each][1] for each in options.layers if each in releases),
        ]
        values = merged(parts)
        if options.model.model in (Section, dict):  # A model would convert the string.
            for overridden in parts[:-1]:
                check_switches(overridden, values)
        return values

    def _validate(self, values: Mapping[str, Any], resolver: SecretResolver) -> M:
        """Return the model's instance. Raises SettingsError."""
        return self._options.model.load(values, resolver.secrets_of(values))

    # Background work

    def _follow(self) -> None:
        """Read the releases when a pointer changes or the polling interval elapses."""
        self._watch_loop.wait_for_wake(self._poll_in_seconds)
        self._poll_in_seconds = 0.0  # on failure, the loop's backoff delays the retry
        try:
            self._refresh()
        except SettingsError as error:
            self._report_problem(error)
            self._poll_in_seconds = min(self._next_poll_seconds(), INVALID_RETRY_SECONDS)
        else:
            self._watch_loop.backoff.reset()
            self._report.refresh()
            self._poll_in_seconds = self._next_poll_seconds()

    def _next_poll_seconds(self) -> float:
        """Return the next polling interval, jittered so that instances do not poll together."""
        return self._options.check_interval_seconds * self._random.uniform(0.5, 1.5)

    def _watch_pointers(self, revision: int) -> None:
        loop = self._watch_loop
        loop.stop_watches()
        for layer in self._options.layers:
            watch = watch_key(
                self._core,
                revision,
                layer.pointer,
                loop.wake,
                lambda _: loop.wake(),
                notify_resumed=True,
            )
            loop.watches.append(watch)

    def _report_problem(self, problem: Exception | str) -> None:
        text = problem if isinstance(problem, str) else events.describe(problem)
        if text and text != self._problem:
            events.recipe_failing(f"settings of {self._own}", text)
        self._problem = text
        self._report.refresh()

    def _warn(self, reason: str) -> None:
        if reason:
            events.settings_doubtful(f"settings of {self._own}", reason)

    def _report_entries(self, lease_id: int) -> Entries:
        """Return the status report: this instance's name, labels and releases."""
        rejected = {
            str(layer): number
            for layer, number in self._rejected.items()
            if number and number != self._releases.get(layer)
        }
        fields = {
            "instance": self._options.instance,
            "releases": dict(self.releases),
            "layers": [str(layer) for layer in self._options.layers],
            "rejected": rejected,
            "source": self._source,
            "trouble": self.last_error,
            "labels": self._options.labels,
        }
        return {f"{self._own.instances}{lease_id:x}": to_json(fields)}


def _is_resetting() -> bool:
    """Return whether ``--etcd-isolate`` is undoing a test, and so deleting its releases."""
    isolation = active_isolation()
    return isolation is not None and isolation.is_resetting


def cache_file_of(core: RecipeCore, path: PathLike | None) -> ReleaseCacheFile | None:
    """Return the cache file that a client uses for an application's releases, if any."""
    path = cache_path(path, is_isolated=uses_test_server(core))
    namespace = core.full_key(b"").decode(errors="backslashreplace")
    return None if path is None else ReleaseCacheFile(path, namespace)


def new_settings(
    core: RecipeCore,
    app: str,
    model: Any,
    *,
    env: str,
    inherits: str | Iterable[str],
    defaults: Mapping[str, Any] | PathLike | None,
    cache_file: PathLike | None,
    labels: Mapping[str, str] | None,
    instance: str | None,
    resolve: Callable[[str], object] | None,
    check_interval: Duration,
    report: bool,
    require_env: bool,
    start_on_last_valid: bool = False,
) -> LiveSettings[Any]:
    """Implement :meth:`Client.settings`."""
    parts = layers(app, env, inherits)
    requires_release = flag("require_env", require_env) or env != DEFAULT_ENV
    options = SettingsOptions(
        layers=parts,
        model=LiveModel(model, app),
        defaults=read_defaults(defaults, model),
        startup=StartupRule(parts, requires_release, has_defaults=defaults is not None),
        cache_file=cache_file_of(core, cache_file),
        instance=environment.current().hostname() if instance is None else instance,
        labels={str(name): str(value) for name, value in (labels or {}).items()},
        resolve=None if resolve is None else check_callback("resolve", resolve),
        check_interval_seconds=required_seconds("check_interval", check_interval),
        report=flag("report", report),
        start_on_last_valid=flag("start_on_last_valid", start_on_last_valid),
    )
    return LiveSettings(core, options)


__generated__ = True  # for process/reentrancy.py
