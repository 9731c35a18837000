"""The comparison table: three measures for each fault and policy."""

from __future__ import annotations

from collections.abc import Iterator
from textwrap import wrap
from typing import Final

from rich import box
from rich.table import Table
from rich.text import Text

from .clients import ClientSpec
from .measures import FAILURE_RATE, OUTAGE, P99
from .plan import Plan
from .results import Outcome, Results
from .scenario import Scenario

MEASURES: Final = (FAILURE_RATE, P99, OUTAGE)
TITLE_WIDTH: Final = 29


def label(client: ClientSpec) -> str:
    """Return a client's name, with an asterisk if the user's configuration selects it."""
    return f"{client.name} *" if client.is_configured else client.name


def measured(
    plan: Plan, results: Results
) -> Iterator[tuple[Scenario, dict[ClientSpec, list[Outcome]]]]:
    """Yield each fault that has results, with the outcomes of each client."""
    for fault in plan.faults:
        outcomes = {client: results.of(fault.name, client.name) for client in plan.clients}
        if any(outcomes.values()):
            yield fault, outcomes


def new_table(plan: Plan) -> Table:
    """Return an empty table in the report's style, which labels simulated results."""
    title = f"Simulated, seed {plan.seed}" if plan.is_simulated else None
    return Table(
        title=title, title_justify="left", box=box.HORIZONTALS, show_edge=False, pad_edge=False
    )


def comparison_table(plan: Plan, results: Results) -> Table:
    """Return the table, which fits 80 columns. Values are medians of the repeats."""
    table = new_table(plan)
    table.add_column("Fault", no_wrap=True)
    table.add_column("Policy", overflow="fold")
    for measure in MEASURES:
        table.add_column(measure.name.replace(" ", "\n"), justify="right", no_wrap=True)
    for fault, by_client in measured(plan, results):
        if not fault.has_requests:
            continue
        # A long title continues in the rows below, and may be shortened.
        title = wrap(fault.title, TITLE_WIDTH, max_lines=len(by_client)) + [""] * len(by_client)
        for index, (client, outcomes) in enumerate(by_client.items()):
            cells = (measure.median(measure.values(outcomes)) for measure in MEASURES)
            table.add_row(title[index], Text(label(client)), *cells)
        table.add_section()
    return table
