"""Support for the commands of earlier releases, such as ``python -m benchmarks.throughput``."""

import importlib.util
from importlib.machinery import ModuleSpec
from typing import Final

MOVED: Final = {
    "access": "server.access",
    "availability": "client.availability",
    "capacity": "operations.capacity",
    "cluster": "server.cluster",
    "fleet": "client.fleet",
    "health": "operations.health",
    "inside": "operations.request_paths",
    "leases": "client.leases",
    "membership": "server.membership",
    "memory": "server.memory",
    "other_clients": "client.other_clients",
    "pages": "support.pages",
    "parameters": "operations.parameters",
    "pauses": "server.pauses",
    "real_etcd": "support.real_etcd",
    "registry": "client.registry",
    "simulation": "client.simulation",
    "sites": "operations.sites",
    "startup": "server.startup",
    "store": "server.store",
    "throughput": "client.throughput",
    "transports": "client.transports",
    "watch_resumption": "client.watch_resumption",
    "zookeeper": "operations.zookeeper",
}
"""The current name of each former module, relative to ``benchmarks``."""


class FormerCommandFinder:
    """An import hook that finds a moved module's file under its former name.

    It is meant for ``python -m`` only: importing a former name loads a second copy of the module.
    It must precede Python's path finder, which would treat a former directory that still holds
    ``__pycache__`` as a namespace package.
    """

    def find_spec(self, name: str, path: object = None, target: object = None) -> ModuleSpec | None:
        package, _, former = name.partition(".")
        if package != "benchmarks" or former not in MOVED:
            return None
        current = importlib.util.find_spec(f"benchmarks.{MOVED[former]}")
        return current and importlib.util.spec_from_file_location(name, current.origin)
