"""The blocking client is what client/regenerate.py makes of the asyncio client."""

import subprocess
import sys

from tests.support.paths import ROOT


def test_the_blocking_client_is_up_to_date() -> None:
    command = [sys.executable, ROOT / "client" / "regenerate.py", "--check"]
    done = subprocess.run(command, capture_output=True, text=True, timeout=60)
    assert done.returncode == 0, done.stdout + done.stderr
