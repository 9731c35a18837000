"""List the benchmarks, or run one: ``python -m benchmarks [NAME [OPTIONS]]``.

Listing imports no benchmark, so it needs only the standard library.
"""

import difflib
import runpy
import sys
from collections.abc import Sequence
from typing import Final

SECTIONS: Final = {
    "Client": {
        "failover": "Failed and slow requests of each policy during faults",
        "client.scoreboard": "The default policy versus round robin in simulated faults",
        "client.mechanisms": "The scoreboard without each mechanism of the default policy",
        "client.availability": "The default policy in the scenarios of examples/scenarios",
        "client.overload": "A fleet's recovery from cluster-wide faults, versus clientv3",
        "client.throughput": "CPU time per request and throughput, versus other clients",
        "client.throughput.bulk": "Throughput of bulk operations",
        "client.throughput.reads": "Batched gets and large scans, versus other clients",
        "client.throughput.telemetry": "CPU cost of metrics and tracing",
        "client.throughput.overhead": "CPU time of the request path, without a network",
        "client.throughput.release": "CPU time per request, versus an earlier release",
        "client.transports": "The built-in HTTP/2 transport versus grpcio",
        "client.recipes": "Recipes with 20 and 200 participants, versus Go's",
        "client.leases": "Leases lost when thousands are renewed through a follower",
        "client.watch_resumption": "Time to resume many watches after a connection reset",
        "client.idle": "CPU time that idle clients cost etcd and themselves",
        "client.fleet": "Simulated load of a large fleet during faults",
        "client.fleet.costs": "CPU time of requests, connections and logins in etcd",
        "client.registry": "Service discovery during a full cluster restart",
        "client.simulation": "Speed and accuracy of simulate()",
    },
    "Bundled server, versus etcd": {
        "server.cluster": "Throughput and latency of three members",
        "server.access": "Cost of authentication and of the JSON gateway",
        "server.membership": "Write availability while adding a voter or a learner",
        "server.startup": "Time from a cold start to the first put",
        "server.memory": "Memory use and startup time with a million keys",
        "server.pauses": "Stalls of other clients during a large operation",
        "server.store": "Bytes written by compaction; latency of limited reads",
    },
    "Operating etcd": {
        "operations.capacity": "Throughput of one member, by workload and fsync latency",
        "operations.health": "Server metrics during faults",
        "operations.parameters": "Effects of etcd's most important flags",
        "operations.request_paths": "The paths of a put and a get through a cluster",
        "operations.sites": "Latency across three sites, and the speed of a mirror",
        "operations.zookeeper": "etcd with this client versus ZooKeeper with kazoo",
    },
    "Tools": {
        "support.pages": "Copy the headline results from the manual to the README",
        "support.real_etcd": "Build the etcd releases to compare with",
    },
}
"""The description of each program, by section and module."""


def name_of(module: str) -> str:
    """Return the name of a program on the command line."""
    return module.rpartition(".")[2].replace("_", "-")


MODULES: Final = {
    name_of(module): f"benchmarks.{module}" for section in SECTIONS.values() for module in section
}


def listing() -> str:
    """Return the usage text, with one line per program."""
    width = max(map(len, MODULES))
    lines = ["usage: python -m benchmarks NAME [OPTIONS]"]
    for heading, section in SECTIONS.items():
        lines += ["", f"{heading}:"]
        lines += [f"  {name_of(module):{width}}  {text}" for module, text in section.items()]
    return "\n".join([*lines, "", "For a benchmark's options: python -m benchmarks NAME --help"])


def main(arguments: Sequence[str]) -> int:
    if not arguments or arguments[0] in ("-h", "--help"):
        print(listing())
        return 0
    name, *options = arguments
    module = MODULES.get(name.replace("_", "-"))
    if module is None:
        similar = difflib.get_close_matches(name, MODULES, n=1)
        hint = f"did you mean {similar[0]!r}?" if similar else "python -m benchmarks lists them"
        print(f"error: unknown benchmark {name!r}; {hint}", file=sys.stderr)
        return 2
    sys.argv[1:] = options
    # With alter_sys, multiprocessing finds the benchmark's functions in __main__.
    runpy.run_module(module, run_name="__main__", alter_sys=True)
    return 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
