"""Fixtures that drive Chromium through Playwright. Any browser console message fails the test."""

import shutil

import pytest
from playwright.sync_api import expect, sync_playwright

from tests.support.console.fixtures import etcd, own_notes, served, shared
from tests.support.console.served_console import steady_cluster
from tests.support.node_packages import with_packages
from tests.support.plugins.builds import prebuilt

__all__ = ["etcd", "own_notes", "served", "shared"]

PROGRAMS = ("chromium-headless-shell", "chromium", "google-chrome")
"""The headless shell comes first, because drawing a window takes as long as the page itself."""
TIMEOUT_MS = 45_000
SETTLED = """() => Promise.allSettled(document.getAnimations().filter(
    (each) => each instanceof CSSTransition).map((each) => each.finished))"""
"""A script that waits for color transitions to finish."""
QUIET = ("--disable-background-networking", "--disable-component-update", "--disable-sync")
NAMES = "--host-resolver-rules=MAP shop.example 127.0.0.1"

expect.set_options(timeout=TIMEOUT_MS)


@pytest.fixture(params=["etcd"])
def server_kind(request):
    """Test the page with etcd only. The shop and failure tests cover both servers."""
    return request.param


@pytest.fixture
def console_cluster(shared, server_kind):
    return shared(steady_cluster, server_kind)


@pytest.fixture(scope="module")
def chromium():
    """One browser per module, because Playwright runs an event loop in this thread."""
    path = next(filter(None, map(shutil.which, PROGRAMS)), None)
    if path is None:
        pytest.skip("needs Chromium")
    with sync_playwright() as playwright:
        browser = playwright.chromium.launch(executable_path=path, args=[*QUIET, NAMES])
        yield browser
        browser.close()


@pytest.fixture
def open_page(chromium, served):
    """Return a function that opens a view of ``served`` with a given size, theme and language."""
    contexts, problems, expected = [], [], []

    def opened(
        view="", *, url=None, width=1280, height=900, theme="light", language="en", **options
    ):
        # Without a GPU, the endless animations take half a core and starve a loaded renderer
        options.setdefault("reduced_motion", "reduce")
        context = chromium.new_context(viewport={"width": width, "height": height}, **options)
        context.set_default_timeout(TIMEOUT_MS)
        contexts.append(context)
        choices = f"localStorage.theme ??= '{theme}'; localStorage.language ??= '{language}'"
        context.add_init_script(choices)
        page = context.new_page()
        page.on("console", lambda message: problems.append(f"{message.type}: {message.text}"))
        page.on("pageerror", lambda error: problems.append(str(error)))
        page.goto(f"{url or served.url}#/{view}")
        return page

    opened.expects = expected.append  # allow console messages that contain this text
    yield opened
    for context in contexts:
        context.close()
    assert [each for each in problems if not any(text in each for text in expected)] == []


@prebuilt
def axe_script(directory):
    return (with_packages(directory, "axe-core@4.14.1") / "axe-core" / "axe.min.js").read_text()


@pytest.fixture(scope="session")
def axe(axe_script):
    """Return a function that runs axe on a page and returns the violations."""

    def found(page):
        if not page.evaluate("() => 'axe' in window"):
            page.evaluate(axe_script)
        page.evaluate(SETTLED)
        result = page.evaluate("() => axe.run({resultTypes: ['violations']})")
        return [
            f"{each['id']}: {node['html'][:200]}"
            for each in result["violations"]
            for node in each["nodes"]
        ]

    return found
