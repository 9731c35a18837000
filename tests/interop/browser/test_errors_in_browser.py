"""Error messages: the true cause, where they appear, and whether they mark the view as stale."""

import pytest
from playwright.sync_api import expect

from etcd_pinwheel import Client, NoSpace
from etcd_pinwheel.console.app import MAX_BODY_BYTES
from tests.support.console.served_console import ServedConsole, new_cluster, single_member

pytestmark = pytest.mark.process

SAVE = """async ([name, size]) => {
    const { perform } = await import('./parts.js');
    return perform('keys', 'save', { name, value: 'x'.repeat(size), known: 0 });
}"""
QUOTA_BYTES = 1 << 20


@pytest.fixture
def console_cluster(shared, server_kind):
    return shared(single_member, server_kind)


def open_key(open_page, name, **options):
    page = open_page(f"keys/{name}", **options)
    expect(page.get_by_role("heading", level=1)).to_have_text(name)
    return page


def test_saving_under_a_nospace_alarm_names_the_alarm(open_page, server_kind, axe):
    open_page.expects("409 (Conflict)")
    with (
        new_cluster(server_kind, f"--quota-backend-bytes={QUOTA_BYTES}", size=1) as cluster,
        Client(cluster.endpoints) as etcd,
        ServedConsole(cluster.endpoints, write=True) as console,
    ):
        etcd.put("greeting", "Hello")
        with pytest.raises(NoSpace):
            etcd.put("filler", "x" * QUOTA_BYTES)
        page = open_key(open_page, "greeting", url=console.url)
        page.get_by_role("button", name="Edit", exact=True).click()
        page.get_by_role("textbox", name="Value").fill("Welcome")
        page.get_by_role("button", name="Save").click()
        alert = page.locator(".error-alert")
        expect(alert).to_contain_text("over the quota (NOSPACE alarm). Compact, defragment")
        expect(alert).not_to_contain_text("Retrying")
        expect(page.get_by_text("No connection")).to_have_count(0)
        assert etcd.get("greeting").text == "Hello"
        assert axe(page) == []
        page.get_by_role("button", name="中文").click()
        expect(alert).to_contain_text("NOSPACE 告警")
        page.close()


def test_an_error_appears_in_the_open_dialog_and_stays_until_dismissed(open_page, etcd, axe):
    open_page.expects("Failed to load resource")
    etcd.put("dialog", "1")
    page = open_key(open_page, "dialog")
    page.clock.install()
    page.keyboard.press("/")
    dialog = page.get_by_role("dialog")
    expect(dialog).to_be_visible()
    assert not page.evaluate(SAVE, ["large", MAX_BODY_BYTES])
    expect(dialog.get_by_role("alert")).to_contain_text("exceeds the console's limit of 8 MiB")
    assert axe(page) == []
    page.keyboard.press("Escape")
    expect(dialog).to_have_count(0)
    page.clock.fast_forward("10:00")
    expect(page.get_by_role("alert")).to_contain_text("exceeds the console's limit of 8 MiB")
    page.get_by_role("button", name="Dismiss").click()
    expect(page.get_by_role("alert")).to_have_count(0)


def test_failures_of_the_console_itself(open_page, console_cluster, etcd):
    open_page.expects("Failed to load resource")
    etcd.put("own", "1")
    with ServedConsole(console_cluster.endpoints) as read_only:
        page = open_key(open_page, "own", url=read_only.url)
        alert = page.get_by_role("alert")
        page.evaluate(SAVE, ["new", 1])
        expect(alert).to_contain_text("This console is read-only.")
        page.route("**/api/keys/save", lambda route: route.fulfill(status=500))
        page.evaluate(SAVE, ["new", 1])
        expect(alert).to_contain_text("internal error")
    page.unroute("**/api/keys/save")
    page.evaluate(SAVE, ["new", 1])
    expect(alert).to_have_text(
        "The console is not responding. Check that it is running and reachable. "
        "The change may or may not have been applied. Check before you try again."
    )
    expect(page.locator(".error-banner")).to_contain_text("Retrying…")
    assert etcd.get("new") is None


def test_a_bug_in_a_view_is_not_reported_as_a_lost_connection(open_page, monkeypatch):
    open_page.expects("500 (Internal Server Error)")
    monkeypatch.setattr("etcd_pinwheel.console.view_context.ViewContext.use", None)
    page = open_page("keys")
    expect(page.locator(".error-banner")).to_contain_text(
        "The console failed with an internal error."
    )
    expect(page.get_by_text("No connection")).to_have_count(0)
