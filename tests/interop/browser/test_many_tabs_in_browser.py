"""More visible tabs than the six connections that a browser opens to one host."""

import pytest
from playwright.sync_api import expect

from tests.support.console.served_console import single_member

pytestmark = pytest.mark.process

TABS = 8


@pytest.fixture
def console_cluster(shared, server_kind):
    return shared(single_member, server_kind)


def value_in(page):
    return page.get_by_label("Value", exact=True).last


def test_eight_tabs_load_stay_live_and_can_write(open_page, served, etcd):
    """The host is not a secure context, like a console that is mounted on plain HTTP."""
    etcd.put("tabs/key", "one")
    first = open_page("keys/tabs/key", url=f"http://shop.example:{served.port}/")
    tabs = [first]
    expect(value_in(first)).to_contain_text("one")
    for _ in range(TABS - 1):
        tabs.append(first.context.new_page())
        tabs[-1].goto(first.url)
        expect(value_in(tabs[-1])).to_contain_text("one")
    assert not any(tab.evaluate("document.hidden || isSecureContext") for tab in tabs)

    last = tabs[-1]
    last.get_by_role("button", name="Edit", exact=True).click()
    last.get_by_role("textbox", name="Value").fill("two")
    last.get_by_role("button", name="Save").click()
    for tab in tabs:
        expect(value_in(tab)).to_contain_text("two")
    assert etcd.get("tabs/key").text == "two"

    for tab in tabs[:-1]:
        tab.close()
    expect(last.get_by_text("polling")).to_be_hidden()


def test_a_page_polls_when_the_console_has_too_many_streams(open_page, etcd, monkeypatch):
    open_page.expects("503 (Service Unavailable)")
    monkeypatch.setattr("etcd_pinwheel.console.api.MAX_STREAMS", 0)
    etcd.put("limit/key", "one")
    page = open_page("keys/limit/key")
    expect(value_in(page)).to_contain_text("one")
    expect(page.get_by_title("This tab refreshes every 2 seconds")).to_have_text("polling")
    etcd.put("limit/key", "two")
    expect(value_in(page)).to_contain_text("two")
