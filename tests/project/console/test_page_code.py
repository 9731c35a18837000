"""The page's own code, as its compiler sees it."""

import subprocess
from pathlib import Path

from tests.support.node_packages import with_packages
from tests.support.paths import ROOT
from tests.support.plugins.builds import prebuilt

HERE = Path(__file__).parent


@prebuilt
def page_tools(directory):
    return with_packages(directory, "typescript@5.9.3", "prettier@3.10.3")


def test_the_page_code_type_checks(page_tools):
    """It finds names that do not exist, and arguments that make no sense."""
    compiler = page_tools / "typescript" / "bin" / "tsc"
    command = ["node", compiler, "--project", HERE / "tsconfig.json"]
    told = subprocess.run(command, capture_output=True, text=True, cwd=ROOT, check=False).stdout
    errors = [line for line in told.splitlines() if "error TS" in line]
    assert [line for line in errors if "console/page/vendor/" not in line] == []


def test_the_page_code_is_formatted(page_tools):
    """``npx prettier`` with the same arguments, and ``--write``, formats it."""
    prettier = page_tools / "prettier" / "bin" / "prettier.cjs"
    pages = ["console/page/**/*.{js,css}", "!console/page/vendor/**"]
    command = ["node", prettier, "--config", HERE / "prettier.json", "--list-different", *pages]
    told = subprocess.run(command, capture_output=True, text=True, cwd=ROOT, check=False)
    assert (told.stdout, told.stderr) == ("", "")
