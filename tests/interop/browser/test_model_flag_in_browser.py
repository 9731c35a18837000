"""``pinwheel console --model``: titles and validation without mounting the console."""

import pytest
from playwright.sync_api import expect

from tests.support.cli.running_console import console
from tests.support.console.served_console import single_member

pytestmark = pytest.mark.process

MODULE = """
from pydantic import BaseModel, Field

class Settings(BaseModel):
    pool_size: int = Field(title="Database connections", le=100)
"""


@pytest.fixture
def console_cluster(shared, server_kind):
    return shared(single_member, server_kind)


@pytest.fixture
def served(console_cluster, tmp_path, monkeypatch):
    """The command. PYTHONSAFEPATH takes the directory off the path, as in a console script."""
    (tmp_path / "billing_config.py").write_text(MODULE)
    monkeypatch.chdir(tmp_path)
    flags = ("--write", f"--endpoints={console_cluster.endpoints[0]}")
    with console(*flags, "--model=billing=billing_config:Settings", PYTHONSAFEPATH="1") as running:
        yield running


def test_a_model_from_the_command_line_labels_and_validates_settings(open_page, served, etcd):
    releases = etcd.releases("billing", env="prod")
    releases.publish({"pool_size": 10})
    page = open_page(url=served.address)
    page.get_by_role("link", name="Settings").click()
    page.get_by_role("button", name="Edit settings").click()
    field = page.get_by_label("Database connections", exact=True)
    publish = page.get_by_role("button", name="Publish")
    page.get_by_label("Comment").fill("More traffic")
    field.fill("500")
    expect(page.locator(".is-bad")).to_contain_text("100")
    expect(publish).to_be_disabled()
    field.fill("50")
    publish.click()
    expect(page.get_by_role("heading", level=1)).to_contain_text("release 2")
    assert releases.current().values == {"pool_size": 50}
    page.close()
