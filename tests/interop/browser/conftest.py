"""Debian's Chromium, through Playwright. What the browser's log says fails the test."""

from __future__ import annotations

import shutil

import pytest
from playwright.sync_api import expect, sync_playwright

from tests.support.console.fixtures import etcd, own_notes, served, shared
from tests.support.console.served_console import steady_cluster
from tests.support.node_packages import with_packages

__all__ = ["etcd", "own_notes", "served", "shared"]

PROGRAMS = ("chromium-headless-shell", "chromium", "google-chrome")
"""The first draws no window around each page, which takes as long as the page itself."""
PATIENCE_MS = 45_000
SETTLED = """() => Promise.allSettled(document.getAnimations().filter(
    (each) => each instanceof CSSTransition).map((each) => each.finished))"""
"""Waits until no colour changes any more."""
QUIET = ("--disable-background-networking", "--disable-component-update", "--disable-sync")
NAMES = "--host-resolver-rules=MAP shop.example 127.0.0.1"

expect.set_options(timeout=PATIENCE_MS)


@pytest.fixture(params=["etcd"])
def make(request):
    """Test the page with etcd only. The shop and failure tests cover both servers."""
    return request.param


@pytest.fixture
def console_cluster(shared, make):
    return shared(steady_cluster, make)


@pytest.fixture(scope="module")
def chromium():
    """A browser for the tests of one module: while it runs, this thread has an event loop."""
    path = next(filter(None, map(shutil.which, PROGRAMS)), None)
    if path is None:
        pytest.skip("needs Chromium")
    with sync_playwright() as playwright:
        browser = playwright.chromium.launch(executable_path=path, args=[*QUIET, NAMES])
        yield browser
        browser.close()


@pytest.fixture
def open_page(chromium, served):
    """Return a function that opens a view of ``served``, with the browser's size, colours, ..."""
    contexts, problems, expected = [], [], []

    def opened(view="", *, url=None, width=1280, theme="light", language="en", **options):
        # Without a GPU, the endless animations take half a core and starve a loaded renderer
        options.setdefault("reduced_motion", "reduce")
        context = chromium.new_context(viewport={"width": width, "height": 900}, **options)
        context.set_default_timeout(PATIENCE_MS)
        contexts.append(context)
        choices = f"localStorage.theme ??= '{theme}'; localStorage.language ??= '{language}'"
        context.add_init_script(choices)
        page = context.new_page()
        page.on("console", lambda message: problems.append(f"{message.type}: {message.text}"))
        page.on("pageerror", lambda error: problems.append(str(error)))
        page.goto(f"{url or served.url}#/{view}")
        return page

    opened.expects = expected.append  # a problem with this text
    yield opened
    for context in contexts:
        context.close()
    assert [each for each in problems if not any(text in each for text in expected)] == []


@pytest.fixture(scope="session")
def axe(tmp_path_factory):
    """Return a function that has axe look at a page, and returns what it finds."""
    folder = with_packages(tmp_path_factory.mktemp("axe"), "axe-core@4.14.1")
    script = (folder / "axe-core" / "axe.min.js").read_text()

    def found(page):
        if not page.evaluate("() => 'axe' in window"):
            page.evaluate(script)
        page.evaluate(SETTLED)
        result = page.evaluate("() => axe.run({resultTypes: ['violations']})")
        return [
            f"{each['id']}: {node['html'][:200]}"
            for each in result["violations"]
            for node in each["nodes"]
        ]

    return found
