"""Runs the examples of the README and the guide.

A line ``expression  # -> value`` is checked. A block that begins with ``# name.ext`` is written to
that file. All other blocks run in the order of the page.
"""

import re
import signal
import sys
import tomllib
from collections import Counter
from collections.abc import Iterator
from pathlib import Path
from types import ModuleType

import pytest

from etcd_pinwheel import Client
from etcd_pinwheel.server_stub.local import LocalMember
from tests.support.markdown import with_endpoint
from tests.support.paths import ROOT
from tests.support.promises.programs import FRAMEWORK_PAGES, archived

DOCS = ROOT / "docs"
SECTIONS = (
    "getting-started",
    "client",
    "load-balancing",
    "recipes",
    "server",
    "operations",
    "tools",
)
GUIDE = [
    *sorted(page for section in SECTIONS for page in (DOCS / section).glob("*.md")),
    DOCS / "integrations" / "other-clients.md",
    DOCS / "integrations" / "python-etcd3.md",
    DOCS / "integrations" / "settings-libraries.md",
]
"""The other integration pages need their frameworks, so tests/interop runs them."""
HOME = ROOT / "README.md", ROOT / "docs" / "index.md"
PAGES = {str(page.relative_to(ROOT)): page.read_text() for page in (*HOME, *GUIDE)}
BLOCK = re.compile(r"^```(python|toml|yaml(?=\n# \w+\.yaml))\n(.*?)^```$", re.MULTILINE | re.DOTALL)
CURRENT_CODE = [BLOCK.findall(text) for text in PAGES.values()]
UPGRADE_STEP = "Settings}, write=True)", "Settings}, write=True, authorize=lambda request: True)"
"""The one change that the upgrade guide requires of the last release's pages."""
RELEASED_PAGES = {
    f"released:{path}": text.replace(*UPGRADE_STEP)
    for path, text in archived().items()
    if path.endswith(".md")
    and path not in FRAMEWORK_PAGES
    and BLOCK.findall(text) not in CURRENT_CODE
}
"""The last release's pages whose code no current page has. They must still run."""
TEXTS = PAGES | RELEASED_PAGES

FILE_NAME = re.compile(r"# (\S+\.\w+)\n")
CLAIM = re.compile(r"^(\s*)(?:print(?=\())?(\S.*?)  # -> (.+)$", re.MULTILINE)


@pytest.fixture(scope="module")
def shared_endpoint() -> Iterator[str]:
    with LocalMember() as member:
        yield member.endpoint


@pytest.fixture
def endpoint(page: str, shared_endpoint: str) -> Iterator[str]:
    """The page's etcd. A page that reads the whole history or adds roles gets its own member."""
    if not any(code in TEXTS[page] for code in ("start_revision=1", "add_role(")):
        yield shared_endpoint
        return
    with LocalMember() as member:
        yield member.endpoint


@pytest.fixture
def workplace(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Path]:
    """A directory to run a page in, whose modules and entry points are found.

    Signal handlers that the page has set do not stay for other tests.
    """
    monkeypatch.chdir(tmp_path)
    monkeypatch.syspath_prepend(tmp_path)
    before, at_sigterm = set(sys.modules), signal.getsignal(signal.SIGTERM)
    yield tmp_path
    signal.signal(signal.SIGTERM, at_sigterm)
    for name in set(sys.modules) - before:
        if getattr(sys.modules[name], "__file__", None) in {str(p) for p in tmp_path.iterdir()}:
            del sys.modules[name]


@pytest.mark.process
@pytest.mark.parametrize(
    "page",
    [*PAGES, *RELEASED_PAGES],
)
def test_the_examples_of_a_page_run(
    page: str, endpoint: str, workplace: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    with Client(endpoint) as etcd:
        etcd.delete("", prefix=True)
        module = ModuleType("example")  # where dataclasses look up the types of their fields
        monkeypatch.setitem(sys.modules, "example", module)
        names = vars(module)
        for line, code in programs(page, workplace):
            names["etcd"] = etcd
            exec(compile("\n" * line + with_claims(code, endpoint), page, "exec"), names)


def programs(page: str, workplace: Path) -> Iterator[tuple[int, str]]:
    """The blocks of a page that are to be run, each with its line; files are put in place."""
    text = TEXTS[page]
    blocks = list(BLOCK.finditer(text))
    assert blocks or "```python" not in text
    for block in blocks:
        language, code = block.groups()
        if name := FILE_NAME.match(code):
            (workplace / name[1]).write_text(code)
            install_entry_points(workplace)
        else:
            assert language == "python", f"{page}: a TOML example needs a file's name"
            yield text.count("\n", 0, block.start(2)), code


def with_claims(code: str, endpoint: str) -> str:
    """The code with the member's endpoint in place, and its claims made into assertions."""
    return CLAIM.sub(r"\1assert (\2) == (\3), (\2)", with_endpoint(code, endpoint))


def install_entry_points(workplace: Path) -> None:
    """Do for a page's pyproject.toml what installing the package would do."""
    project = workplace / "pyproject.toml"
    if not project.exists():
        return
    groups = tomllib.loads(project.read_text())["project"]["entry-points"]
    lines = []
    for group, points in groups.items():
        lines += [f"[{group}]", *(f"{name} = {target}" for name, target in points.items())]
    metadata = workplace / "example-0.dist-info"
    metadata.mkdir(exist_ok=True)
    (metadata / "METADATA").write_text("Metadata-Version: 2.1\nName: example\nVersion: 0\n")
    (metadata / "entry_points.txt").write_text("\n".join(lines))


def test_a_false_claim_is_found() -> None:
    exec(with_claims("1 + 1  # -> 2", ""))
    with pytest.raises(AssertionError):
        exec(with_claims("1 + 1  # -> 3", ""))


def test_the_pages_contain_checked_results() -> None:
    """Pages whose claims are not recognised any more would pass unnoticed."""
    claims = Counter[str]()
    for page, text in PAGES.items():
        claims[Path(page).parent.name] += len(CLAIM.findall(text))
    assert claims[""] >= 2  # the README
    assert claims["client"] > 20
    assert claims["load-balancing"] >= 4
    assert claims["server"] >= 1
    assert claims["recipes"] > 15
