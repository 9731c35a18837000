"""The benchmark's plan: scenarios, clients, repeats and the estimated duration."""

import shutil
import subprocess
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from math import inf
from pathlib import Path
from typing import Final

from ...client.endpoints import PathLike
from ...client.errors import ConfigError
from ...server_stub import system
from ...server_stub.faults import Kind
from . import clients as presets
from . import faults as catalog
from . import schema
from .clients import ClientSpec
from .job import JOIN_SECONDS
from .random_faults import DEFAULT_BASE, MAX_SCHEDULES, RANDOM, SCHEDULES, random_schedule
from .scenario import Scenario, Via
from .scenario_file import format_scenario, read_scenario

EVERY_MS: Final = 40.0
"""The interval between a client's puts in the default workload."""
MAX_CLIENTS: Final = 16
MAX_REPEATS: Final = 100
MAX_CLIENT_REQUESTS: Final = 500_000
"""The limit for one client in one run, whose audit reads all keys with one request."""
MAX_REQUESTS: Final = 5_000_000
"""The limit for a whole plan, because every request is kept in memory."""
MAX_WRITTEN_MB: Final = 1024
"""The limit for one run, which is half of etcd's default quota."""
SETUP_SECONDS: Final = 4.0
"""Roughly how long it takes to start a cluster and its clients, and to audit them."""
SIMULATED_REQUEST_SECONDS: Final = 0.0005
"""Roughly the real time that a simulated request takes, per member."""
SIMULATED_SETUP_REQUESTS: Final = 500
"""The requests that take about as long as a simulation's setup and heartbeats."""
SIMULATED_IDLE_RATE: Final = 0.5
"""The requests per second that take about as long as the streams of a fleet's client."""
BUNDLED: Final = "the bundled server"
_NO_FOLLOWER: Final = "1 has no follower; choose a fault such as --fault kill-leader"


@dataclass(frozen=True)
class Plan:
    """A set of scenarios to run a set of clients under."""

    faults: Sequence[Scenario]
    """The scenarios. The options and the results call each of them a fault."""
    clients: Sequence[ClientSpec]
    repeats: int = 1
    checks_claims: bool = False
    binary: Path | None = None
    """An etcd binary, or None for the bundled server."""
    server: str = BUNDLED
    config: str = ""
    """The file that the clients' settings came from, if any."""
    is_historical: bool = False
    """Whether each policy has the settings of the clientv3 generation that it models."""
    seed: int | None = None
    """The seed of the first repeat's simulations, or None for live runs."""
    is_random: bool = False
    """Whether the scenarios are generated schedules, which are reported together."""
    is_external: bool = False
    """Whether the cluster is the user's, so that there is no scenario and no audit."""
    balancers: Sequence[str] = ()
    """The policies that the user named, if any."""

    @property
    def judged(self) -> Sequence[str]:
        """The clients that thresholds apply to. The first one determines the worst schedule."""
        configured = [client.name for client in self.clients if client.is_configured]
        return configured or self.balancers or [presets.HEALTH_AWARE.name]

    @property
    def has_thresholds(self) -> bool:
        return any(each.thresholds for each in self.faults)

    @property
    def settings(self) -> str:
        """The origin of the clients' settings: ``default``, ``historical`` or ``config``."""
        if self.config or self.is_external:
            return "config"
        return "historical" if self.is_historical else "default"

    def describe_settings(self) -> str:
        source = f" from {Path(self.config).name}" if self.config else ""
        return f"client settings{source}" if source else f"{self.settings} client settings"

    def groups(self, scenario: Scenario) -> list[Sequence[ClientSpec]]:
        """Return the clients that share each cluster of a run.

        Sharing saves real time, and exposes all clients to the same election. A client has its own
        cluster if others would change its results, or if its results must be reproducible.
        """
        if self.is_simulated or scenario.couples_clients:
            return [[client] for client in self.clients]
        judged = self.judged if scenario.thresholds else ()
        alone = [[client] for client in self.clients if client.name in judged]
        together = [client for client in self.clients if client.name not in judged]
        return [group for group in (*alone, together) if group]

    @property
    def is_simulated(self) -> bool:
        return self.seed is not None

    @property
    def every_ms(self) -> float:
        """The interval between one policy's puts."""
        workload = self.faults[0].workload
        return workload.interval_ms(workload.write_ratio)

    @property
    def runs(self) -> list[tuple[int, Scenario]]:
        """Each repeat with each scenario, in an order that finishes whole repeats first."""
        return [(repeat, each) for repeat in range(self.repeats) for each in self.faults]

    def describe_clusters(self) -> str:
        """Describe each distinct cluster. A simulated one has no TLS."""
        clusters = (each.cluster for each in self.faults)
        actual = (replace(each, tls=False) if self.is_simulated else each for each in clusters)
        return ", or ".join(dict.fromkeys(map(str, actual)))

    def as_scenario_file(self) -> str:
        """Return the first scenario as TOML."""
        return format_scenario(self.faults[0])

    def seconds_for(self, scenario: Scenario) -> float:
        """Estimate the real time that one run takes."""
        return sum(self.seconds_on_cluster(scenario, group) for group in self.groups(scenario))

    def seconds_on_cluster(self, scenario: Scenario, clients: Sequence[ClientSpec]) -> float:
        """Estimate the real time that one cluster of a run takes."""
        fleet = scenario.workload.clients if scenario.is_fleet else 0
        if self.is_simulated:
            requests = _requests(scenario) * len(clients) + SIMULATED_SETUP_REQUESTS
            lifetime = fleet * JOIN_SECONDS / 2 + scenario.load_seconds()  # of the average client
            requests += fleet * SIMULATED_IDLE_RATE * lifetime
            return requests * scenario.cluster.members * SIMULATED_REQUEST_SECONDS
        seconds = SETUP_SECONDS + fleet * JOIN_SECONDS + scenario.load_seconds()
        if any(fault.is_sustained for fault in scenario.faults):  # the last request may time out
            seconds += max(client.timeout_seconds for client in clients) / 2
        if scenario.cluster.learner or scenario.cluster.data_mb:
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
    scenario: PathLike | None = None,
    options: Mapping[str, object] | None = None,
    simulate: bool = False,
    seed: int | None = None,
    schedules: int | None = None,
    historical: bool = False,
) -> Plan:
    """Check the command-line options and turn them into a plan.

    ``options`` has the values of ``schema.OPTIONS``, with None for those that were not given.

    Raises:
        ConfigError: An option, a file or a policy is invalid, or the plan exceeds a limit.
    """
    if not 1 <= repeats <= MAX_REPEATS:
        raise ConfigError("--repeats", f"must be between 1 and {MAX_REPEATS}; got {repeats}")
    if not 1 <= every_ms < inf:
        raise ConfigError("--every-ms", f"must be finite and at least 1; got {every_ms:g}")
    values = {key: value for key, value in (options or {}).items() if value is not None}
    if claims:
        others = {"config": config, "scenario": scenario, "simulate": simulate or None}
        _check_claims(balancers, {**others, **values})
    is_random = RANDOM in faults
    for flag, is_invalid, problem in (
        ("--seed", seed is not None and not simulate, "requires --simulate"),
        ("--historical", historical and config, "cannot be combined with --config"),
        ("--fault random", is_random and not simulate, "requires --simulate"),
        ("--fault random", is_random and len({*faults}) > 1, "must be the only fault"),
        ("--repeats", is_random and repeats > 1, "use --schedules with --fault random"),
        ("--schedules", schedules is not None and not is_random, "requires --fault random"),
        ("--etcd", simulate and etcd is not None, "only the bundled server can be simulated"),
        ("--members", values.get("members") == 1 and not (faults or scenario), _NO_FOLLOWER),
        ("--fault", scenario and faults and not is_random, "cannot be combined with --scenario"),
    ):
        if is_invalid:
            raise ConfigError(flag, problem)
    scenarios = _built_in(faults, claims=claims) if scenario is None else [read_scenario(scenario)]
    if every_ms != EVERY_MS:
        scenarios = [each.with_interval(every_ms) for each in scenarios]
    scenarios = [schema.with_options(each, values) for each in scenarios]
    if is_random:
        count = SCHEDULES if schedules is None else schedules
        schema.integer(1, MAX_SCHEDULES).check("--schedules", count)
        scenarios = [random_schedule(scenarios[0], seed or 0, n + 1) for n in range(count)]
    binary = None if etcd is None else _find_binary(etcd)
    balancers = list(dict.fromkeys(balancers))
    plan = Plan(
        faults=scenarios,
        clients=_clients(balancers, config, claims=claims, historical=historical),
        repeats=repeats,
        checks_claims=claims,
        binary=binary,
        server=BUNDLED if binary is None else _server_name(binary),
        config="" if config is None else str(config),
        is_historical=historical or claims,
        seed=(seed or 0) if simulate else None,
        is_random=is_random,
        balancers=balancers,
    )
    for each in scenarios:
        schema.check_consistency(each)
        _check_mode(plan, each)
    _check_size(plan)
    return plan


def _check_claims(balancers: Sequence[str], others: Mapping[str, object]) -> None:
    for key, value in others.items():
        if value is not None:
            problem = "cannot be combined with --claims, whose expectations assume fixed settings"
            raise ConfigError(schema.flag(key), problem)
    if custom := [name for name in balancers if name not in presets.BY_NAME]:
        raise ConfigError("--claims", f"there are no claims about {custom[0]!r}; remove --claims")


def _check_mode(plan: Plan, scenario: Scenario) -> None:
    """Reject what only live runs, simulated runs or the bundled server can do."""
    if plan.binary is not None and scenario.has(Kind.SLOW_DISK):
        raise ConfigError(Kind.SLOW_DISK, "needs the bundled server; remove --etcd")
    if plan.is_simulated and scenario.has(Kind.ROLLING_DEFRAG):
        problem = "cannot be simulated, because it takes no virtual time; remove --simulate"
        raise ConfigError(Kind.ROLLING_DEFRAG, problem)
    if not plan.is_simulated and scenario.cluster.via is Via.GRPC_BALANCER:
        raise ConfigError("via", "grpc-balancer exists only in the simulation; add --simulate")
    if plan.is_simulated and any(c.settings.get("transport") == "grpcio" for c in plan.clients):
        raise ConfigError("transport", "grpcio cannot be simulated; remove it or --simulate")
    if plan.is_random and not scenario.has_requests:
        raise ConfigError("--fault random", "compares requests; remove workload.watch_only")
    if scenario.is_fleet:
        _check_fleet(plan, scenario)


def _check_fleet(plan: Plan, scenario: Scenario) -> None:
    if plan.is_random:
        raise ConfigError("--fault random", "runs one client per policy; remove workload.clients")
    if scenario.thresholds.connections_per_client is not None and any(
        client.uses_grpcio for client in plan.clients
    ):
        problem = "cannot be judged, because grpcio's connections are not counted"
        raise ConfigError("thresholds.connections_per_client", problem)
    if plan.is_simulated:
        return
    key, clients = f"{scenario.name}: workload.clients", scenario.workload.clients
    if clients > schema.MAX_LIVE_FLEET:
        limit = f"must be at most {schema.MAX_LIVE_FLEET:,} without --simulate"
        raise ConfigError(key, f"{limit}; got {clients:,}")
    system.raise_open_file_limit()  # the members and the workers inherit it
    # A proxy has two sockets per connection, and so has a client that replaces one.
    needed = 2 * clients * scenario.cluster.members + 100
    if 0 <= (available := system.soft_limit("RLIMIT_NOFILE")) < needed:
        problem = f"{clients:,} clients need {needed:,} open files, but the limit is {available:,}"
        raise ConfigError(key, f"{problem}; raise it with ulimit -n, or add --simulate")


def _requests(scenario: Scenario) -> float:
    """Estimate the number of one policy's requests."""
    return scenario.workload.total_rate * scenario.load_seconds()


def _check_size(plan: Plan) -> None:
    requests, clients = [_requests(each) for each in plan.faults], len(plan.clients)
    sender = "fleet" if plan.faults[0].is_fleet else "client"
    written = max(
        _requests(each)
        * each.workload.value_size
        * (each.workload.write_ratio * clients if each.has_requests else 1)
        for each in plan.faults
    )
    for amount, limit, unit, factor in (
        (max(requests), MAX_CLIENT_REQUESTS, f"requests per {sender} and run", "the duration"),
        (sum(requests) * clients * plan.repeats, MAX_REQUESTS, "requests", "the number of runs"),
        (written / 2**20, MAX_WRITTEN_MB, "MiB of writes per run", "the value size"),
    ):
        if amount > limit:
            problem = f"{amount:,.0f} {unit} exceed the limit of {limit:,}"
            raise ConfigError("workload", f"{problem}; lower the rate or {factor}")


def _built_in(names: Sequence[str], *, claims: bool) -> list[Scenario]:
    known = {**catalog.BY_NAME, RANDOM: DEFAULT_BASE}
    for name in names:
        schema.choice(known).check("--fault", name)
        if claims and known[name] not in catalog.WITH_CLAIMS:
            raise ConfigError("--fault", f"there are no claims about {name}; remove --claims")
    chosen = [known[name] for name in dict.fromkeys(names)]
    if claims:
        return chosen or list(catalog.WITH_CLAIMS)
    return [catalog.for_comparison(each) for each in chosen or catalog.DEFAULT]


def _clients(
    names: Sequence[str], config: PathLike | None, *, claims: bool, historical: bool
) -> list[ClientSpec]:
    if len(names) > MAX_CLIENTS:
        raise ConfigError("--balancer", f"at most {MAX_CLIENTS} can run together; got {len(names)}")
    if config is not None:
        return presets.from_file(config, names)
    if claims:
        return [presets.named(name) for name in names or presets.BY_NAME]
    client = presets.named if historical else presets.with_defaults
    return [client(name) for name in names or presets.POLICY_NAMES]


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
