"""The comparison table: three measures for each fault and policy."""

import re
from collections.abc import Iterator, Sequence
from itertools import zip_longest
from textwrap import wrap
from typing import Final

from rich import box
from rich.table import Table
from rich.text import Text

from .clients import ClientSpec
from .measures import FAILURE_RATE, OUTAGE, P99, Measure
from .plan import Plan
from .results import Outcome, Results
from .scenario import Scenario

MEASURES: Final = (FAILURE_RATE, P99, OUTAGE)
TITLE_WIDTH: Final = 29
NAME_WIDTH: Final = 24


def label(client: ClientSpec) -> str:
    """Return a client's name, with an asterisk if the user's configuration selects it."""
    return f"{client.name} *" if client.is_configured else client.name


def label_lines(client: ClientSpec) -> list[str]:
    """Break a long label into lines, but never inside a word or a version number."""
    lines = [""]
    for part in re.split(r"(?<=[.:_/@ ])(?![\d*])", label(client)):
        if lines[-1] and len(lines[-1] + part) > NAME_WIDTH:
            lines.append("")
        lines[-1] += part
    return [line.rstrip() for line in lines]


def measured(
    plan: Plan, results: Results
) -> Iterator[tuple[Scenario, dict[ClientSpec, list[Outcome]]]]:
    """Yield each fault that has results, with the outcomes of each client."""
    for fault in plan.faults:
        outcomes = {client: results.of(fault.name, client.name) for client in plan.clients}
        if any(outcomes.values()):
            yield fault, outcomes


def cell(plan: Plan, measure: Measure, outcomes: Sequence[Outcome]) -> str:
    """Format the median of the repeats, or the worst one, which is what thresholds judge."""
    values = measure.values(outcomes)
    return measure.text(max(values)) if values and plan.has_thresholds else measure.median(values)


def new_table(plan: Plan) -> Table:
    """Return an empty table in the report's style, which names the origin of its results."""
    mode = f"Simulated, seed {plan.seed}, with" if plan.is_simulated else "With"
    title = None if plan.is_external else Text(f"{mode} {plan.describe_settings()}")
    return Table(
        title=title, title_justify="left", box=box.HORIZONTALS, show_edge=False, pad_edge=False
    )


def comparison_table(plan: Plan, results: Results) -> Table:
    """Return the table, which fits 80 columns."""
    table = new_table(plan)
    table.add_column("Fault", max_width=TITLE_WIDTH, overflow="fold")
    table.add_column("Policy", no_wrap=True)
    for measure in MEASURES:
        table.add_column(measure.name.replace(" ", "\n"), justify="right", no_wrap=True)
    for fault, by_client in measured(plan, results):
        if not fault.has_requests:
            continue
        lines: list[list[str]] = []
        for client, outcomes in by_client.items():
            first, *rest = (part for line in label_lines(client) for part in wrap(line, NAME_WIDTH))
            lines.append([first, *(cell(plan, measure, outcomes) for measure in MEASURES)])
            lines += [[part] for part in rest]
        columns = zip_longest(*lines, fillvalue="")
        table.add_row(Text(fault.title), *(Text("\n".join(column)) for column in columns))
        table.add_section()
    return table
