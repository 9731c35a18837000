"""What changes, whose client asks, who may do what, and the search: as people use them."""

from __future__ import annotations

import pytest
from playwright.sync_api import expect

pytestmark = pytest.mark.process


def test_new_changes_wait_while_somebody_is_in_the_list(open_page, etcd):
    etcd.put("autumn/banner", "old")
    page = open_page("changes?in=autumn")
    changes = page.get_by_role("list", name="Changes, the latest first").get_by_role("listitem")
    expect(changes).to_have_count(1)
    changes.first.hover()
    revision = etcd.put("autumn/sale/boots", "50 %").revision
    news = page.get_by_role("button", name="1 new change")
    expect(news).to_be_visible()
    expect(changes).to_have_count(1)
    news.click()
    expect(changes).to_have_count(2)
    changes.first.get_by_role("link").click()
    expect(page.get_by_text("The only value.")).to_be_visible()
    assert page.url.endswith(f"#/keys/autumn/sale/boots?at={revision}")


def test_the_search_finds_services_and_former_keys(open_page, etcd):
    etcd.put("services/basket/basket-1/1f", '{"Op": 0, "Addr": "10.0.0.1:80"}')
    revision = etcd.put("former/basket", "full").revision
    etcd.delete("former/basket")
    page = open_page(f"users?at={revision}")
    # The header is drawn before the page listens for keys; the first view comes after that
    expect(page.get_by_role("heading", level=1)).to_be_visible()
    page.keyboard.press("/")
    page.keyboard.type("basket")
    results = page.get_by_role("listbox", name="Results").get_by_role("option")
    expect(results).to_have_text(["basketServices", "former/basketKeys", "services/basket/Keys"])
    expect(page.get_by_text("3 found. Looked through all settings")).to_be_visible()
    page.keyboard.press("ArrowDown")
    page.keyboard.press("Enter")
    expect(page.get_by_text("full")).to_be_visible()


def test_who_may_do_what(open_page, etcd):
    etcd.auth.add_role("pricing")
    etcd.auth.grant_permission("pricing", "prices/", prefix=True)
    etcd.auth.add_user("alice", "secret")
    etcd.auth.grant_role("alice", "pricing")
    try:
        page = open_page("users")
        expect(page.get_by_role("heading", name="Everybody may do everything.")).to_be_visible()
        page.get_by_label("Who may do what to this key?").fill("prices/boots")
        expect(page.get_by_role("row", name="alice yes yes pricing")).to_be_visible()
    finally:
        etcd.auth.remove_user("alice")
        etcd.auth.remove_role("pricing")


@pytest.mark.parametrize("theme", ["light", "dark"])
def test_axe_finds_nothing(open_page, etcd, axe, theme):
    etcd.put("axe/lately", "1")
    page = open_page("client", theme=theme)
    expect(page.get_by_role("heading", name="All 3 endpoints get calls.")).to_be_visible()
    assert axe(page) == []
    page.get_by_role("link", name="Changes").click()
    expect(page.get_by_text("lately").first).to_be_visible()
    assert axe(page) == []
    page.get_by_role("link", name="Users").click()
    page.get_by_label("Who may do what to this key?").fill("axe/")
    expect(page.get_by_text("Everybody who reaches etcd may")).to_be_visible()
    assert axe(page) == []
    page.get_by_role("button", name="Find").click()
    page.keyboard.type("axe")
    expect(page.get_by_role("option").first).to_be_visible()
    assert axe(page) == []
