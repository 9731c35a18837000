"""tooz's own tests judge the driver."""

import json
import os
import subprocess
import sys
from importlib.metadata import version
from pathlib import Path

import pytest

from etcd_pinwheel.server_stub.local import LocalMember
from tests.support.real_etcds import ETCD

pytestmark = [pytest.mark.process, pytest.mark.timeout(300)]

TESTS = 86
"""Those of tooz 9.2."""
SKIPPED = {
    # It calls a private method, of three drivers that it names
    "test_watch_join_group_disappear": (
        "This test only works with coordinators that have the ability to destroy groups."
    ),
}


@pytest.mark.timing
@pytest.mark.parametrize(
    "binary",
    [pytest.param(ETCD, id="etcd", marks=pytest.mark.real_etcd), pytest.param(None, id="bundled")],
)
def test_the_tests_of_tooz_pass(binary: Path | None) -> None:
    with LocalMember("--unsafe-no-fsync", binary=binary) as member:
        finished = subprocess.run(
            [sys.executable, Path(__file__).with_name("tooz_suite.py")],
            env=os.environ | {"TOOZ_TEST_URL": f"etcd-pinwheel://{member.endpoint}"},
            capture_output=True,
            text=True,
            timeout=240,
        )
    assert finished.returncode == 0, finished.stderr
    report = json.loads(finished.stdout)
    assert not report["failed"], "\n".join(map("\n".join, report["failed"].items()))
    assert report["skipped"] == SKIPPED
    assert report["ran"] == TESTS, f"tooz {version('tooz')} has other tests: count them again"
