"""A short run of the benchmark that traces a request through a cluster."""

import shutil
import signal
import subprocess
from functools import partial
from unittest import mock

import pytest

from benchmarks.operations.request_paths.capture import CLIENT, capturing
from benchmarks.operations.request_paths.run import measure
from benchmarks.operations.request_paths.steps import VALUE_BYTES
from etcd_pinwheel import Client
from etcd_pinwheel.server_stub.local import LocalCluster
from tests.support.real_etcds import ETCD

pytestmark = pytest.mark.skipif(shutil.which("tcpdump") is None, reason="tcpdump is not installed")


@pytest.mark.timing
@pytest.mark.process
@pytest.mark.parametrize("server_kind", ["etcd", "bundled"])
def test_a_small_run(server_kind: str, monkeypatch: pytest.MonkeyPatch) -> None:
    # The benchmark needs one leader throughout, even if a member stalls
    stable = partial(LocalCluster, "--election-timeout=5000")
    monkeypatch.setattr("benchmarks.operations.request_paths.run.LocalCluster", stable)
    results = list(measure(ETCD if server_kind == "etcd" else None, calls=12))
    assert results
    for typical in results:
        assert sorted(typical.at) == list(typical.at)
        assert 0 < typical.at[0] < typical.at[-1] < typical.total


def capture_while_tcpdump_is_stopped(puts):
    started, popen = [], subprocess.Popen

    def start(*arguments, **options):
        started.append(popen(*arguments, **options))
        return started[-1]

    with (
        LocalCluster(size=1, processes=True) as cluster,
        Client(cluster.endpoints) as etcd,
        mock.patch("subprocess.Popen", start),
        capturing(cluster) as capture,
    ):
        [tcpdump] = started
        tcpdump.send_signal(signal.SIGSTOP)
        try:
            for _ in range(puts):
                etcd.put("key", b"v" * VALUE_BYTES)
        finally:
            tcpdump.send_signal(signal.SIGCONT)
    return capture.messages


def test_no_packet_is_lost_while_tcpdump_stalls():
    messages = capture_while_tcpdump_is_stopped(puts=200)
    puts = [each for each in messages if each.sender == CLIENT and each.size > VALUE_BYTES]
    assert len(puts) >= 200  # TCP may retransmit some


def test_lost_packets_are_reported(monkeypatch):
    monkeypatch.setattr("benchmarks.operations.request_paths.capture.BUFFER_KIB", 16)
    with pytest.raises(SystemExit, match=r"the kernel dropped [1-9]\d* packets"):
        capture_while_tcpdump_is_stopped(puts=200)
