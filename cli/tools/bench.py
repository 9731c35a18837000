"""``pinwheel bench``: benchmarks that start their own local clusters."""

from __future__ import annotations

from pathlib import Path

import click

from ...extras import install
from ..exits import BadArguments, Failure
from ..flags import FILE, LocalVerb, Verbs, typed_connection_flags
from ..local_policy import allow_local_import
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
    "--config", type=FILE, metavar="FILE", help="Use the client settings in this TOML file."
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
def failover(
    faults: tuple[str, ...],
    balancers: tuple[str, ...],
    config: str | None,
    etcd: str | None,
    repeats: int,
    output: Path | None,
    claims: bool,
) -> int:
    """Compare the balancing policies while a member fails.

    Prints failed requests, p99 latency and the longest outage for each policy and fault, and writes
    a chart and the raw results. The default run takes under a minute. The benchmark starts local
    clusters. To measure your own cluster, use 'pinwheel failover'.

    The exit code is 1 if a run could not be measured, or if the audit found a lost or duplicated
    write.

    \b
    Faults:
      hang, partition, kill-leader, kill-follower, black-hole, restart,
      learner, rolling-restart, rolling-defrag, hang-idle, black-hole-idle,
      partition-idle, pause-leader, stall, partition-serializable, zones,
      zones-far-leader, lag-idle
    """
    context = click.get_current_context()
    typed = typed_connection_flags(context)
    if ignored := sorted(typed - {"config"}):
        flag = f"--{ignored[0].replace('_', '-')}"
        raise BadArguments(f"{flag} does not apply: the benchmark starts its own clusters")
    try:
        from ...benchmarks.failover.benchmark import Benchmark
        from ...benchmarks.failover.clients import selected_policy
        from ...benchmarks.failover.plan import make_plan
        from ...server_stub import process  # noqa: F401 - fails here, not in each member
    except ModuleNotFoundError as missing:
        package = (missing.name or "").partition(".")[0]
        raise Failure(f"the benchmark requires {package}: {install('bench')}") from missing
    if config is None and "config" in typed:  # before the command, as in other commands
        config = context.ensure_object(dict)["config"]
    for name in (*balancers, config and selected_policy(config)):
        allow_local_import(name)
    plan = make_plan(
        faults=faults, balancers=balancers, config=config, etcd=etcd, repeats=repeats, claims=claims
    )
    with interrupt_on_shutdown():
        return Benchmark(plan, output).run()
