"""The Prometheus text format as the Go client writes it, which tools that scrape etcd rely on.

Whole numbers have no ``.0``, labels and metrics are sorted by name, and a counter's name does not
have to end in ``_total``.
"""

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
    """A metric family, with one sample per label set."""

    name: str
    help: str
    kind: Literal["counter", "gauge", "histogram"]
    samples: list[tuple[str, float]] = field(default_factory=list)
    """The samples, each as its formatted name and labels, and its value."""

    def add(self, value: float, **labels: str) -> Family:
        """Add a sample and return ``self``."""
        self.samples.append((self.name + _format_labels(labels), value))
        return self

    def add_durations(self, durations: Latencies, **labels: str) -> Family:
        """Add a histogram's buckets, sum and count, and return ``self``."""
        count = 0.0
        for bound, count in durations.buckets():
            written = _format_labels(labels, f'le="{bound}"')
            self.samples.append((f"{self.name}_bucket{written}", count))
        written = _format_labels(labels)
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


def _format_labels(labels: Labels, *last: str) -> str:
    pairs = [f'{name}="{labels[name].translate(_ESCAPES)}"' for name in sorted(labels)]
    return f"{{{','.join([*pairs, *last])}}}" if pairs or last else ""


def _number(value: float) -> str:
    """Format a value. Whole numbers have no exponent, so that integer parsers can read them."""
    if abs(value) < _WHOLE_BELOW and value == int(value):
        return str(int(value))
    return go_number(value)
