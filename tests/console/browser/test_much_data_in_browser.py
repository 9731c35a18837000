"""Very many keys, and a very long history."""

from __future__ import annotations

import re

import pytest
from playwright.sync_api import expect
from served_console import ServedConsole, new_cluster

from etcd_pinwheel import put

pytestmark = [pytest.mark.process, pytest.mark.slow]

MANY = 100_000
AT_ONCE = 125


@pytest.fixture
def console_cluster(make):
    """One member is as good as three for this, and a third of the work."""
    with new_cluster(make, size=1, processes=True) as cluster:
        yield cluster


@pytest.fixture
def served(console_cluster):
    with ServedConsole(console_cluster.endpoints, write=True) as console:
        yield console


@pytest.fixture
def carts(etcd):
    for start in range(0, MANY, AT_ONCE):
        puts = (put(f"carts/{n:06}", f"cart {n}") for n in range(start, start + AT_ONCE))
        etcd.txn().then(*puts).commit()


def test_a_hundred_thousand_keys_are_read_in_pieces(open_page, carts):
    page = open_page("keys/carts/")
    sizes = []
    page.on("response", lambda answer: sizes.append(int(answer.headers.get("content-length", 0))))
    expect(page.locator(".lead")).to_contain_text("100,000 keys.")
    rows = page.get_by_role("treeitem")
    expect(rows.nth(1)).to_have_text("000000")
    first_piece = int(rows.first.get_attribute("aria-setsize"))
    assert first_piece < MANY / 100
    page.get_by_role("tree").evaluate("tree => tree.scrollTop = tree.scrollHeight")
    expect(rows.first).not_to_have_attribute("aria-setsize", str(first_piece))
    assert rows.count() < 60

    page.keyboard.press("/")
    page.keyboard.type("99998")
    expect(page.get_by_text("and the names of all 100,000 keys")).to_be_visible()
    page.keyboard.press("Enter")
    expect(page.get_by_label("Value", exact=True).last).to_have_text("cart 99998")
    assert max(sizes) < 200_000


@pytest.mark.exhaustive
@pytest.mark.timeout(240)
def test_a_hundred_thousand_keys_are_deleted_and_brought_back(open_page, etcd, carts):
    page = open_page("keys/carts/")
    page.get_by_role("button", name="Delete all 100,000").click()
    page.get_by_role("dialog").get_by_role("button", name="Delete").click()
    expect(page.get_by_text(re.compile("of 100,000 keys deleted…"))).to_be_visible()
    expect(page.get_by_text("100,000 keys deleted.")).to_be_visible(timeout=90_000)
    assert etcd.count("carts/", prefix=True) == 0
    page.get_by_role("button", name="Bring back 100,000 keys").click()
    expect(page.get_by_text(re.compile("of 100,000 keys are back…"))).to_be_visible()
    expect(page.get_by_text("100,000 keys are as they were.")).to_be_visible(timeout=90_000)
    assert etcd.count("carts/", prefix=True) == MANY
    assert etcd.get("carts/054321").text == "cart 54321"
