"""The demo succeeds, and its output fits 80 columns."""

import re
import subprocess
import sys

import pytest

from tests.support.paths import ROOT

DEMO = ROOT / "examples" / "demo"
SAID = (
    "kept alive, TTL 5 s",
    r"m\d, the leader, is killed +m\d leads after",
    "a follower, up to date after",
    "is_learner=True",
    "a voter after",
    "0 lost, 0 duplicated",
    "0 missed, in order, no duplicates",
    r'balancer="round_robin"\) +round_robin',
    r'\?balancer=pinned_multi"\) +pinned_multi',
    r'config="etcd.toml"\) +pinned_single',
    "ETCD_PINWHEEL_BALANCER=round_robin +round_robin",
)


@pytest.mark.slow
@pytest.mark.process
@pytest.mark.timeout(180)
def test_the_demo_runs() -> None:
    done = subprocess.run(
        [sys.executable, "-W", "error", str(DEMO)],
        capture_output=True,
        text=True,
        timeout=100,
        check=False,
    )
    assert (done.stderr, done.returncode) == ("", 0)
    for words in SAID:
        assert re.search(words, done.stdout), words
    assert max(map(len, done.stdout.splitlines())) <= 80
    assert done.stdout.count("\n- ") == 6, "one summary line for each part"
    assert done.stdout.endswith("  make bench-failover\n")
