# Generated from client/aio/recipes/registration.py by client/regenerate.py: edit that file.
"""Service registration."""

import math
import warnings
from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass, replace
from types import TracebackType
from typing import Any, Final, Self

from ....base.warning import warn
from ...arguments import Duration, Ttl, flag, required_seconds
from ...error_handler.retry_modes import is_outage
from ...errors import EtcdError, InvalidArgument
from ...operations import members
from ...operations.lease import to_ttl
from ...process.clock import monotonic
from ...recipes.discovery.address import host_towards, is_for_others, own_host, split_address
from ...recipes.discovery.instance import Instance, check_instance, check_service
from ...recipes.discovery.layouts import Layout, OwnLayout
from ...runtime import events
from ...runtime.background import Background
from ...runtime.waiting import (
    Event,
    check_callback,
    cleanup,
    result_of,
    run_blocking,
    shielded,
    sleep,
    undone_by,
)
from ..recipe_core import RecipeCore, endpoint_urls
from .presence import Entries, Presence

MISSED_CHECKS: Final = 3
"""Check intervals without a result after which a health check counts as failed."""


@dataclass(frozen=True, slots=True)
class RegistrationOptions:
    """The arguments of ``register()``."""

    service: str
    address: str
    id: str | None
    metadata: Mapping[str, Any] | None
    weight: int
    ttl: int
    ready: bool
    check: Callable[[], object] | None
    check_interval_seconds: float
    drain_seconds: float
    layout: Layout


class Registration:
    """The registration of a service instance.

    Create it with :meth:`Client.register` and use it in ``with``. The instance is
    registered while it is ready and healthy. A lost registration is restored automatically.

    Its metadata may nest up to 498 levels.
    """

    _is_unused = False

    def __init__(self, core: RecipeCore, options: RegistrationOptions) -> None:
        self._core = core
        self._options = options
        self._instance: Instance | None = None
        self._is_address_final = True
        """False while still looking for an address that other machines can reach."""
        self._is_ready = options.ready
        self._healthy_until = -math.inf if options.check else math.inf
        self._failure = ""
        """Why the last health check failed."""
        self._presence = _RegisteredKeys(core, options)
        self._checks: Background | None = None
        self._was_checked = Event()
        self._is_unused = True

    @property
    def instance(self) -> Instance:
        """The instance as consumers of the service see it."""
        if self._instance is None:
            raise InvalidArgument(f"{self!r} is not open; use `with` or call open() first")
        return self._instance

    @property
    def registered(self) -> bool:
        """Whether the instance is discoverable, as far as this client knows."""
        return self._presence.has_keys and self._is_wanted and not self._core.is_forked

    @property
    def last_error(self) -> str:
        """The write error or failed health check that prevents registration, or an empty string."""
        error = self._presence.last_error
        return self._failure if error is None else events.describe(error)

    @property
    def ready(self) -> bool:
        """Whether the application has declared itself ready for traffic."""
        return self._is_ready

    def set_ready(self, ready: bool = True) -> None:
        """Set the instance's readiness. It is registered or deregistered in the background.

        Args:
            ready: Whether the instance should receive traffic.
        """
        self._is_ready = bool(ready)
        self._presence.refresh()

    @shielded
    def update(
        self, *, metadata: Mapping[str, Any] | None = None, weight: int | None = None
    ) -> None:
        """Change the instance's metadata or weight. The change is written in the background.

        Args:
            metadata: JSON-serializable metadata that replaces the current one. None keeps it.
            weight: The new load-balancing weight. None keeps the current weight.

        Raises:
            InvalidArgument: A value is invalid, or the registration has not been opened.
        """
        own = self.instance
        facts = own.metadata if metadata is None else metadata
        share = own.weight if weight is None else weight
        self._instance = check_instance(own.address, own.id, facts, share)
        self._presence.refresh()

    @undone_by(lambda registration, _: registration._end())
    def open(self) -> Self:
        """Register the instance. Entering ``with`` calls this.

        If etcd is unreachable or has an alarm for the client's ``timeout``, this returns anyway and
        the instance is registered in the background as soon as possible.

        Returns:
            This registration.

        Raises:
            InvalidArgument: The address, ID, metadata or weight is invalid, or the registration has
                already been opened.
            Refused: etcd permanently rejected the registration, for example with PermissionDenied.
        """
        if self._instance is not None:
            raise InvalidArgument("a registration can only be opened once; create a new one")
        self._is_unused, self._presence.registration = False, self
        self._core.begin()
        options = self._options
        host, port = split_address(options.address)
        if not host:
            host = self._host_towards(endpoint_urls(self._core))
            self._is_address_final = is_for_others(host)
        address = f"{host}:{port}"
        self._instance = check_instance(address, options.id, options.metadata, options.weight)
        try:
            if options.check is not None:
                self._checks = self._core.start(self._run_checks)
                self._was_checked.wait(self._core.resolve_timeout())
            self._presence.open()
            self._warn_if_local()
        except BaseException:
            self._end()
            raise
        return self

    def _host_towards(self, urls: Iterable[str]) -> str:
        """Return the local address that this machine uses to reach the etcd members."""
        if host := run_blocking(host_towards, urls, own_host):
            return host
        raise InvalidArgument(
            f"address {self._options.address!r} has no host, and this machine's address cannot be"
            " detected because there is no route to etcd; pass host:port"
        )

    def _find_address(self) -> None:
        """Detect the address from the route to another member, if all endpoints are local.

        Raises:
            EtcdError: No member is reachable.
        """
        if self._is_address_final:
            return
        try:
            found = self._core.run_operation(members.list_, serializable=True)
        except EtcdError as error:
            if is_outage(error):
                raise
            found = ()  # this user may not be allowed to list members
        urls = [url for member in found for url in member.client_urls]
        host = run_blocking(host_towards, urls, own_host)
        if host and is_for_others(host):
            address = f"{host}:{self.instance.port}"
            name = self._options.id or address
            self._instance = replace(self.instance, id=name, address=address)
        self._is_address_final = True

    def _warn_if_local(self) -> None:
        """Warn if the host was detected automatically and other machines cannot reach it."""
        host, _ = split_address(self._options.address)
        if host or not self._is_address_final or is_for_others(self.instance.host):
            return
        own = self.instance.address
        text = f"{self._options.service!r} is registered as {own}, which no other machine can reach"
        advice = f"pass a reachable address to register(), or {own!r} if all consumers are local"
        warn(f"{text}: {advice}", UserWarning)

    @shielded
    @cleanup
    def close(self) -> None:
        """Deregister the instance, then wait ``drain`` seconds for consumers to notice.

        Close the registration before you stop the server that it advertises.
        """
        if self._instance is not None and self._end():
            sleep(self._options.drain_seconds)

    @cleanup
    def _end(self) -> bool:
        """Deregister the instance, and return whether it was registered."""
        was_registered, self._is_ready = self.registered, False
        try:
            if self._checks is not None:
                self._checks.stop()
        finally:
            self._presence.close()
        return was_registered

    def __enter__(self) -> Self:
        return self.open()

    def __exit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        traceback: TracebackType | None,
    ) -> None:
        self.close()

    def __bool__(self) -> bool:
        """Return True even before it is opened."""
        return True

    def __del__(self) -> None:
        if self._is_unused:
            text = f"{self!r} was never opened, so it had no effect; use it in a `with` block"
            warnings.warn(text, RuntimeWarning, stacklevel=2)

    def __repr__(self) -> str:
        state = "registered" if self.registered else "not registered"
        return f"<{type(self).__name__} {self._options.service} {self._options.address} {state}>"

    @property
    def _is_wanted(self) -> bool:
        return self._is_ready and monotonic() < self._healthy_until

    def _run_checks(self) -> None:
        """Run the health check periodically."""
        check, seconds = self._options.check, self._options.check_interval_seconds
        assert check is not None
        while self._checks is None or not self._checks.is_ending:
            try:
                result = result_of(check)
            except BaseException:  # the client is closing, so open() must stop waiting
                self._was_checked.set()
                raise
            is_healthy = result is not False and not isinstance(result, BaseException)
            self._failure = "" if is_healthy else f"health check failed: {result!r}"
            lasts = MISSED_CHECKS * seconds if is_healthy else -math.inf
            was_wanted = self._is_wanted
            self._healthy_until = monotonic() + lasts
            self._was_checked.set()
            if self._is_wanted != was_wanted:
                self._presence.refresh()
            sleep(seconds)


class _RegisteredKeys(Presence):
    """The keys of a registration."""

    registration: Registration
    """Set when it opens. Any earlier, the cycle would delay the warning about an unopened one."""

    def __init__(self, core: RecipeCore, options: RegistrationOptions) -> None:
        super().__init__(core, f"registration of {options.service}", options.ttl, self._current)
        self._layout, self._service = options.layout, options.service

    def _reconcile(self) -> None:
        self.registration._find_address()
        super()._reconcile()

    def _current(self, lease_id: int) -> Entries:
        return self._written_as(lease_id) if self.registration._is_wanted else {}

    def last_entries(self, lease_id: int) -> Entries:
        last = self._written_as(lease_id, leaving=True)
        return {} if last == self._written else last

    def _written_as(self, lease_id: int, *, leaving: bool = False) -> Entries:
        own, layout = self.registration, self._layout
        try:
            return layout.write(self._service, own.instance, lease_id, leaving=leaving)
        except Exception as error:
            text = f"layout {layout!r} cannot encode the instance: {error!r}"
            raise InvalidArgument(text) from error

    def _seconds_to_refresh(self) -> float:
        left = self.registration._healthy_until - monotonic()
        if left > 0:
            return left
        # Health may have expired during the write, and no later check would report a change.
        return math.inf if self._lease is None else 0.0


def new_registration(
    core: RecipeCore,
    service: str,
    address: str,
    *,
    metadata: Mapping[str, Any] | None,
    weight: int,
    ttl: Ttl,
    id: str | None,  # noqa: A002
    ready: bool,
    check: Callable[[], object] | None,
    check_interval: Duration,
    drain: Duration,
    layout: Layout | None,
) -> Registration:
    """Implement :meth:`Client.register`."""
    options = RegistrationOptions(
        check_service(service),
        address,
        id,
        metadata,
        weight,
        to_ttl(ttl),
        flag("ready", ready),
        None if check is None else check_callback("check", check),
        required_seconds("check_interval", check_interval),
        required_seconds("drain", drain, or_zero=True),
        layout or OwnLayout(),
    )
    return Registration(core, options)


__generated__ = True  # for process/reentrancy.py
