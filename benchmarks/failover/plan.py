"""The benchmark's plan: faults, clients, repeats and the estimated duration."""

from __future__ import annotations

import shutil
import subprocess
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Final

from ...client.endpoints import PathLike
from ...client.errors import ConfigError
from . import clients as presets
from . import faults as catalog
from .clients import ClientSpec
from .faults import Fault
from .testbed import LEARNER

EVERY_MS: Final = 40.0
"""At this interval, five clients leave half of two cores to the cluster."""
MAX_CLIENTS: Final = 16
MAX_REPEATS: Final = 100
SETUP_SECONDS: Final = 4.0
"""Roughly how long it takes to start a cluster and its clients, and to audit them."""
ROLLING_SECONDS: Final = 9.0
BUNDLED: Final = "the bundled server"


@dataclass(frozen=True)
class Plan:
    """A set of faults to run a set of clients under."""

    faults: Sequence[Fault]
    clients: Sequence[ClientSpec]
    repeats: int = 1
    checks_claims: bool = False
    binary: Path | None = None
    """An etcd binary, or None for the bundled server."""
    server: str = BUNDLED
    config: str = ""
    """The file that the clients' settings came from, if any."""
    every_ms: float = EVERY_MS
    """The interval between one client's puts, and between its gets."""

    @property
    def runs(self) -> list[tuple[int, Fault]]:
        """Each repeat with each fault, in an order that finishes whole repeats first."""
        return [(repeat, fault) for repeat in range(self.repeats) for fault in self.faults]

    def seconds_for(self, fault: Fault) -> float:
        """Estimate the duration of one run."""
        seconds = SETUP_SECONDS + (ROLLING_SECONDS if fault.is_rolling else fault.seconds)
        if fault.recover is not None and fault.recover_at is None:  # the last request may time out
            seconds += max(client.timeout_seconds for client in self.clients)
        if fault.role == LEARNER or fault.prefill_mb:
            seconds += SETUP_SECONDS
        return seconds


def make_plan(
    *,
    faults: Sequence[str] = (),
    balancers: Sequence[str] = (),
    config: PathLike | None = None,
    etcd: PathLike | None = None,
    repeats: int = 1,
    claims: bool = False,
    every_ms: float = EVERY_MS,
) -> Plan:
    """Check the command-line options and turn them into a plan.

    Raises:
        ConfigError: An option, the configuration file or a policy is invalid.
    """
    if not 1 <= repeats <= MAX_REPEATS:
        raise ConfigError("--repeats", f"must be between 1 and {MAX_REPEATS}; got {repeats}")
    if not every_ms >= 1:
        raise ConfigError("--every-ms", f"must be at least 1; got {every_ms:g}")
    if claims and config is not None:
        problem = "cannot be combined with --claims, whose expectations assume fixed settings"
        raise ConfigError("--config", problem)
    if claims and (custom := [name for name in balancers if name not in presets.BY_NAME]):
        raise ConfigError("--claims", f"there are no claims about {custom[0]!r}; remove --claims")
    binary = None if etcd is None else _find_binary(etcd)
    return Plan(
        faults=_faults(faults, claims=claims),
        clients=_clients(list(dict.fromkeys(balancers)), config, claims=claims),
        repeats=repeats,
        checks_claims=claims,
        binary=binary,
        server=BUNDLED if binary is None else _server_name(binary),
        config="" if config is None else str(config),
        every_ms=every_ms,
    )


def _faults(names: Sequence[str], *, claims: bool) -> list[Fault]:
    for name in names:
        if name not in catalog.BY_NAME:
            known = catalog.BY_NAME
            raise ConfigError("--fault", f"must be one of {', '.join(known)}; got {name!r}")
        if claims and catalog.BY_NAME[name] not in catalog.WITH_CLAIMS:
            raise ConfigError("--fault", f"there are no claims about {name}; remove --claims")
    chosen = [catalog.BY_NAME[name] for name in dict.fromkeys(names)]
    if claims:
        return chosen or list(catalog.WITH_CLAIMS)
    return [fault.sustained() for fault in chosen or catalog.DEFAULT]


def _clients(names: Sequence[str], config: PathLike | None, *, claims: bool) -> list[ClientSpec]:
    if len(names) > MAX_CLIENTS:
        raise ConfigError("--balancer", f"at most {MAX_CLIENTS} can run together; got {len(names)}")
    if config is not None:
        return presets.from_file(config, names)
    if names:
        return [presets.named(name) for name in names]
    return list(presets.PRESETS if claims else presets.POLICIES)


def _find_binary(etcd: PathLike) -> Path:
    found = shutil.which(etcd)
    if found is None:
        raise ConfigError("--etcd", f"must be the path of an etcd executable; got {str(etcd)!r}")
    return Path(found).absolute()


def _server_name(binary: Path) -> str:
    try:
        done = subprocess.run(
            [binary, "--version"], stdin=subprocess.DEVNULL, capture_output=True, timeout=10.0
        )
    except (OSError, subprocess.TimeoutExpired) as error:
        raise ConfigError("--etcd", f"cannot run {binary}: {error}") from None
    match done.stdout.decode(errors="replace").split():
        case ["etcd", "Version:", version, *_]:
            return f"etcd {version}"
        case _:
            raise ConfigError("--etcd", f"{binary} is not etcd: --version prints no etcd version")
