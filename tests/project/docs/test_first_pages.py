"""The examples that a new user copies first pass mypy."""

from __future__ import annotations

import re
import subprocess
import sys
from pathlib import Path

import pytest

from tests.support.paths import ROOT

PAGES = ("README.md", "docs/index.md", "docs/getting-started/quickstart.md")


@pytest.mark.slow
@pytest.mark.timeout(300)
def test_the_examples_pass_mypy(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("MYPYPATH", str(ROOT / "src"))
    for page in map(ROOT.joinpath, PAGES):
        blocks = re.findall(r"```python\n(.*?)```", page.read_text("utf-8"), re.DOTALL)
        assert blocks, page
        (tmp_path / f"{page.stem}.py").write_text("\n".join(blocks), "utf-8")
    command = [sys.executable, "-m", "mypy", "--strict", "--config-file", "", "."]
    result = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, check=False)
    assert result.returncode == 0, result.stdout + result.stderr
