"""The exact signatures are visible to type checkers, and the manual's first examples pass mypy."""

import json
import os
import re
import subprocess
import sys
from pathlib import Path

import pytest

from tests.support.paths import ROOT

pytestmark = pytest.mark.slow

CHECKED = Path(__file__).with_name("typing_of_both_clients.py")
TYPED_PAGES = (
    "README.md",
    "docs/index.md",
    "docs/getting-started/quickstart.md",
    "docs/client/operations.md",
    "docs/client/typing.md",
)
PYTHON_BLOCK = re.compile(r"^```python\n(.*?)^```$", re.MULTILINE | re.DOTALL)


def assert_mypy_passes(*arguments: str | Path) -> None:
    no_cache = f"--cache-dir={os.devnull}"  # a concurrent mypy may have locked the shared one
    done = subprocess.run(
        [sys.executable, "-m", "mypy", "--strict", "--config-file", "", no_cache, *arguments],
        cwd=ROOT,
        env={"MYPYPATH": str(ROOT / "src"), "PATH": "/usr/bin:/bin"},
        capture_output=True,
        text=True,
        check=False,
    )
    assert done.returncode == 0, done.stdout + done.stderr


def examples_of(page: str) -> str:
    """Return a page's Python blocks as one module, with the page's line numbers."""
    text = (ROOT / page).read_text()
    blocks = list(PYTHON_BLOCK.finditer(text))
    assert blocks, f"{page} has no Python example"
    code = "import etcd_pinwheel; etcd: etcd_pinwheel.Client"  # the open client that pages assume
    for block in blocks:
        code += "\n" * (text.count("\n", 0, block.start(1)) - code.count("\n")) + block[1]
    return code


@pytest.mark.timeout(300)
def test_mypy_sees_the_signatures() -> None:
    """A signature that became Any would leave the file's ``type: ignore`` unused: an error."""
    assert_mypy_passes(CHECKED)


@pytest.mark.timeout(300)
def test_the_examples_in_the_manual_pass_mypy(tmp_path: Path) -> None:
    """Examples may omit annotations, but the bodies of their functions are still checked."""
    for page in TYPED_PAGES:
        (tmp_path / re.sub(r"\W", "_", page)).with_suffix(".py").write_text(examples_of(page))
    assert_mypy_passes("--allow-untyped-defs", "--allow-untyped-calls", tmp_path)


@pytest.mark.timeout(300)
def test_pyright_sees_the_signatures() -> None:
    done = subprocess.run(
        [sys.executable, "-m", "basedpyright", "--outputjson", str(CHECKED)],
        cwd=ROOT,
        capture_output=True,
        text=True,
        check=False,
    )
    report = json.loads(done.stdout)
    assert report["summary"]["filesAnalyzed"] >= 1
    assert [
        entry["message"]
        for entry in report["generalDiagnostics"]
        if entry["severity"] == "error" and entry["file"].endswith(CHECKED.name)
    ] == []
