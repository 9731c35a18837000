"""The generated protobuf modules match the .proto files."""

import subprocess
import sys

from tests.support.paths import ROOT


def test_generated_files_are_up_to_date() -> None:
    check = subprocess.run(
        [sys.executable, ROOT / "protos" / "regenerate.py", "--check"],
        capture_output=True,
        text=True,
        timeout=120,
    )
    assert check.returncode == 0, check.stdout + check.stderr
