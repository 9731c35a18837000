"""The ZooKeeper benchmark: its tables, and an ensemble that loses its leader."""

import os
from pathlib import Path

import psutil
import pytest

from benchmarks.operations.zookeeper import coordination, outages, servers
from benchmarks.operations.zookeeper.outages import Outage


def test_the_tables_compare_etcd_with_zookeeper() -> None:
    found = coordination.table({"etcd": [{"a write": 0.5}], "ZooKeeper": [{"a write": 2.0}]})
    assert found.rows == [("a write", "0.50 ms", "2.0 ms", "4.00")]
    failed = outages.table({"etcd": {"the leader hangs": [Outage(1.0, 50, 0), Outage(2.0, 60, 0)]}})
    assert [row[1] for row in failed.rows] == ["1.5 (2)", "55 (60)", "0 (0)"]


def test_servers_that_never_become_ready_are_stopped(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    java = tmp_path / "java"
    java.write_text("#!/bin/sh\nexec sleep 60\n")
    java.chmod(0o755)
    monkeypatch.setenv("PATH", f"{tmp_path}:{os.environ['PATH']}")
    monkeypatch.setattr(servers, "START_SECONDS", 0.0)
    before = set(psutil.Process().children())  # those of earlier tests may exit meanwhile
    with pytest.raises(TimeoutError, match="did not start serving"), servers.zookeeper(1):
        pass
    assert set(psutil.Process().children()) <= before
