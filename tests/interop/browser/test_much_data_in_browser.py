"""The Keys screen with very many keys."""

import pytest
from playwright.sync_api import expect

from etcd_pinwheel import put
from tests.support.console.served_console import ServedConsole, new_cluster

pytestmark = pytest.mark.process

MANY = 100_000
PUTS_PER_TXN = 125
RECORD_NOTICES = """place => {
    window.notices = [];
    const changes = {childList: true, characterData: true, subtree: true};
    new MutationObserver(() => notices.push(place.textContent)).observe(place, changes);
}"""
"""Polling can miss a progress notice, because the next one replaces it within milliseconds."""


@pytest.fixture
def console_cluster(server_kind):
    """A single member is enough, and is three times cheaper to fill."""
    with new_cluster(server_kind, size=1, processes=True) as cluster:
        yield cluster


@pytest.fixture
def served(console_cluster):
    with ServedConsole(console_cluster.endpoints, write=True) as console:
        yield console


def fill(etcd, count):
    for start in range(0, count, PUTS_PER_TXN):
        puts = (put(f"carts/{n:06}", f"cart {n}") for n in range(start, start + PUTS_PER_TXN))
        etcd.txn().then(*puts).commit()


def test_a_hundred_thousand_keys_are_read_in_pages(open_page, etcd):
    fill(etcd, MANY)
    page = open_page("keys/carts/")
    sizes = []
    page.on("response", lambda reply: sizes.append(int(reply.headers.get("content-length", 0))))
    expect(page.locator(".lead")).to_contain_text("100,000 keys.")
    rows = page.get_by_role("treeitem")
    expect(rows.nth(1)).to_have_text("000000")
    first_page = int(rows.first.get_attribute("aria-setsize"))
    assert first_page < MANY / 100
    page.get_by_role("tree").evaluate("tree => tree.scrollTop = tree.scrollHeight")
    expect(rows.first).not_to_have_attribute("aria-setsize", str(first_page))
    assert rows.count() < 60

    page.keyboard.press("/")
    page.keyboard.type("99998")
    # The scan can take longer than the default timeout while other tests compete for the CPU
    expect(page.get_by_text("All 100,000 keys").first).to_be_visible(timeout=60_000)
    expect(page.get_by_role("option", name="99998")).to_be_visible()
    page.keyboard.press("Enter")
    expect(page.get_by_label("Value", exact=True).last).to_have_text("cart 99998")
    assert max(sizes) < 200_000


def test_a_large_prefix_is_deleted_and_restored_in_parts(open_page, etcd, monkeypatch):
    monkeypatch.setattr("etcd_pinwheel.console.screens.keys.actions.PART_KEYS", 500)
    fill(etcd, 2_500)
    page = open_page("keys/carts/")
    page.locator(".notice-place").evaluate(RECORD_NOTICES)
    page.get_by_role("button", name="Delete all 2,500").click()
    page.get_by_role("dialog").get_by_role("button", name="Delete").click()
    expect(page.get_by_text("Deleted 2,500 keys.")).to_be_visible()
    assert "Deleted 500 of 2,500 keys…" in page.evaluate("notices.join()")
    assert etcd.count("carts/", prefix=True) == 0
    page.get_by_role("button", name="Restore 2,500 keys").click()
    expect(page.get_by_text("Restored 2,500 keys.")).to_be_visible()
    assert "Restored 500 of 2,500 keys…" in page.evaluate("notices.join()")
    assert etcd.count("carts/", prefix=True) == 2_500
    assert etcd.get("carts/002222").text == "cart 2222"
