"""The servers of these tests, ours and a real etcd as for the client's, and the examples."""

import os
import subprocess
import sys
from collections.abc import Callable
from pathlib import Path

import pytest

from etcd_pinwheel.server_stub.local import LocalMember
from tests.support.examples import EXAMPLES


@pytest.fixture
def run_example(server: LocalMember) -> Callable[..., str]:
    """Run an example with the server as its etcd, and return what it prints."""

    def run(*command: str | Path, **environ: str) -> str:
        variables = {**os.environ, "ETCD_PINWHEEL_ENDPOINTS": server.endpoint, **environ}
        ran = subprocess.run(
            [sys.executable, "-W", "error", *command],
            cwd=EXAMPLES / "operations",
            env=variables,
            capture_output=True,
            text=True,
            timeout=60,
            check=False,
        )
        assert (ran.stderr, ran.returncode) == ("", 0)
        return ran.stdout

    return run
