"""The Changes and Users screens in a browser."""

import pytest
from playwright.sync_api import expect

pytestmark = pytest.mark.process


def test_new_changes_wait_while_the_pointer_is_in_the_list(open_page, etcd):
    etcd.put("autumn/banner", "old")
    page = open_page("changes?in=autumn")
    changes = page.get_by_role("list", name="Changes, newest first").get_by_role("listitem")
    expect(changes).to_have_count(1)
    changes.first.hover()
    revision = etcd.put("autumn/sale/boots", "50 %").revision
    news = page.get_by_role("button", name="1 new change")
    expect(news).to_be_visible()
    expect(changes).to_have_count(1)
    news.click()
    expect(changes).to_have_count(2)
    changes.first.get_by_role("link").click()
    expect(page.get_by_text("This is the only version.")).to_be_visible()
    assert page.url.endswith(f"#/keys/autumn/sale/boots?at={revision}")


def test_the_users_screen_shows_who_has_access_to_a_key(open_page, etcd):
    etcd.auth.add_role("pricing")
    etcd.auth.grant_permission("pricing", "prices/", prefix=True)
    etcd.auth.add_user("alice", "secret")
    etcd.auth.grant_role("alice", "pricing")
    try:
        page = open_page("users")
        expect(page.get_by_role("heading", name="Authentication is disabled.")).to_be_visible()
        page.get_by_label("Check access to a key or prefix").fill("prices/boots")
        expect(page.get_by_role("row", name="alice yes yes pricing")).to_be_visible()
    finally:
        etcd.auth.remove_user("alice")
        etcd.auth.remove_role("pricing")


@pytest.mark.parametrize("theme", ["light", "dark"])
def test_axe_finds_nothing(open_page, etcd, axe, theme):
    etcd.put("axe/lately", "1")
    page = open_page("changes", theme=theme)
    expect(page.get_by_text("lately").first).to_be_visible()
    assert axe(page) == []
    page.get_by_role("link", name="Users").click()
    page.get_by_label("Check access to a key or prefix").fill("axe/")
    expect(page.get_by_text("Anyone who can reach etcd has read")).to_be_visible()
    assert axe(page) == []
