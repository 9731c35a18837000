"""Additional measures for particular faults, beyond those of the comparison table."""

from collections.abc import Iterator
from textwrap import fill
from typing import Final

from rich.table import Table
from rich.text import Text

from . import faults, fleet_measures, measures
from .comparison import cell, label, measured, new_table
from .measures import Measure
from .plan import Plan
from .results import Results
from .scenario import Scenario

FLEET_COLUMN: Final = 11
"""The width of a heading, so that a fleet's five leave room for the policy's name."""
_BY_KIND: Final = (measures.FAILED_PUT_RATE, measures.FAILED_GET_RATE)


def focus_measures(scenario: Scenario) -> tuple[Measure, ...]:
    workload = scenario.workload
    if scenario.is_fleet:
        return fleet_measures.MEASURES
    if workload.watch_only:
        return (measures.WORST_EVENT_DELAY,)
    if workload.compare_members:
        return measures.RELATIVE_LATENCIES
    if workload.serializable_reads:
        return (measures.BACKWARD_READS,)
    return _BY_KIND if scenario.faults == faults.PAUSE_LEADER.faults else ()


def focus_tables(plan: Plan, results: Results) -> Iterator[Table]:
    """Yield a table for each fault that has its own measures."""
    for fault, by_client in measured(plan, results):
        if chosen := focus_measures(fault):
            table = new_table(plan)
            table.add_column(fault.title, overflow="fold")
            for measure in chosen:
                heading = fill(measure.heading, FLEET_COLUMN) if fault.is_fleet else measure.heading
                table.add_column(heading, justify="right")
            for client, outcomes in by_client.items():
                cells = (cell(plan, measure, outcomes) for measure in chosen)
                table.add_row(Text(label(client)), *cells)
            yield table
