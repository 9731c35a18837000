"""Every screen and a newcomer's first tasks, on the shop of ``pinwheel console --demo``."""

import re
from contextlib import asynccontextmanager

import pytest
from playwright.sync_api import expect

from etcd_pinwheel.cli.tools.console.shop.data import ENV, PROMOTION, PROMOTION_KEYS
from etcd_pinwheel.cli.tools.console.shop.models import MODELS
from etcd_pinwheel.cli.tools.console.shop.shop import Shop
from tests.support.console.served_console import ServedConsole, steady_cluster

pytestmark = pytest.mark.process

SCREENS = {
    "overview": ("Healthy", "健康"),
    "settings/checkout": ("checkout uses release", "checkout 当前生效版本"),
    "keys": ("All keys.", "所有键"),
    "keys/shop/banner.json?with=before": ("shop/banner.json",) * 2,
    "keys/shop/promotions/winter/": (PROMOTION,) * 2,
    "services/billing": ("billing has", "billing"),
    "changes": ("changes", "变更"),
    "locks": ("held", "锁"),
    "client": ("rotation", "轮转"),
    "users?key=shop/": ("Authentication is disabled.", "未开启身份验证"),
}
"""Each view, and part of its headline in English and in Chinese."""

TOO_WIDE = """() => [document.documentElement, ...document.querySelectorAll('main, .stage, .dock')]
    .filter((each) => each.scrollWidth > each.clientWidth + 1).map((each) => each.className)"""
MISSING_TEXT = re.compile(r"undefined|NaN|\[object|\b(overview|keys|services|locks|users)\.[a-z]")
"""The output of a text that lacks its translation or its arguments."""


class ServedShop(ServedConsole):
    """The demo on etcd or the bundled server, without member failures."""

    def __init__(self, cluster):
        super().__init__(cluster.endpoints, write=True, name="shop", models=MODELS)

    @asynccontextmanager
    async def background(self, etcd):
        async with Shop(etcd.config, pause_seconds=0) as shop:
            await shop.has_history.wait()
            yield


@pytest.fixture
def console_cluster(server_kind):
    with steady_cluster(server_kind) as cluster:
        yield cluster


@pytest.fixture
def served(console_cluster):
    with ServedShop(console_cluster) as shop:
        yield shop


@pytest.mark.parametrize("server_kind", ["bundled", "etcd"])
@pytest.mark.parametrize(
    ("width", "theme", "language"),
    [
        (1280, "light", "en"),
        (400, "dark", "zh"),
        (1280, "dark", "zh"),
        (400, "light", "en"),
        (800, "dark", "en"),
    ],
)
def test_every_screen(open_page, axe, width, theme, language):
    page = open_page(width=width, height=720, theme=theme, language=language)
    for view, sentences in SCREENS.items():
        page.evaluate("view => location.hash = `#/${view}`", view)
        expect(page.get_by_role("heading", level=1)).to_contain_text(sentences[language == "zh"])
        expect(page.locator("nav [aria-current]")).to_be_in_viewport()
        expect(page.locator(".rail")).to_be_in_viewport()
        assert page.evaluate(TOO_WIDE) == [], view
        assert not MISSING_TEXT.search(page.inner_text("body")), view
        assert axe(page) == [], view


def test_every_screen_can_show_the_past(open_page):
    """Drag the timeline to its start, when the shop was empty."""
    page = open_page("keys")
    expect(page.get_by_role("treeitem", name="carts/")).to_be_visible()
    rail = page.locator(".rail").bounding_box()
    page.mouse.move(rail["x"] + rail["width"] - 2, rail["y"] + 20)
    page.mouse.down()
    page.mouse.move(rail["x"] - 10, rail["y"] + 20, steps=5)
    page.mouse.up()
    expect(page).to_have_url(re.compile(r"\?at=1$"))
    expect(page.get_by_role("treeitem")).to_have_count(0)
    for screen, sentence in {
        "Overview": "No member state was recorded",
        "Settings": "has no release",
        "Services": "No service",
        "Changes": "No changes",
        "Locks": "No lock",
    }.items():
        page.get_by_role("link", name=screen, exact=True).click()
        expect(page.get_by_role("heading", level=1)).to_contain_text(sentence)
        assert not MISSING_TEXT.search(page.inner_text("body")), screen
    page.get_by_role("button", name="Back to now").click()
    # The table of leases may have a row with the lock's key, too
    expect(page.get_by_role("row", name=re.compile("^stock-count"))).to_be_visible()


def test_a_newcomer_publishes_a_setting_and_restores_a_prefix(open_page, etcd):
    page = open_page()
    page.get_by_role("link", name="Settings").click()
    page.get_by_role("link", name="mail").click()
    expect(page.get_by_role("heading", name="mail uses release 1.")).to_be_visible()
    page.get_by_role("button", name="Edit settings").click()
    page.get_by_label("Emails per minute", exact=True).fill("60")
    page.get_by_label("Comment").fill("Slower still")
    page.get_by_role("button", name="Publish").click()
    title = page.get_by_role("heading", level=1)
    expect(title).to_have_text(
        re.compile(r"mail uses release 2\. (All 2 instances run|1 instance runs)")
    )
    assert etcd.releases("mail", env=ENV).current().values["per_minute"] == 60

    page.get_by_role("link", name="Keys").click()
    for prefix in ("shop/", "promotions/", "winter/ deleted"):
        page.get_by_role("treeitem", name=prefix).click()
    expect(title).to_have_text(PROMOTION)
    expect(page.locator(".lead")).to_contain_text("7 keys deleted")
    page.get_by_role("button", name="Restore 7 keys").click()
    expect(page.get_by_text("Restored 7 keys.")).to_be_visible()
    assert {kv.key.decode(): kv.text for kv in etcd.get_prefix(PROMOTION)} == PROMOTION_KEYS


def tab_to(page, control):
    """Press Tab until a control has the focus."""
    expect(control).to_be_enabled()
    for _ in range(80):
        if control.evaluate("each => each === document.activeElement"):
            return
        page.keyboard.press("Tab")
    raise AssertionError(f"Tab does not lead to {control}")


def press(page, name, role="button"):
    tab_to(page, page.get_by_role(role, name=name))
    page.keyboard.press("Enter")


def test_the_same_tasks_work_with_the_keyboard_alone(open_page, etcd):
    page = open_page()
    press(page, "Settings", "link")
    press(page, "mail", "link")
    expect(page.get_by_role("heading", name="mail uses release 1.")).to_be_visible()
    press(page, "Edit settings")
    tab_to(page, page.get_by_label("Emails per minute", exact=True))
    page.keyboard.type("60")
    tab_to(page, page.get_by_label("Comment"))
    page.keyboard.type("Slower still")
    press(page, "Publish")
    expect(page.get_by_role("heading", name="mail uses release 2.")).to_be_visible()
    assert etcd.releases("mail", env=ENV).current().values["per_minute"] == 60

    page.keyboard.press("/")
    page.keyboard.type("promotions")
    page.keyboard.press("Enter")
    tab_to(page, page.get_by_role("tree"))
    expect(page.get_by_role("treeitem", name="winter/")).to_be_visible()
    for prefix in ("spring/", "winter/"):
        page.keyboard.press("ArrowDown")
        expect(page.get_by_role("treeitem", name=prefix, selected=True)).to_be_visible()
    # The parent prefix has the same button
    expect(page.get_by_role("heading", level=1)).to_have_text(PROMOTION)
    press(page, "Restore 7 keys")
    expect(page.get_by_text("Restored 7 keys.")).to_be_visible()
    assert len(etcd.get_prefix(PROMOTION)) == len(PROMOTION_KEYS)

    press(page, "Delete all 7")
    expect(page.get_by_role("dialog")).to_be_visible()
    page.keyboard.press("Escape")
    expect(page.get_by_role("button", name="Delete all 7")).to_be_focused()
