"""The plan that runs other projects' clients next to this one, under the same fault."""

from collections.abc import Callable
from dataclasses import replace
from functools import partial
from pathlib import Path
from typing import Final

from benchmarks.support import third_party_clients
from benchmarks.support.third_party_clients import CLIENTV3, Peer, PeerUnavailable
from etcd_pinwheel import Config, ConfigError
from etcd_pinwheel.benchmarks.failover import clients as presets
from etcd_pinwheel.benchmarks.failover.clients import ClientSpec
from etcd_pinwheel.benchmarks.failover.plan import Plan
from etcd_pinwheel.benchmarks.failover.scenario import Via

PEERS: Final = (
    third_party_clients.ETCD3AIO,
    third_party_clients.ETCD_CLIENT_PY,
    third_party_clients.PYTHON_ETCD3_MASTER,
    third_party_clients.AETCD,
)
TUNED_CLIENTV3: Final = f"{CLIENTV3}, fastest keepalive"
PINGING_CLIENTV3: Final = f"{CLIENTV3}, same keepalive"
_FASTEST_KEEPALIVE: Final = {"keepalive_time": 10.0, "keepalive_timeout": 1.0}
"""grpc-go raises a shorter interval to 10 s. The timeout is as long as etcd's election timeout."""


def comparison_plan(plan: Plan, *, with_peers: bool) -> Plan:
    """Return the plan with exactly-once writes too, and optionally with the other clients."""
    clients = list(plan.clients)
    if not plan.config and all(client.name != "exactly_once" for client in clients):
        clients.append(
            (presets.named if plan.is_historical else presets.with_defaults)("exactly_once")
        )
    if with_peers and plan.faults[0].is_fleet:
        clients += clientv3_fleets(plan)
    elif with_peers:
        clusters = [each.cluster for each in plan.faults]
        if plan.is_simulated or any(c.tls or c.auth or c.via is Via.DNS for c in clusters):
            raise ConfigError("--peers", "does not support --simulate, --tls, --auth or --via dns")
        client = partial(_client, timeout=clients[0].timeout_seconds)
        clients += [
            client(CLIENTV3, _go_command),
            client(TUNED_CLIENTV3, _go_command, **_FASTEST_KEEPALIVE),
        ]
        clients += [client(peer.requirements[0], partial(_python_command, peer)) for peer in PEERS]
    return replace(plan, clients=clients)


def clientv3_fleets(plan: Plan) -> list[ClientSpec]:
    """Return clientv3 with the plan's timeout, both without pings and with the plan's."""
    if plan.is_simulated or plan.faults[0].cluster.via is Via.DNS:
        raise ConfigError("--peers", "does not support --simulate or --via dns")
    config = Config(**plan.clients[0].settings)
    client = partial(_client, timeout=config.timeout)
    pings = {
        "keepalive_time": config.keepalive_time or 0.0,
        "keepalive_timeout": config.keepalive_timeout,
    }
    return [client(CLIENTV3, _go_command), client(PINGING_CLIENTV3, _go_command, **pings)]


def _client(name: str, command: Callable[[], list[str]], **settings: float) -> ClientSpec:
    try:
        return ClientSpec(name, settings, command=command())
    except PeerUnavailable as error:
        # The run reports it like any other client that fails to start.
        return ClientSpec(name, settings, command=["sh", "-c", 'echo "$0" >&2', str(error)])


def _python_command(peer: Peer) -> list[str]:
    worker = Path(__file__).with_name("worker.py")
    return [str(third_party_clients.interpreter(peer)), "-I", str(worker), peer.distribution]


def _go_command() -> list[str]:
    return [str(third_party_clients.go_program(Path(__file__).with_name("clientv3_worker.go")))]
