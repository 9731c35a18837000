"""``pinwheel console --demo`` installed from the wheel."""

import subprocess
import sys

import pytest
from playwright.sync_api import expect

from tests.support.cli.running_console import console
from tests.support.plugins.builds import prebuilt
from tests.support.wheels import build_wheel

pytestmark = pytest.mark.process

MARK = "/* from the wheel */"


@prebuilt
def marked_installation(directory):
    """The installed wheel. A mark in one file proves that this copy is served."""
    installed = directory / "installed"
    pip = [sys.executable, "-m", "pip", "install", "--no-deps", "--no-index", "--no-compile"]
    subprocess.run([*pip, "-t", installed, build_wheel(directory)], check=True, capture_output=True)
    with (installed / "etcd_pinwheel" / "console" / "page" / "ui.js").open("a") as file:
        file.write(MARK)
    return installed


@pytest.fixture
def served(marked_installation, tmp_path, monkeypatch):
    """The demo, outside the checkout."""
    monkeypatch.chdir(tmp_path)
    with console("--demo", PYTHONPATH=str(marked_installation), TMPDIR=str(tmp_path)) as running:
        yield running
        running.process.terminate()
        running.process.wait(20)


def test_the_page_opens(open_page, served):
    page = open_page(url=served.address)
    expect(page.get_by_role("heading", level=1)).to_contain_text("Healthy")
    expect(page.get_by_text("Outages in this demo are staged")).to_be_visible()
    assert page.evaluate("async () => (await fetch('ui.js')).text()").endswith(MARK)
    page.get_by_role("link", name="Settings").click()
    expect(page.get_by_role("heading", level=1)).to_contain_text("billing uses release 1.")
