"""Takes the manual's screenshot of ``pinwheel console --demo``.

Install the fonts Inter and Noto Sans CJK first. Without the latter, the language switch is boxes.
"""

import shutil

from playwright.sync_api import sync_playwright

from tests.support.cli.running_console import console
from tests.support.paths import ROOT

PICTURE = ROOT / "docs" / "tools" / "console.png"
SETTLE_MS = 90_000
"""The time that the shop needs to build up a history."""

if __name__ == "__main__":
    with console("--demo") as running, sync_playwright() as playwright:
        browser = playwright.chromium.launch(
            executable_path=shutil.which("chromium-headless-shell") or shutil.which("chromium")
        )
        page = browser.new_page(viewport={"width": 1280, "height": 900}, locale="en-US")
        page.goto(running.address)
        page.get_by_role("link", name="Settings").click()
        page.get_by_role("link", name="checkout").click()
        page.wait_for_timeout(SETTLE_MS)
        page.screenshot(path=PICTURE)
        running.process.terminate()
        running.process.wait()
