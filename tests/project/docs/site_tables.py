"""Layout check for the tables and the top navigation of the built documentation site.

    python tests/project/docs/site_tables.py build/site

On desktops, every table must fit the content column. On phones, a wide table must scroll inside
its own box with a visible scrollbar. The page itself must never scroll horizontally.
The check is skipped if Chromium is not installed.
"""

import argparse
import shutil
import sys
from collections.abc import Iterator
from pathlib import Path

from playwright.sync_api import Page, sync_playwright

BROWSERS = ("chromium-headless-shell", "chromium", "google-chrome")
BROWSER_FLAGS = ("--disable-background-networking", "--disable-component-update", "--disable-sync")
PHONE_WIDTH = 390
WIDTHS = (1280, 1440, PHONE_WIDTH)

# Navigating to every page and running the theme's JavaScript would take most of the run time.
# Instead, swap each page's content into one document and add the wrappers that the theme would add.
SHOW_PAGE = """(html) => {
    const parsed = new DOMParser().parseFromString(html, "text/html");
    document.querySelector(".md-container").replaceWith(parsed.querySelector(".md-container"));
    for (const table of document.querySelectorAll("article table:not([class])")) {
        const box = document.createElement("div");
        box.className = "md-typeset__scrollwrap";
        box.innerHTML = '<div class="md-typeset__table"></div>';
        table.replaceWith(box);
        box.firstChild.append(table);
    }
}"""

FIND_PROBLEMS = """(isPhone) => {
    const problems = [];
    const overflow = (element) => element.scrollWidth - element.clientWidth;
    const requireFit = (name, pixels) => {
        if (pixels > 1) problems.push(`${name} is ${Math.round(pixels)} px too wide`);
    };
    requireFit("the page", overflow(document.documentElement));
    requireFit("the top navigation", overflow(document.querySelector(".md-tabs__list")));
    const columnEnd = document.querySelector("article").getBoundingClientRect().right;
    for (const table of document.querySelectorAll("article table:not([class])")) {
        const headers = [...table.rows[0].cells].map((cell) => cell.textContent);
        const name = `table "${headers.join(" | ")}"`;
        const box = table.closest(".md-typeset__scrollwrap");
        requireFit(`the box of ${name}`, box.getBoundingClientRect().right - columnEnd);
        requireFit(`the content of ${name}`, overflow(table));
        if (!isPhone) {
            requireFit(name, overflow(box));
        } else if (overflow(box) > 1 && box.offsetHeight === box.clientHeight) {
            problems.push(`${name} has no visible scrollbar`);
        }
    }
    return problems;
}"""


def layout_problems(page: Page, paths: list[Path]) -> Iterator[str]:
    """Yield the layout problems of the HTML files at each viewport width."""
    for width in WIDTHS:
        page.set_viewport_size({"width": width, "height": 900})
        page.goto(paths[0].resolve().as_uri())
        for path in paths:
            page.evaluate(SHOW_PAGE, path.read_text("utf-8"))
            for problem in page.evaluate(FIND_PROBLEMS, width == PHONE_WIDTH):
                yield f"{path} at {width} px: {problem}"


def main() -> int:
    parser = argparse.ArgumentParser(description="Check that the site's tables are not clipped.")
    parser.add_argument("site", type=Path, help="output directory of mkdocs build")
    site = parser.parse_args().site
    paths = [path for path in sorted(site.rglob("*.html")) if b"<table>" in path.read_bytes()]
    if not paths:
        parser.error(f"no pages with tables in {site}; run make docs first")
    executable = next(filter(None, map(shutil.which, BROWSERS)), None)
    if executable is None:
        print(f"Skipped the table layout check: none of {', '.join(BROWSERS)} is on PATH")
        return 0
    with sync_playwright() as playwright:
        browser = playwright.chromium.launch(
            executable_path=executable,
            args=BROWSER_FLAGS,
            ignore_default_args=["--hide-scrollbars"],
        )
        page = browser.new_page(java_script_enabled=False)
        problems = list(layout_problems(page, paths))
        browser.close()
    print(*problems, f"Checked tables on {len(paths)} pages: {len(problems)} problems", sep="\n")
    return 1 if problems else 0


if __name__ == "__main__":
    sys.exit(main())
