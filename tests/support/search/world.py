"""The topology of a plan, and the state that its faults and applications share."""

import asyncio
from collections import defaultdict
from contextlib import asynccontextmanager, contextmanager, suppress
from itertools import combinations, count
from math import inf

from etcd_pinwheel import AsyncClient, Endpoint, Interceptor
from etcd_pinwheel.testing import LocalMemberError

from .blocking import THREAD_NAME, TaskThreads
from .limits import DETECTION_SECONDS, RECOVERY_SECONDS
from .load import OPENED
from .proxies import GATEWAY_HEADER
from .record import BreakerOpen

PASSWORD = "a long password"
MAX_BACKOFF_SECONDS = 2
"""The documented limit of the backoff between attempts to open a stream."""


class Tagging(Interceptor):
    """An interceptor that adds a header."""

    def __init__(self, per_attempt):
        self.per_attempt = per_attempt

    def before(self, call):
        call.metadata["x-tenant"] = "acme"

    on_stream = before


class Breaker(Interceptor):
    """An interceptor that raises during the ``open_breakers`` fault."""

    def __init__(self, world):
        self._world = world

    def before(self, call):
        if self._world.is_breaker_open:
            raise BreakerOpen

    on_stream = before


class SearchCluster:
    """A running cluster with a host for each application."""

    def __init__(self, cluster, record):
        self.cluster, self.record, self.plan = cluster, record, record.plan
        self.members = list(cluster)
        """The initial members. Every fault restores this membership."""
        self.hosts = {app.name: cluster.add_host(app.name) for app in self.plan.apps}
        self.load_balancer = None
        if self.plan.has_load_balancer:
            add = self._add_grpc_balancer if self.plan.has_grpc_balancer else cluster.load_balancer
            seconds = 1 if self.plan.access.startswith("checked") else None
            self.load_balancer = add(health_check_seconds=seconds)
        self.fronts = [self.load_balancer] if self.load_balancer else list(self.hosts.values())
        """The hosts that connect to the members' client ports."""
        self.locks = defaultdict(asyncio.Lock)
        self.clients = {}
        """The long-lived client of each application."""
        self.modified = {}
        """The revision of the last put of each key, which transactions compare with."""
        self.started_at = 0.0
        """The time from which the start of each fault counts."""
        self.closing = asyncio.Event()
        self.password = PASSWORD
        self.is_password_stale = self.is_breaker_open = False
        self.proxy_faults = 0
        self.is_overloaded = self.is_full = False
        self.unfinished_workloads = 0
        self.unblocked_at = -inf
        self._request_ids = count()
        self._threads = TaskThreads(cluster)
        if self.plan.peer_latency_seconds:
            for pair in combinations(cluster, 2):
                cluster.delay(*pair, self.plan.peer_latency_seconds)

    def _add_grpc_balancer(self, **options):
        proxy = self.cluster.grpc_balancer(**options)
        proxy.max_requests = self.plan.goaway_after
        proxy.stream_timeout_seconds = self.plan.stream_timeout_seconds
        apps = {self.hosts[app.name].address: app for app in self.plan.apps}
        proxy._on_choice = lambda address, path, member: self.record.apps[
            apps[address]
        ].choices.append((self.now, path, member.client_url))
        return proxy

    @property
    def now(self):
        return self.cluster.timeline._clock()

    @property
    def is_lull(self):
        """Whether the run is only waiting out the recovery time, with less traffic to save CPU."""
        return 2 * DETECTION_SECONDS < self.now - self.record.repaired_at < RECOVERY_SECONDS

    @property
    def blocks_apps(self):
        """Whether the applications cannot use any member, however healthy.

        Nothing tells a client that these faults have ended, so it first sits out its backoff.
        """
        is_backing_off = self.now < self.unblocked_at + MAX_BACKOFF_SECONDS
        is_rejected = self.is_password_stale or self.is_breaker_open or self.proxy_faults > 0
        return is_rejected or is_backing_off or self.is_overloaded

    @contextmanager
    def delaying_the_end(self):
        """Prolong the recovery phase for a workload that has its own, later deadline."""
        self.unfinished_workloads += 1
        try:
            yield
        finally:
            self.unfinished_workloads -= 1

    def by_role(self, ranks):
        """Return members by rank, where the leader comes first."""
        leader = self.cluster.leader()
        ranked = sorted(self.members, key=lambda member: member is not leader)
        return list(dict.fromkeys(ranked[rank % len(ranked)] for rank in ranks))

    async def ensure_serving(self, member):
        """Start a member until it serves, like a process supervisor."""
        while member._serving is None:
            if not member.is_alive:
                member.launch()
            with suppress(LocalMemberError):
                return await member.wait_until_ready()
            await asyncio.sleep(1)
        return None

    async def enable_auth(self):
        async with self._plain_client(self.cluster.endpoints) as etcd:
            await etcd.auth.add_role("app")
            for prefix in ("tenant/", "small/", "large/", "recipes/", "__etcd_pinwheel/"):
                await etcd.auth.grant_permission("app", prefix, prefix=True)
            for name in ("root", "app"):
                await etcd.auth.add_user(name, PASSWORD)
                await etcd.auth.grant_role(name, name)
            if self.plan.user == "tenant":
                await etcd.auth.add_role("tenant")
                await etcd.auth.grant_permission("tenant", self.plan.namespace, prefix=True)
                await etcd.auth.add_user("tenant", PASSWORD)
                await etcd.auth.grant_role("tenant", "tenant")
            if self.plan.has_fault("rotate_password") or self.plan.has_fault("full_store"):
                await etcd.auth.add_user("administrator", PASSWORD)
                await etcd.auth.grant_role("administrator", "root")
            await etcd.auth.enable()

    def administrator(self):
        """Return a client that may manage users and alarms, and whose password never changes."""
        endpoints = [member.endpoint for member in self.members if not member._is_standalone]
        login = {"username": "administrator", "password": PASSWORD} if self.plan.user else {}
        return self._plain_client(endpoints, **login)

    @asynccontextmanager
    async def operator(self):
        """Open a client that is not under test, on a host that no fault affects."""
        leader = await self.cluster.wait_for_leader()
        async with self._plain_client(leader.endpoint, **self._login()) as client:
            yield self._namespaced(client)

    def client(self, app):
        """Create an application's client. Every client under test comes from here."""
        self.record.traffic[app.name, OPENED].append(self.now)
        create = self._threads.new_client if app.is_blocking else AsyncClient
        return create(**self.settings(app))

    def resources(self, app):
        """List what an application's host has open, except for the workload's own threads."""
        return [each for each in self.hosts[app.name].resources() if THREAD_NAME not in each]

    def settings(self, app):
        """Return the arguments for an application's client."""
        settings = {"balancer": self.plan.policy, **self._login(), **self._addresses(app)}
        interceptors = [Breaker(self)] if self.plan.has_fault("open_breakers") else []
        if app.interceptor:
            interceptors.append(Tagging(app.interceptor == "per_attempt"))
        if app.scope == "setting" and self.plan.namespace:
            settings["namespace"] = self.plan.namespace
        if not app.view_timeout_seconds:
            settings["retry"] = app.retry
        if app.has_strict_reads and self.plan.policy == "health_aware":
            settings["balancer_options"] = {"monotonic_reads": "strict"}
        settings.update(batch_reads=app.batch_reads, sync_interval=app.sync_interval_seconds)
        return {**settings, **self._headers(), "interceptors": interceptors}

    @asynccontextmanager
    async def connect(self, app):
        """Open an application's client, and yield its view or namespace."""
        async with self.client(app) as client:
            if not app.is_new:
                self.clients[app] = client
            yield self.view(app, client)

    def view(self, app, client):
        """Apply an application's namespace and options to its client."""
        etcd = self._namespaced(client) if app.scope == "shared" else client
        if app.view_timeout_seconds:
            options = {"timeout": app.view_timeout_seconds, "metadata": {"x-app": app.name}}
            etcd = etcd.with_options(retry=app.retry, **options)
        return etcd

    async def settle(self, apps):
        """Let asyncio close the sockets of closed clients, and let their threads exit."""
        await asyncio.sleep(0.2 if any(app.is_blocking for app in apps) else 0.01)

    def scope(self, app, etcd):
        """Return the object for one call or one run of a recipe on a connected client."""
        if app.scope != "per_call":
            return etcd
        request_id = str(next(self._request_ids))
        return self._namespaced(etcd).with_options(metadata={"x-request-id": request_id})

    def _plain_client(self, endpoints, **login):
        return AsyncClient(endpoints, balancer="round_robin", **self._headers(), **login)

    def _headers(self):
        return {"metadata": GATEWAY_HEADER} if self.plan.proxy == "gateway" else {}

    def _namespaced(self, client):
        return client.namespace(self.plan.namespace) if self.plan.namespace else client

    def _login(self):
        if self.plan.user and self.plan.has_fault("rotate_password"):
            return {"username": self.plan.user, "password_provider": lambda: self.password}
        return {"username": self.plan.user, "password": PASSWORD} if self.plan.user else {}

    def _addresses(self, app):
        if self.load_balancer:
            return {"endpoints": self.load_balancer.endpoint}
        if self.plan.access == "dns":
            return {"endpoints": self.cluster.dns_name()}
        if self.plan.access == "zones":
            zoned = [Endpoint(each.endpoint, zone=f"z{n}") for n, each in enumerate(self.members)]
            return {"endpoints": zoned, "zone": f"z{app.zone % len(zoned)}"}
        if app.has_seed_alias:
            return {"endpoints": self.cluster.dns_name("seed.test", self.members[:1])}
        if app.sync_interval_seconds and not (app.is_new or app.closes_early or app.start_seconds):
            return {"endpoints": self.members[0].endpoint}  # it finds the rest before any fault
        return {"endpoints": [member.endpoint for member in self.members]}
