"""A short run of the benchmark that traces a request through a cluster."""

from __future__ import annotations

import shutil

import pytest

from benchmarks.inside.run import measure
from tests.support.real_etcds import ETCD


@pytest.mark.process
@pytest.mark.skipif(shutil.which("tcpdump") is None, reason="tcpdump is not installed")
@pytest.mark.parametrize("make", ["etcd", "ours"])
def test_a_small_run(make: str) -> None:
    for typical in measure(ETCD if make == "etcd" else None, calls=12):
        assert sorted(typical.at) == list(typical.at)
        assert 0 < typical.at[0] < typical.at[-1] < typical.total
