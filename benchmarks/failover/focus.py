"""Additional measures for particular faults, beyond those of the comparison table."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import Final

from rich import box
from rich.table import Table
from rich.text import Text

from . import faults, measures
from .comparison import label, measured
from .measures import Measure
from .plan import Plan
from .results import Results

_BY_KIND: Final = (measures.FAILED_PUT_RATE, measures.FAILED_GET_RATE)
_WATCH: Final = (measures.WORST_EVENT_DELAY,)

FOCUS: Final[Mapping[str, tuple[Measure, ...]]] = {
    faults.PAUSE_LEADER.name: _BY_KIND,
    faults.ZONES.name: measures.RELATIVE_LATENCIES,
    faults.ZONES_FAR_LEADER.name: measures.RELATIVE_LATENCIES,
    faults.STALE_PARTITION.name: (measures.BACKWARD_READS,),
    **{fault.name: _WATCH for fault in faults.FAULTS if not fault.has_requests},
}


def focus_tables(plan: Plan, results: Results) -> Iterator[Table]:
    """Yield a table for each fault that has its own measures. Values are medians of the repeats."""
    for fault, by_client in measured(plan, results):
        if chosen := FOCUS.get(fault.name):
            table = Table(box=box.HORIZONTALS, show_edge=False, pad_edge=False)
            table.add_column(fault.title, overflow="fold")
            for measure in chosen:
                table.add_column(measure.name.capitalize(), justify="right")
            for client, outcomes in by_client.items():
                cells = (measure.median(measure.values(outcomes)) for measure in chosen)
                table.add_row(Text(label(client)), *cells)
            yield table
