"""Endpoint discovery from the cluster's member list or from DNS SRV records.

If ``discovery_srv`` is set, discovery always uses DNS. Otherwise it uses the member list. A failure
is reported and leaves the endpoints unchanged. Between syncs, SRV records are also refreshed like
any other DNS name, unless the application has set endpoints since.

Members may advertise addresses that this client cannot reach, such as a container's address, or
that lead to another cluster, such as ``localhost``. Unless the client is already connected to one
of the discovered endpoints, it therefore checks them on separate connections before switching.

If all of them fail later, it returns to the configured endpoints as soon as one of those responds.
Those may lead to a single member, so the client soon syncs again. Until that succeeds, the
discovered endpoints are the fallback in turn.
"""

import math
import sys
from collections.abc import Callable, Collection, Iterable, Sequence
from functools import partial
from random import Random
from typing import Any, Final

from ...protos.errors import Code
from ...protos.etcdserverpb import StatusRequest, StatusResponse
from ...protos.rpcs import MAINTENANCE_STATUS
from ..arguments import Duration
from ..channel.endpoint_set import EndpointSet
from ..channel.endpoint_view import ConnectivityState
from ..channel.plaintext import usable_endpoints
from ..channel.targets import visit
from ..config import Config
from ..endpoints import Endpoint, isolated_endpoints, with_plaintext_consent
from ..error_handler.backoff import Backoff, BackoffSequence
from ..error_handler.classification import effective_code
from ..error_handler.retry_modes import is_temporary
from ..errors import ClientClosed, ConfigError, DiscoveryFailed, EtcdError
from ..interceptors.caller import Caller
from ..metadata import override
from ..process.clock import monotonic
from ..runtime import events
from ..runtime.flow import REQUIRE_LEADER, AttemptFailed, AwaitChange, Flow, Send, Sleep
from . import members
from .members import Member
lazy from . import srv_lookup
lazy from .srv_lookup import SrvDomain

FIRST_BACKOFF_SECONDS: Final = 0.25
"""The initial backoff between DNS lookups while no endpoint is known. It doubles each time."""

ENDPOINT_SECONDS: Final = 1.0
"""The longest delay between two tries to return to the configured endpoints."""

MAX_TRY_DELAY_SECONDS: Final = 10.0
"""The longest delay between such tries while an endpoint is still connected. The whole cluster is
then likely to be unhealthy, and each try costs it a connection."""

_NEEDS_TOKEN: Final = frozenset(
    {Code.UNAUTHENTICATED, Code.PERMISSION_DENIED, Code.INVALID_ARGUMENT}
)
"""The codes with which etcd rejects a request that lacks a valid token."""


def choose_endpoints(
    found: Iterable[Member], known: Sequence[Endpoint], *, has_tls: bool = False
) -> tuple[Endpoint, ...]:
    """Choose one endpoint for each member.

    Learners are skipped because they serve few RPCs. So are members that have not started yet,
    which have no name, and members that could be reached only by dropping TLS. A known address is
    preferred and keeps its TLS settings. A client that uses only plaintext stays with it, because
    it may not trust the members' certificates.

    If the client has TLS settings (``has_tls``), new endpoints must use TLS.
    """
    uses_tls = has_tls or any(each.secure for each in known)
    chosen: dict[str, Endpoint] = {}
    for member in found:
        if member.learner or not member.name:
            continue
        usable = usable_endpoints(member.client_urls, known, has_tls=has_tls)
        candidates = [each for each in usable if each in known]
        candidates += [each for each in usable if each.secure == uses_tls]
        if candidates:
            chosen.setdefault(candidates[0].url, candidates[0])
    return tuple(chosen.values())


class _Pace:
    """A growing delay between the repetitions of an action, which starts over after a pause."""

    def __init__(self, random: Random, clock: Callable[[], float]) -> None:
        self._backoff = Backoff(
            random, first_seconds=ENDPOINT_SECONDS, max_seconds=MAX_TRY_DELAY_SECONDS
        )
        self._clock = clock
        self._round = 0
        self.next_at = -math.inf

    def advance(self) -> float:
        """Count a repetition, and return the time at which its delay ends."""
        now = self._clock()
        self._round = self._round + 1 if now < self.next_at + MAX_TRY_DELAY_SECONDS else 1
        self.next_at = now + self._backoff.seconds(self._round)
        return self.next_at


class Discovery:
    """Endpoint discovery for one client, either on demand or periodic."""

    def __init__(
        self,
        config: Config,
        endpoint_set: EndpointSet[Any],
        caller: Caller,
        random: Random,
        clock: Callable[[], float] = monotonic,
    ) -> None:
        """Raise ConfigError if DNS discovery is configured and no resolver is installed."""
        self._config = config
        self._endpoint_set = endpoint_set
        self._caller = caller
        self._random = random
        self._backoff = Backoff(
            random, first_seconds=FIRST_BACKOFF_SECONDS, max_seconds=config.reconnect_backoff_max
        )
        self._clock = clock
        self._member_ids: Collection[int] = ()
        self._advertised: set[Endpoint] = set()
        """The configured endpoints that have been a member's own address."""
        self._discovered: tuple[Endpoint, ...] = ()
        self._discovered_from: tuple[Endpoint, ...] | None = None
        """The configured endpoints at the last sync. ``set_endpoints`` outdates its result."""
        self._tries = _Pace(random, clock)
        """The tries to leave endpoints that are still connected."""
        self._early_syncs = _Pace(random, clock)
        """The syncs after a fallback, which may lead straight to the next fallback."""
        self._unreached = BackoffSequence(
            random, ENDPOINT_SECONDS, config.sync_interval or math.inf
        )
        """The delays after syncs that reached none of the advertised addresses."""
        self._failures = 0
        """The background attempts that have failed in a row."""
        self._is_refreshing = False
        self._srv: SrvDomain | None = None
        if (domain := config.discovery_srv) is not None:
            self._srv = srv_lookup.SrvDomain(config, domain, caller.channel, self._backoff, random)
            caller.channel.pool.resolver.follow_srv(partial(self._poll, self._srv))

    @property
    def runs_in_background(self) -> bool:
        """Whether the settings require :meth:`in_background`."""
        return self._config.discovery_srv is not None or self._config.sync_interval is not None

    def once(
        self, timeout: Duration | None = None, *, is_internal: bool = False
    ) -> Flow[tuple[Endpoint, ...]]:
        """Discover the endpoints, switch to them, and return them.

        Raises DiscoveryFailed, any error of listing the members, or ConfigError if the endpoints
        would get credentials in plaintext. The endpoints then stay as is.
        """
        deadline = self._caller.deadline(timeout)
        if self._srv is not None:
            found = yield from self._look_up(self._srv)
            if self._connected():
                yield from self._check_reachable(found, None, deadline)
            self._endpoint_set.change(found, "srv")
        else:
            caller = self._caller
            if not is_internal and (yield from self._needs_fallback(deadline)):
                yield from self._fall_back(deadline)
            if is_internal and self._fallbacks():  # the wait for an endpoint must not delay that
                options = caller.options._replace(endpoint_timeout=ENDPOINT_SECONDS)
                caller = caller.with_options(options)
            caller = caller.internal() if is_internal else caller
            listed = yield from members.list_(caller, timeout=timeout)
            # The configured endpoints hold the application's choice, even after a sync
            known = (*self._endpoint_set.configured, *self._endpoint_set.endpoints)
            found = choose_endpoints(listed, known, has_tls=self._config.has_tls)
            if not found:
                raise DiscoveryFailed("no voting member advertises a usable client URL")
            found = isolated_endpoints(found, self._endpoint_set.endpoints)
            self._endpoint_set.plaintext_guard.check(found)  # before the token is sent there
            self._member_ids = {member.id for member in listed}
            self._advertised.update(set(found).intersection(self._endpoint_set.configured))
            yield from self._check_reachable(found, self._member_ids, deadline)
            self._endpoint_set.change(found, "sync")
        self._discovered, self._discovered_from = found, self._endpoint_set.configured
        if self._srv is not None:
            self._caller.channel.dispatcher.run()  # sets the timer of the next refresh
        return self._endpoint_set.endpoints

    def _look_up(self, srv: SrvDomain) -> Flow[tuple[Endpoint, ...]]:
        """Return the endpoints of the domain's TLS records, or else of its plaintext records.

        A client that uses TLS rejects the latter, so a lost or forged response cannot turn it off.
        """
        allows_plaintext = self._config.insecure_discovery
        uses_tls = self._config.has_tls or any(each.secure for each in self._endpoint_set.endpoints)
        found = yield from srv.look_up(requires_tls=uses_tls or allows_plaintext is False)
        found = tuple(with_plaintext_consent(each, bool(allows_plaintext)) for each in found)
        self._endpoint_set.plaintext_guard.check(found, is_discovered=True)
        return found

    def _poll(self, srv: SrvDomain, now: float) -> float:
        """Start a refresh if it is due, or else return when it will be. The lock is held.

        The channel's timer calls this. A task or a thread that waited instead would outlive the
        event loop of a client that is never closed, or delay the exit.
        """
        is_followed = self._discovered_from is self._endpoint_set.configured
        if self._is_refreshing or not is_followed or sys.is_finalizing():
            return math.inf
        if (due_at := srv.refresh_at()) > now:
            return due_at
        srv.refresh_started(now)
        self._is_refreshing = True
        self._caller.channel.dispatcher.defer(self._start_refresh, srv)
        return math.inf

    def _start_refresh(self, srv: SrvDomain) -> None:
        dispatcher = self._caller.channel.dispatcher

        def then(_: Exception | None) -> None:
            self._is_refreshing = False
            dispatcher.run()

        dispatcher.spawn(self._attempt(self._refresh(srv)), then, lambda error: error)

    def _refresh(self, srv: SrvDomain) -> Flow[None]:
        """Follow the SRV records, without giving up TLS or a connection that works."""
        endpoint_set, configured = self._endpoint_set, self._discovered_from
        found = yield from self._look_up(srv)
        connected = self._connected()
        is_elsewhere = connected and connected.isdisjoint(each.url for each in found)
        if is_elsewhere and not self._caller.channel.guard.is_enabled:
            return  # without the cluster ID check, calls could alternate between two clusters
        found = srv.with_delisted(found, endpoint_set.endpoints, connected)
        if set(found) != set(endpoint_set.endpoints):
            endpoint_set.change(found, "srv", if_configured=configured)
            self._discovered = found

    def _unused_set(self) -> tuple[Endpoint, ...]:
        """Return the configured endpoints, or the discovered ones after a return from those."""
        configured = self._endpoint_set.configured
        if set(self._endpoint_set.endpoints) != set(configured):
            return configured
        return self._discovered if self._discovered_from is configured else ()

    def _fallbacks(self) -> list[Endpoint]:
        """Return the endpoints that a fallback would add."""
        return [each for each in self._unused_set() if each not in self._endpoint_set.endpoints]

    def _needs_fallback(self, deadline: float, *, asks_members: bool = False) -> Flow[bool]:
        """Return whether all endpoints have failed, and there are others to try."""
        if not self._fallbacks():
            return False
        if self._caller.channel.is_stalled:  # it ejects no member unless another one responds
            return True
        views = self._caller.channel.view()
        for each in self._endpoint_set.endpoints:
            view = views.get(each.url)
            if view and (view.state is ConnectivityState.FAILING or view.status.reason):
                continue
            if not (asks_members and (yield from self._find_problem(each, None, deadline))):
                return False
        return True

    def _fall_back(self, deadline: float) -> Flow[bool]:
        """Switch to the unused endpoints if one of them works. Return whether it switched."""
        unused = self._unused_set()
        # Without a quorum, another address of the same members is no better
        needs_leader = bool(self._connected())
        for each in self._fallbacks():
            # The address of a former member may belong to a wiped one by now
            is_advertised = each in self._advertised or each in self._discovered
            ids = self._member_ids if is_advertised else None
            # After a restore, a request with the old token would hang
            problem = yield from self._find_problem(
                each, ids or None, deadline, has_token=False, needs_leader=needs_leader
            )
            if problem is None and unused == self._unused_set():
                self._endpoint_set.change(unused, "fallback")
                return True
        return False

    def _connected(self) -> set[str]:
        """Return the URLs of the connected endpoints."""
        views = self._caller.channel.view().values()
        return {view.url for view in views if view.state is ConnectivityState.READY}

    def _check_reachable(
        self, found: Sequence[Endpoint], ids: Collection[int] | None, deadline: float
    ) -> Flow[None]:
        """Raise DiscoveryFailed unless one of the endpoints is connected or leads to a member."""
        if not self._connected().isdisjoint(each.url for each in found):
            return
        problems = []
        for each in found:
            problem = yield from self._find_problem(each, ids, deadline)
            if problem is None:
                return
            problems.append(f"{each.url}: {problem}")
        reasons = "; ".join(problems)
        raise DiscoveryFailed(f"no member is reachable at the discovered addresses: {reasons}")

    def _find_problem(
        self,
        endpoint: Endpoint,
        ids: Collection[int] | None,
        deadline: float,
        *,
        has_token: bool = True,
        needs_leader: bool = False,
    ) -> Flow[str | None]:
        """Return why an endpoint does not lead to one of the members, or None if it does.

        An authentication error also proves that the endpoint is reachable.
        """
        registration = visit(self._caller.channel, endpoint)
        seconds = min(self._config.connect_timeout, self._caller.left(deadline))
        login = self._caller.channel.login
        current = login.session.token if login else None
        token = current.metadata if current and has_token else ()
        metadata = override(self._caller.options.metadata, token)
        try:
            response: StatusResponse = yield Send(
                registration.subchannel,
                MAINTENANCE_STATUS,
                StatusRequest(),
                None if seconds == math.inf else seconds,
                (override(metadata, REQUIRE_LEADER) if needs_leader else metadata) or None,
            )
        except AttemptFailed as failed:
            self._caller.channel.check_open()
            return (
                None if effective_code(failed) in _NEEDS_TOKEN else failed.text or failed.code.name
            )
        finally:
            registration.leave()
        if ids is not None and response.header.member_id not in ids:
            return "a member of another cluster"
        return None

    def in_background(self) -> Flow[None]:
        """Run discovery until it has endpoints, or periodically if ``sync_interval`` is set."""
        while self._caller.channel.closed is None:
            error = yield from self._attempt(self.once(is_internal=True))
            seconds = self._next_delay(error)
            if seconds is None:
                return
            yield from self._sleep(seconds, has_failed=error is not None)

    def _attempt(self, flow: Flow[object]) -> Flow[Exception | None]:
        """Run a background flow, and log and return its error. The next attempt may succeed."""
        try:
            yield from flow
        except ClientClosed:
            pass
        except Exception as error:
            self._failures += 1
            reason = events.describe(error)
            if isinstance(error, ConfigError):
                self._caller.channel.set_missing(error.problem, error)
            else:
                self._caller.channel.set_missing(reason)
            events.endpoints_sync_failed(reason, self._failures)
            return error
        self._failures = 0
        return None

    def _next_delay(self, error: Exception | None) -> float | None:
        """Return the delay before the next sync, with jitter, or None to stop."""
        if not self._endpoint_set.endpoints:
            return self._backoff.seconds(self._failures)
        interval = self._config.sync_interval
        if interval is None:
            return None
        if error and set(self._endpoint_set.endpoints) != set(self._discovered):
            if is_temporary(error):
                return min(interval, self._backoff.seconds(self._failures))
            if isinstance(error, DiscoveryFailed):  # the members are busy, or out of reach for good
                return self._unreached.next_seconds()
        self._unreached.reset()
        return interval * self._random.uniform(0.9, 1.1)

    def _sleep(self, seconds: float, *, has_failed: bool) -> Flow[None]:
        """Sleep until the next sync, or until the client is closed. Fall back if necessary."""
        channel = self._caller.channel
        until = self._clock() + seconds
        while channel.closed is None and (left := until - self._clock()) > 0:
            seen = channel.dispatcher.version
            try:
                # Only health_aware knows by itself that a connected member is silent
                is_needed = yield from self._needs_fallback(math.inf, asks_members=has_failed)
                if is_needed and self._may_try() and (yield from self._fall_back(math.inf)):
                    until = min(until, self._early_syncs.advance())
            except EtcdError:  # closed, or a certificate cannot be read at the moment
                is_needed = True
            has_failed = False
            if is_needed:
                yield Sleep(ENDPOINT_SECONDS * self._random.uniform(0.5, 1.0))
            else:
                yield AwaitChange(seen, left)

    def _may_try(self) -> bool:
        """Return whether a try to fall back is due, and if so, count it."""
        if not self._connected():
            return True
        if is_due := self._clock() >= self._tries.next_at:
            self._tries.advance()
        return is_due
