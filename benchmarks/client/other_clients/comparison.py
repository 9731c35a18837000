"""The plan that runs other projects' clients next to this one, under the same fault."""

from __future__ import annotations

import os
from collections.abc import Callable
from dataclasses import replace
from functools import partial
from pathlib import Path
from typing import Final

from benchmarks.support import third_party_clients
from benchmarks.support.real_etcd import BUILT
from benchmarks.support.report import ROOT
from benchmarks.support.third_party_clients import Peer, PeerUnavailable
from etcd_pinwheel import ConfigError
from etcd_pinwheel.benchmarks.failover.clients import (
    EXACTLY_ONCE,
    HEALTH_AWARE,
    ROUND_ROBIN,
    ClientSpec,
)
from etcd_pinwheel.benchmarks.failover.plan import Plan
from etcd_pinwheel.benchmarks.failover.scenario import Via
from etcd_pinwheel.benchmarks.failover.schema import with_options

PEERS: Final = (
    third_party_clients.ETCD3AIO,
    third_party_clients.ETCD_CLIENT_PY,
    third_party_clients.PYTHON_ETCD3_MASTER,
    third_party_clients.AETCD,
)
GO_CLIENT: Final = f"go.etcd.io/etcd/client/v3@v{BUILT['3.7']}"
OWN: Final = (HEALTH_AWARE, EXACTLY_ONCE, ROUND_ROBIN)


def comparison_plan(plan: Plan, *, with_peers: bool) -> Plan:
    """Return the plan with a load of puts only, and optionally with the other clients."""
    clients = [client for client in OWN if client in plan.clients or client is EXACTLY_ONCE]
    if with_peers:
        clusters = [each.cluster for each in plan.faults]
        if plan.is_simulated or any(c.tls or c.auth or c.via is Via.DNS for c in clusters):
            raise ConfigError("--peers", "does not support --simulate, --tls, --auth or --via dns")
        clients.append(_client(GO_CLIENT, _go_command))
        clients += [_client(peer.requirements[0], partial(_python_command, peer)) for peer in PEERS]
    scenarios = [with_options(each, {"write_ratio": 1}) for each in plan.faults]
    return replace(plan, clients=clients, faults=scenarios)


def _client(name: str, command: Callable[[], list[str]]) -> ClientSpec:
    try:
        return ClientSpec(name, command=command())
    except PeerUnavailable as error:
        # The run reports it like any other client that fails to start.
        return ClientSpec(name, command=["sh", "-c", 'echo "$0" >&2', str(error)])


def _python_command(peer: Peer) -> list[str]:
    path = os.pathsep.join(map(str, (ROOT, ROOT / "src")))
    python = [str(third_party_clients.interpreter(peer)), "-P", "-m", f"{__package__}.worker"]
    return ["env", f"PYTHONPATH={path}", *python, peer.distribution]


def _go_command() -> list[str]:
    return [str(third_party_clients.go_program(Path(__file__).with_name("clientv3_worker.go")))]
