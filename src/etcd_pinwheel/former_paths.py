"""Keeps old import paths working, such as ``etcd_pinwheel.client.async_client.AsyncClient``.

Editors insert such imports. A module in ``FORMER_HOMES`` is rebuilt on import from the modules that
define its public names today, so that table has no targets to keep up to date. A module in
``MOVED_MODULES`` is an alias of the module at its new path.
"""

from __future__ import annotations

import sys
from collections.abc import Sequence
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
    "client.error_handler": "Cause ErrorTable Kind ROUND_ROBIN_TABLE Row Verdict",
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
    "cli.tools.failover.figures": "loadgen.stats",
    "cli.tools.failover.open_loop": "loadgen.open_loop",
}
"""The new path of each module that moved as a whole."""


class FormerPaths:
    """The last finder on ``sys.meta_path``, so it costs nothing until an import would fail."""

    def find_spec(
        self, name: str, path: Sequence[str] | None = None, target: ModuleType | None = None
    ) -> ModuleSpec | None:
        package, _, module = name.partition(".")
        if package != __package__ or not (module in FORMER_HOMES or module in MOVED_MODULES):
            return None
        from importlib.machinery import ModuleSpec

        loader: Any = self
        return ModuleSpec(name, loader)

    def create_module(self, spec: ModuleSpec) -> None:
        """Leave it to Python to make the module."""

    def exec_module(self, module: ModuleType) -> None:
        """Alias a moved module, or fill the module from those that define its names today."""
        _, _, former_home = module.__name__.partition(".")
        if new_path := MOVED_MODULES.get(former_home):
            # The import system returns whatever sys.modules holds after exec_module
            sys.modules[module.__name__] = import_module(f"{__package__}.{new_path}")
            return
        values = {name: _public(name) for name in FORMER_HOMES[former_home].split()}
        for home in {value.__module__ for value in values.values()}:
            if home.startswith(f"{__package__}."):
                names = vars(sys.modules[home]).items()
                vars(module).update((name, value) for name, value in names if name[:2] != "__")
        vars(module).update(values)


def _public(name: str) -> Any:
    package = import_module(__package__)
    balancing = import_module(f"{__package__}.client.balancing")
    return getattr(package, name, None) or getattr(balancing, name)
