"""``pinwheel bench``: benchmarks that start their own local clusters."""

from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

import click

from ...base.extras import install
from ...client.errors import ConfigError
from ..exits import BadArguments, Failure
from ..flags import FILE, LocalVerb, Verbs, completing, is_set_to_false, typed_connection_flags
from ..local_policy import allow_local_import
from ..output import stderr
from ..signals import interrupt_on_shutdown


class _LocalVerbs(Verbs):
    """A group whose commands start their own clusters."""

    connects = False


@click.group(cls=_LocalVerbs, short_help="Run a benchmark on local clusters.")
def bench() -> None:
    """Run a benchmark on local clusters."""


@bench.command(cls=LocalVerb, short_help="Compare the balancing policies while a member fails.")
@click.option(
    "--fault",
    "faults",
    multiple=True,
    metavar="NAME",
    help="Fault from the list above. Repeatable.  [default: hang, partition, kill-leader]",
)
@click.option(
    "--balancer",
    "balancers",
    multiple=True,
    metavar="NAME",
    help="Policy to run, as a name or module:attribute. Repeatable."
    "  [default: all four built-in policies]",
)
@click.option(
    "--config",
    type=FILE,
    metavar="FILE",
    help="Use the client settings in this TOML, YAML or JSON file.",
)
@click.option(
    "--historical",
    is_flag=True,
    help="Give each policy the keepalive settings of the clientv3 that it models, and a 3 s"
    " timeout.  [default: the client's default settings]",
)
@click.option("--etcd", type=FILE, help="Run this etcd binary instead of the bundled server.")
@click.option("--repeats", default=1, metavar="COUNT", show_default=True, help="Runs per fault.")
@click.option(
    "--output",
    type=click.Path(path_type=Path),
    metavar="DIR",
    help="Directory for the chart and the JSON results.  [default: results/failover-<time>]",
)
@click.option(
    "--claims", is_flag=True, help="Test the documented claims about each policy. Takes minutes."
)
@click.option("--members", type=int, metavar="COUNT", help="Cluster size, up to 9.  [default: 3]")
@click.option("--tls", is_flag=True, help="Connect the clients over TLS.")
@click.option("--auth", is_flag=True, help="Enable authentication with a password.")
@click.option(
    "--via",
    metavar="ROUTE",
    shell_complete=completing("direct", "dns", "load-balancer", "grpc-balancer"),
    help="Route to the members: direct, dns, load-balancer, or grpc-balancer (needs --simulate)."
    "  [default: direct]",
)
@click.option(
    "--rate",
    type=float,
    metavar="RATE",
    help="Requests per second for each client, up to 5000.  [default: 50]",
)
@click.option(
    "--duration",
    metavar="DURATION",
    help="Duration of each run's load, up to 1h.  [default: as long as the faults need]",
)
@click.option(
    "--write-ratio", type=float, metavar="SHARE", help="Share of puts, 0 to 1.  [default: 0.5]"
)
@click.option(
    "--value-size", type=int, metavar="BYTES", help="Size of a value, up to 1 MiB.  [default: 64]"
)
@click.option(
    "--scenario",
    type=FILE,
    metavar="FILE",
    help="TOML file with a cluster, a workload, faults and thresholds. Options override it.",
)
@click.option(
    "--print-scenario", is_flag=True, help="Print the first fault as a scenario file, and exit."
)
@click.option("--simulate", is_flag=True, help="Run in virtual time, with reproducible results.")
@click.option("--seed", type=int, metavar="SEED", help="Seed for --simulate.  [default: 0]")
@click.option(
    "--schedules",
    type=int,
    metavar="COUNT",
    help="Schedules that --fault random generates, up to 1000.  [default: 20]",
)
def failover(config: str | None, output: Path | None, print_scenario: bool, **options: Any) -> int:
    """Compare the balancing policies while a member fails.

    Prints failed requests, p99 latency and the longest outage for each policy and fault, and writes
    a chart and the raw results. The default run takes under a minute. The benchmark starts local
    clusters. To measure your own cluster, use 'pinwheel failover'.

    With 'clients' under [workload] in a scenario file, each policy runs a fleet. The report adds
    the time to recover, lost leases, and the RPCs, connections and logins per client.

    The exit code is 1 if a run could not be measured, or if the audit found a lost or duplicated
    write. It is 3 if a scenario's threshold was exceeded.

    \b
    Faults:
      hang, partition, kill-leader, kill-follower, black-hole, restart,
      learner, rolling-restart, rolling-restart-tls, rolling-defrag,
      hang-idle, black-hole-idle, partition-idle, pause-leader, stall,
      partition-serializable, zones, zones-far-leader, lag-idle,
      hang-load-balancer, slow-disk, move-leader, quorum-loss, random
    """
    config = _client_config(config)
    with _bench_extra():
        from ...benchmarks.failover.benchmark import Benchmark
        from ...benchmarks.failover.clients import selected_policy
        from ...benchmarks.failover.plan import make_plan
        from ...benchmarks.failover.schema import OPTIONS
        from ...server_stub import process  # noqa: F401 - fails here, not in each member
    for name in (*options["balancers"], config and selected_policy(config)):
        allow_local_import(name)
    overrides = {key: options.pop(key) for key in OPTIONS}
    for key in ("tls", "auth"):  # only an explicit --tls=false overrides the scenario
        overrides[key] = False if is_set_to_false(key) else overrides[key] or None
    with _policy_traceback():
        plan = make_plan(config=config, options=overrides, **options)
    if print_scenario:
        click.echo(plan.as_scenario_file(), nl=False)
        return 0
    with interrupt_on_shutdown():
        return Benchmark(plan, output).run()


@bench.command(cls=LocalVerb, short_help="Score a policy against round robin in simulated faults.")
@click.option(
    "--balancer",
    metavar="NAME",
    help="Policy to test, as a name or module:attribute."
    "  [default: that of --config, or health_aware]",
)
@click.option(
    "--config",
    type=FILE,
    metavar="FILE",
    help="Test the client settings in this TOML, YAML or JSON file.",
)
@click.option(
    "--only",
    multiple=True,
    metavar="TEXT",
    help="Run this group, or the cells whose name contains the text. Repeatable.",
)
@click.option("--seed", default=1, metavar="SEED", show_default=True, help="The first seed.")
@click.option(
    "--seeds", default=1, metavar="COUNT", show_default=True, help="Seeds to add up for each cell."
)
@click.option("--jobs", default=1, metavar="COUNT", show_default=True, help="Processes to use.")
@click.option("--no-baseline", is_flag=True, help="Skip round robin, to save time.")
@click.option("--blocking", is_flag=True, help="Test Client instead of AsyncClient. Takes longer.")
@click.option(
    "--json",
    "json_file",
    type=click.Path(path_type=Path),
    metavar="FILE",
    help="Write all results to this file.",
)
@click.option(
    "--compare",
    multiple=True,
    type=FILE,
    metavar="FILE",
    help="Print only what differs from this --json file. Pass two to compare them without a run.",
)
@click.option("--list", "lists_cells", is_flag=True, help="List the cells, and exit.")
def scoreboard(config: str | None, balancer: str | None, **options: Any) -> int:
    """Score a policy or your settings against round robin in simulated faults.

    Each cell is a fault, a load and a timeout. The tested client and a baseline, round_robin
    without pings, make the same calls in virtual time. A cell is lost if the tested client fails
    over 3 percentage points more calls than the baseline, or loses more leases or events.

    The exit code is 1 if a cell was lost or could not be measured. All cells take a few minutes of
    CPU time per seed.

    \b
    Groups:
      degraded, overload, failover, watches, leases, nat, zones, learners,
      values, proxies, passwords, fleets, idle
    """
    config = _client_config(config)
    with _bench_extra():
        from ...benchmarks.failover.clients import selected_policy
        from ...benchmarks.scoreboard.command import run_command, tested_client
        from ...server_stub import process  # noqa: F401 - fails here, not in each cell
    allow_local_import(balancer)
    allow_local_import(config and selected_policy(config))
    with _policy_traceback():
        client = tested_client(config, balancer)
    with interrupt_on_shutdown():
        return run_command(client, **options)


def _client_config(config: str | None) -> str | None:
    """Return the file of ``--config``, and reject the other connection flags."""
    context = click.get_current_context()
    typed = typed_connection_flags(context)
    if ignored := sorted(typed - {"config"}):
        flag = f"--{ignored[0].replace('_', '-')}"
        raise BadArguments(f"{flag} does not apply: the benchmark starts its own clusters")
    if config is None and "config" in typed:  # before the command, as in other commands
        config = context.ensure_object(dict)["config"]
    return config


@contextmanager
def _bench_extra() -> Iterator[None]:
    """Report a failed import as a missing extra."""
    try:
        yield
    except ModuleNotFoundError as missing:
        package = (missing.name or "").partition(".")[0]
        raise Failure(f"the benchmark requires {package}: {install('bench')}") from missing


@contextmanager
def _policy_traceback() -> Iterator[None]:
    """Print the traceback of a custom policy that could not be built."""
    try:
        yield
    except ConfigError as error:
        for line in "".join(getattr(error, "__notes__", ())).splitlines():
            stderr.notice(line)
        raise
