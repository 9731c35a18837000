"""A short run of the benchmark that traces a request through a cluster."""

from __future__ import annotations

import shutil
from functools import partial

import pytest

from benchmarks.inside.run import measure
from etcd_pinwheel.server_stub.local import LocalCluster
from tests.support.real_etcds import ETCD


@pytest.mark.process
@pytest.mark.skipif(shutil.which("tcpdump") is None, reason="tcpdump is not installed")
@pytest.mark.parametrize("make", ["etcd", "ours"])
def test_a_small_run(make: str, monkeypatch: pytest.MonkeyPatch) -> None:
    # The benchmark needs one leader throughout, even if a member stalls
    stable = partial(LocalCluster, "--election-timeout=5000")
    monkeypatch.setattr("benchmarks.inside.run.LocalCluster", stable)
    for typical in measure(ETCD if make == "etcd" else None, calls=12):
        assert sorted(typical.at) == list(typical.at)
        assert 0 < typical.at[0] < typical.at[-1] < typical.total
