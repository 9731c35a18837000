"""The README as a package index shows it, without the repository's other files."""

import re
import runpy

from tests.support.paths import ROOT

README = (ROOT / "README.md").read_text()
index_page = runpy.run_path(str(ROOT / "setup.py"))["index_page"]


def test_links_and_pictures_lead_to_the_repository() -> None:
    page = index_page(README, "https://example.org/etcd-pinwheel")
    assert (
        "](https://example.org/etcd-pinwheel/blob/HEAD/docs/getting-started/quickstart.md)" in page
    )
    assert re.search(r"!\[.+\]\(https://example\.org/etcd-pinwheel/raw/HEAD/docs/.+\.svg\)", page)
    assert not re.search(r"\]\((?!https:)", page)


def test_without_a_repository_no_link_is_dead() -> None:
    page = index_page(README, None)
    assert not re.search(r"\]\((?!https:)", page)
    assert "| Client |" in page
