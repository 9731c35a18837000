"""Prometheus' text format, written as Go's library does: programs read etcd's pages with it.

Whole numbers have no ``.0``, labels and metrics are in the order of their names, and a counter may
have any name.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field
from typing import Final, Literal

from ..latencies import Latencies, go_number

CONTENT_TYPE: Final = "text/plain; version=0.0.4; charset=utf-8"
_WHOLE_BELOW: Final = 2.0**53
"""Larger floating-point numbers are not exact."""
_ESCAPES: Final = str.maketrans({"\\": r"\\", "\n": r"\n", '"': r"\""})

Labels = Mapping[str, str]


@dataclass(slots=True)
class Family:
    """One metric, with a sample for each of its labels."""

    name: str
    help: str
    kind: Literal["counter", "gauge", "histogram"]
    samples: list[tuple[str, float]] = field(default_factory=list)
    """Each with its name and labels, as they are written."""

    def add(self, value: float, **labels: str) -> Family:
        """Add a value; return the family itself."""
        self.samples.append((self.name + _written(labels), value))
        return self

    def add_durations(self, durations: Latencies, **labels: str) -> Family:
        """Add the buckets of a histogram, their sum and their count; return the family itself."""
        count = 0.0
        for bound, count in durations.buckets():
            written = _written(labels, f'le="{bound}"')
            self.samples.append((f"{self.name}_bucket{written}", count))
        written = _written(labels)
        self.samples.append((f"{self.name}_sum{written}", durations.total_seconds))
        self.samples.append((f"{self.name}_count{written}", count))
        return self


def page(families: Iterable[Family]) -> bytes:
    """Return all metrics as text."""
    lines = []
    for family in sorted(families, key=lambda each: each.name):
        lines.append(f"# HELP {family.name} {family.help}")
        lines.append(f"# TYPE {family.name} {family.kind}")
        lines += [f"{name} {_number(value)}" for name, value in family.samples]
    return "\n".join([*lines, ""]).encode()


def _written(labels: Labels, *last: str) -> str:
    pairs = [f'{name}="{labels[name].translate(_ESCAPES)}"' for name in sorted(labels)]
    return f"{{{','.join([*pairs, *last])}}}" if pairs or last else ""


def _number(value: float) -> str:
    """Write a value so that programs that parse integers can read whole numbers of any size."""
    if abs(value) < _WHOLE_BELOW and value == int(value):
        return str(int(value))
    return go_number(value)
