"""Durations and sizes as Go writes them."""

import pytest

from etcd_pinwheel.base.text.go_syntax import duration_text
from etcd_pinwheel.cli.output.amounts import size


@pytest.mark.parametrize(
    ("seconds", "text"),
    [
        (0, "0s"),
        (1e-9, "1ns"),
        (1.5e-6, "1.5µs"),
        (0.012345678, "12.345678ms"),
        (0.1, "100ms"),
        (1, "1s"),
        (1.000409701, "1.000409701s"),
        (62.5, "1m2.5s"),
        (3600, "1h0m0s"),
    ],
)
def test_durations(seconds, text):
    assert duration_text(seconds) == text


@pytest.mark.parametrize(
    ("size_bytes", "text"),
    [
        (0, "0 B"),
        (9, "9 B"),
        (999, "999 B"),
        (1_000, "1.0 kB"),
        (20_480, "20 kB"),
        (1_249_999, "1.2 MB"),
        (2_147_483_648, "2.1 GB"),
    ],
)
def test_sizes(size_bytes, text):
    assert size(size_bytes) == text
