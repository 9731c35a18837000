"""Keeps old import paths working, such as ``etcd_pinwheel.client.async_client.AsyncClient``.

Editors insert such imports, and pickles contain them. A module in ``FORMER_HOMES`` is rebuilt on
import from the modules that define its public names today, so that table has no targets to keep up
to date. A module that moved as a whole is an alias of the module at its new path. Add a row only
for a path that tests/promises records, or for a module with a class that can be pickled.
"""

import sys
from collections.abc import Sequence
from functools import partial
from importlib import import_module
from types import ModuleType
from typing import TYPE_CHECKING, Any, Final

if TYPE_CHECKING:
    from importlib.machinery import ModuleSpec

FORMER_HOMES: Final = {
    "client.aio.recipes.grpc_channel": "AsyncServiceChannel",
    "client.aio_claim": "AsyncLeadership AsyncLock",
    "client.aio_election": "AsyncElection AsyncLeaderWatch",
    "client.aio_lease": "AsyncLease",
    "client.aio_watch": "AsyncWatch",
    "client.async_client": "AsyncClient",
    "client.backoff": "Backoff NoBackoff QuorumBackoff",
    "client.blocking_claim": "Leadership Lock",
    "client.blocking_election": "Election LeaderWatch",
    "client.blocking_lease": "Lease",
    "client.blocking_watch": "Watch",
    "client.client": "Client",
    "client.compare": "Compare create_revision lease mod_revision value version",
    "client.health_aware": "FailoverPace HEALTH_AWARE_TABLE",
    "client.keep_alive": "LossReason",
    "client.lease": "LeaseGrant LeaseRevocation LeaseTimeToLive",
    "client.links": "EndpointView LinkState",
    "client.maintenance": "Alarm AlarmType Hash HashKV Status",
    "client.members": "Member",
    "client.pinned_tables": "PINNED_MULTI_TABLE PINNED_SINGLE_TABLE",
    "client.plain_password": "InsecurePasswordWarning",
    "client.retries": "Retry",
    "client.snapshot": "Snapshot",
    "client.sync.recipes.grpc_channel": "ServiceChannel",
    "client.txn": "Op Txn delete get put",
    "client.watch": "EventType WatchBatch WatchEvent WatchFilter",
}
"""The public names that each module defined."""

MOVED_MODULES: Final = {
    "balancers.health_record": "balancers.health_aware.options",
    "cli.load.figures": "cli.load.stats",
    "cli.tools.cluster.orders": "cli.tools.cluster.parsing",
    "cli.tools.console.shop.breakdowns": "cli.tools.console.shop.faults",
    "cli.tools.console.shop.goods": "cli.tools.console.shop.data",
    "cli.tools.failover.figures": "benchmarks.loadgen.stats",
    "cli.tools.failover.open_loop": "benchmarks.loadgen.open_loop",
    "client.aio.drivers.background": "client.runtime.async_background",
    "client.aio.drivers.signals": "client.runtime.async_signals",
    "client.aio.drivers.waiting": "client.runtime.async_waiting",
    "client.assembly": "client.core.assembly",
    "client.calls.first_outcome": "client.interceptors.lost_response",
    "client.calls.key_prefix": "client.interceptors.namespace",
    "client.calls.observed_call": "client.interceptors.telemetry",
    "client.calls.slots": "client.interceptors.idempotency_keys",
    "client.calls.state": "client.interceptors.attempts",
    "client.calls.until_known": "client.operations.until_known",
    "client.clock": "client.runtime.clock",
    "client.connections.attempts": "client.channel.reconnect_backoff",
    "client.connections.http2_links": "client.transport.http2.subchannels",
    "client.connections.link": "client.channel.subchannel",
    "client.connections.pool": "client.channel.channel",
    "client.connections.ready_token": "client.auth.sources",
    "client.connections.timetable": "client.runtime.dispatcher",
    "client.copy_file": "client.recipes.cache_file",
    "client.election_state": "client.recipes.election_state",
    "client.endpoint_view": "client.channel.endpoint_view",
    "client.events": "client.runtime.events",
    "client.flow": "client.runtime.flow",
    "client.forks": "client.runtime.forks",
    "client.inside": "client.runtime.reentrancy",
    "client.job_keys": "client.recipes.job_keys",
    "client.job_rules": "client.recipes.job_rules",
    "client.lock_queue": "client.recipes.lock_queue",
    "client.misnamed": "client.config_sources.suggestions",
    "client.operations.discovery": "client.operations.endpoint_discovery",
    "client.periods": "client.recipes.periods",
    "client.policies.attempt_limits": "client.error_handler.attempt_timeouts",
    "client.policies.diagnosis": "client.error_handler.classification",
    "client.policies.error_handler": "client.error_handler.decision",
    "client.policies.retries": "client.error_handler.retry_modes",
    "client.policies.throttling": "client.error_handler.retry_limiter",
    "client.proxy": "client.config_sources.proxy",
    "client.recipes.configuration.json_file": "client.formats.json_file",
    "client.recipes.configuration.timestamps": "client.timestamps",
    "client.recipes.configuration.yaml_file": "client.formats.yaml_file",
    "client.recipes.configuration.yaml_limits": "client.formats.yaml_limits",
    "client.recipes.configuration.yaml_problems": "client.formats.yaml_problems",
    "client.registry.local_copy": "client.recipes.discovery.cache_file",
    "client.reports": "client.runtime.log_queue",
    "client.runtime.helper_threads": "client.runtime.jobs",
    "client.settings.local_copy": "client.recipes.configuration.cache_file",
    "client.srv": "client.config_sources.srv",
    "client.stacklevel": "client.runtime.stacklevel",
    "client.streams.callbacks": "client.runtime.callbacks",
    "client.streams.key_watch": "client.core.key_watch",
    "client.streams.part": "client.core.service_base",
    "client.streams.shared_streams": "client.core.core",
    "client.sync.drivers.background": "client.runtime.background",
    "client.sync.drivers.interrupts": "client.runtime.interrupts",
    "client.sync.drivers.jobs": "client.runtime.jobs",
    "client.sync.drivers.signals": "client.runtime.signals",
    "client.sync.drivers.threads": "client.runtime.threads",
    "client.sync.drivers.timers": "client.runtime.timers",
    "client.sync.drivers.uwsgi": "client.runtime.uwsgi",
    "client.sync.drivers.waiting": "client.runtime.waiting",
    "client.threads": "client.runtime.thread_pool",
    "client.transport.cause": "client.channel.failure_reason",
    "client.transport.connection": "client.channel.connection",
    "client.transport.green_threads": "client.runtime.green_threads",
    "console.answers": "console.responses",
    "console.look": "console.view_context",
    "console.noting": "console.recorder",
    "console.screens.locks.ending": "console.screens.locks.revocation",
    "console.screens.overview.lately": "console.screens.overview.recent_events",
    "console.screens.overview.picture": "console.screens.overview.diagram",
    "console.screens.overview.stopping": "console.screens.overview.failure_simulation",
    "console.sources.examination": "console.sources.diagnostics",
    "console.sources.lately": "console.sources.recent_events",
    "console.sources.lives": "console.sources.lifetimes",
    "console.sources.past": "console.sources.history_source",
    "console.sources.titles": "console.sources.catalog",
    "console.standing": "console.member_state",
    "console.thinning": "console.downsampling",
    "console.troubles": "console.errors",
    "environment": "base.environment",
    "escaping": "base.text.escaping",
    "lazy": "base.lazy",
    "nesting": "base.text.nesting",
    "ordered_set": "base.ordered_set",
    "pem_files": "base.text.pem_files",
    "protos.yaml_tabs": "base.text.yaml_tabs",
    "server_stub.accepting": "server_stub.acceptor",
    "server_stub.api.checks": "server_stub.api.validation",
    "server_stub.api.contest": "server_stub.api.wait_queue",
    "server_stub.api.guard": "server_stub.api.interceptor",
    "server_stub.api.needs": "server_stub.api.auth_requirements",
    "server_stub.api.readings": "server_stub.api.metric_sources",
    "server_stub.api.turns": "server_stub.api.slice_runner",
    "server_stub.api.txns_among_etcds": "server_stub.services.txn_compat",
    "server_stub.auth.rights": "server_stub.auth.authorizer",
    "server_stub.auth.signed_tokens": "server_stub.auth.jwt_tokens",
    "server_stub.caller_certificates": "server_stub.client_certificates",
    "server_stub.config.start_line": "server_stub.config.startup_log",
    "server_stub.front.front": "server_stub.listener.listener",
    "server_stub.front.http_answer": "server_stub.listener.http_dispatch",
    "server_stub.front.refusals": "server_stub.listener.rejections",
    "server_stub.go_syntax": "base.text.go_syntax",
    "server_stub.local.any_member": "server_stub.local.base_member",
    "server_stub.peers.answers": "server_stub.peers.http_handlers",
    "server_stub.peers.dialing": "server_stub.peers.dialer",
    "server_stub.peers.former_protocol": "server_stub.peers.legacy_protocol",
    "server_stub.peers.inquiry": "server_stub.peers.bootstrap",
    "server_stub.peers.listening": "server_stub.peers.listener",
    "server_stub.peers.questions": "server_stub.peers.http_client",
    "server_stub.peers.snapshot_receiving": "server_stub.peers.snapshot_receiver",
    "server_stub.peers.snapshot_sending": "server_stub.peers.snapshot_sender",
    "server_stub.services.access": "server_stub.services.authentication",
    "server_stub.storage.exchange": "server_stub.storage.etcd_format",
    "text_files": "base.text.text_files",
}
"""The new path of each module that moved as a whole."""

MOVED_PACKAGES: Final = {
    "client.calls": "client.interceptors",
    "client.connections": "client.channel",
    "client.mirroring": "client.recipes.mirroring",
    "client.policies": "client.error_handler",
    "client.registry": "client.recipes.discovery",
    "client.settings": "client.recipes.configuration",
    "loadgen": "benchmarks.loadgen",
    "protos.http2": "http2",
    "server_stub.front": "server_stub.listener",
}
"""The new path of each package. Its modules moved with it, unless ``MOVED_MODULES`` lists them."""


class FormerPaths:
    """The last finder on ``sys.meta_path``, so it costs nothing until an import would fail."""

    def find_spec(
        self, name: str, path: Sequence[str] | None = None, target: ModuleType | None = None
    ) -> ModuleSpec | None:
        package, _, module = name.partition(".")
        if package != __package__:
            return None
        if not (module in FORMER_HOMES or module in MOVED_PACKAGES or _new_path(module)):
            return None
        from importlib.machinery import ModuleSpec

        loader: Any = self
        return ModuleSpec(name, loader, is_package=module in MOVED_PACKAGES)

    def create_module(self, spec: ModuleSpec) -> None:
        """Let Python create the module."""

    def exec_module(self, module: ModuleType) -> None:
        """Alias a moved module, or fill the module from those that define its names today."""
        _, _, former_home = module.__name__.partition(".")
        if former_home in MOVED_PACKAGES:
            # Not an alias: Python would search its directory and import each module a second time
            vars(module)["__getattr__"] = partial(getattr, _import(MOVED_PACKAGES[former_home]))
        elif new_path := _new_path(former_home):
            # The import system returns whatever sys.modules holds after exec_module
            sys.modules[module.__name__] = _import(new_path)
        else:
            values = {name: _public(name) for name in FORMER_HOMES[former_home].split()}
            for home in {value.__module__ for value in values.values()}:
                if home.startswith(f"{__package__}."):
                    names = vars(sys.modules[home]).items()
                    vars(module).update((name, value) for name, value in names if name[:2] != "__")
            vars(module).update(values)


def _new_path(module: str) -> str | None:
    """Return the current path of a module that moved, or None."""
    package, _, name = module.rpartition(".")
    if module in MOVED_MODULES or package not in MOVED_PACKAGES:
        return MOVED_MODULES.get(module)
    from importlib.util import find_spec

    moved = f"{MOVED_PACKAGES[package]}.{name}"
    return moved if find_spec(f"{__package__}.{moved}") else None


def _import(module: str) -> ModuleType:
    return import_module(f"{__package__}.{module}")


def _public(name: str) -> Any:
    package = import_module(__name__.partition(".")[0])
    return getattr(package, name, None) or getattr(_import("client.balancing"), name)
