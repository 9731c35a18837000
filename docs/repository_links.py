"""A MkDocs hook for relative links to repository files that are not part of the site.

Pages link to source files and examples by relative path, which works in the repository. On the
site, these links point to ``extra.source_url``, or to the local checkout if that is not set.
"""

import logging
from pathlib import Path
from urllib.parse import quote, unquote, urlsplit
from xml.etree.ElementTree import Element

from markdown import Extension, Markdown
from markdown.treeprocessors import Treeprocessor
from mkdocs.config.defaults import MkDocsConfig
from mkdocs.structure.pages import Page

DOCS = Path(__file__).resolve().parent
ROOT = DOCS.parent
PRIORITY = 1  # just before MkDocs validates the links, at 0

log = logging.getLogger("mkdocs.hooks.repository_links")


class RepositoryLinks(Extension, Treeprocessor):
    """Markdown extension that makes the current page's links to repository files absolute."""

    source_url = ""
    page = ""

    def extendMarkdown(self, md: Markdown) -> None:  # noqa: N802
        """Register the processor."""
        md.treeprocessors.register(self, "repository_links", PRIORITY)

    def run(self, root: Element) -> None:
        """Rewrite the links of a parsed page."""
        for link in root.iterfind(".//a[@href]"):
            link.set("href", self._rewrite(link.attrib["href"]))

    def _rewrite(self, href: str) -> str:
        url = urlsplit(href)
        if url.scheme or url.netloc or not url.path:
            return href
        target = ((DOCS / self.page).parent / unquote(url.path)).resolve()
        if target.is_relative_to(DOCS) and target.suffix != ".py":
            return href
        if not (target.is_relative_to(ROOT) and target.exists()):
            log.warning("%s links to %r, which is not in the repository", self.page, href)
            return href
        path = quote(target.relative_to(ROOT).as_posix())
        return url._replace(path=f"{self.source_url}/{path}").geturl()


LINKS = RepositoryLinks()


def on_config(config: MkDocsConfig) -> None:
    """Install the extension."""
    LINKS.source_url = (config.extra["source_url"] or ROOT.as_uri()).rstrip("/")
    config.markdown_extensions.append(LINKS)


def on_page_markdown(markdown: str, *, page: Page, **_: object) -> str:
    """Record which page is about to be rendered."""
    LINKS.page = page.file.src_uri
    return markdown
