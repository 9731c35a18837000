"""Recovery from a NOSPACE alarm on the Overview screen."""

import re

import pytest
from playwright.sync_api import expect

from etcd_pinwheel.client.errors import Compacted
from tests.support.console.full_database import QUOTA_BYTES, fill, small_cluster
from tests.support.console.served_console import ServedConsole

pytestmark = pytest.mark.process


@pytest.fixture
def console_cluster(server_kind, size, quota_bytes):
    with small_cluster(server_kind, size, quota_bytes) as cluster:
        yield cluster


@pytest.fixture
def served(console_cluster, monkeypatch):
    """A production console for which a stalled member does not count as unreachable."""
    monkeypatch.setattr("etcd_pinwheel.console.sources.members.TIMEOUT_SECONDS", 20)
    maintenance = "etcd_pinwheel.console.screens.overview.maintenance"
    monkeypatch.setattr(f"{maintenance}.STATUS_TIMEOUT_SECONDS", 20)
    endpoints = console_cluster.endpoints
    with ServedConsole(endpoints, write=True, name="shop", production=True) as console:
        yield console


def open_dialog(page, button):
    page.get_by_role("button", name=button).click()
    return page.get_by_role("dialog")


def confirm(dialog, button):
    dialog.get_by_role("textbox").fill("shop")
    dialog.get_by_role("button", name=button).click()


@pytest.mark.parametrize(("size", "quota_bytes"), [(3, QUOTA_BYTES)])
def test_compact_defragment_and_disarm(open_page, console_cluster, etcd, axe):
    leader = console_cluster.wait_for_leader().name
    followers = sorted(each.name for each in console_cluster if each.name != leader)
    fill(etcd)
    page = open_page()
    title = page.get_by_role("heading", level=1)
    expect(title).to_contain_text("Unavailable NOSPACE alarm on")
    expect(page.get_by_text("The cluster has quorum but rejects writes")).to_be_visible()
    expect(page.locator("[data-severity=ok]")).to_have_count(0)
    disarm = page.get_by_role("button", name="Disarm NOSPACE")
    expect(disarm).to_be_disabled()
    assert axe(page) == []

    dialog = open_dialog(page, "Compact…")
    expect(dialog).to_contain_text("cannot be undone. The timeline will no longer show")
    expect(dialog.get_by_role("button", name="Compact")).to_be_disabled()
    assert axe(page) == []
    confirm(dialog, "Compact")
    expect(page.get_by_text("Compacted to revision")).to_be_visible()
    with pytest.raises(Compacted):
        etcd.get("ballast", revision=2)

    for name in (*followers, leader):
        dialog = open_dialog(page, f"Defragment {name}…")
        expect(dialog).to_contain_text(f"{name} serves no reads or writes until it finishes")
        dialog.get_by_role("button", name="Defragment").click()
        step = page.locator(".step-defragment li").filter(has_text=name)
        expect(step).to_contain_text(re.compile(r"\d.* → \d"))
    for endpoint in console_cluster.endpoints:
        assert etcd.maintenance.status(endpoint).db_size_bytes < QUOTA_BYTES / 2

    disarm.click()
    if not etcd.maintenance.status().db_size_quota_bytes:  # before 3.6, the user must check it
        page.get_by_role("dialog").get_by_role("button", name="Disarm").click()
    expect(page.get_by_text("The alarm is disarmed.")).to_be_visible()
    expect(title).to_contain_text("Healthy")
    assert etcd.maintenance.alarms() == ()
    etcd.put("greeting", "Hello")
    assert etcd.get("greeting").text == "Hello"


@pytest.mark.parametrize(("size", "quota_bytes"), [(1, QUOTA_BYTES)])
def test_the_only_voter_can_be_defragmented_without_an_alarm(open_page, console_cluster, etcd, axe):
    name = console_cluster[0].name
    first = etcd.put("greeting", "Hello").revision
    etcd.put("greeting", "Welcome")
    page = open_page()
    page.get_by_role("button", name="Reclaim space").click()
    page.get_by_role("button", name="Skip and keep history").click()
    dialog = open_dialog(page, f"Defragment {name}…")
    expect(dialog).to_contain_text("is the only voter, so the whole cluster is unavailable")
    assert axe(page) == []
    confirm(dialog, "Defragment anyway")
    expect(page.locator(".step-defragment li")).to_contain_text("→")
    assert etcd.get("greeting", revision=first).text == "Hello"

    with ServedConsole(console_cluster.endpoints) as read_only:
        page = open_page(url=read_only.url)
        page.get_by_role("button", name="Reclaim space").click()
        commands = [re.compile(f"compact --physical {first + 1}"), re.compile("defrag")]
        expect(page.locator(".maintenance code")).to_have_text(commands)
        expect(page.locator(".maintenance button")).to_have_count(0)
        page.close()


@pytest.mark.parametrize(("size", "quota_bytes"), [(1, 4096)])
def test_disarming_is_withheld_while_the_database_is_over_the_quota(
    open_page, console_cluster, served, etcd
):
    """Even an empty database exceeds this quota."""
    if not etcd.maintenance.status().db_size_quota_bytes:
        pytest.skip("etcd reports its quota from 3.6 on")
    name = console_cluster[0].name
    fill(etcd)
    page = open_page()
    page.get_by_role("button", name="Skip and keep history").click()
    confirm(open_dialog(page, f"Defragment {name}…"), "Defragment anyway")
    expect(page.get_by_text(f"still over the quota on {name}, so disarming")).to_be_visible()
    expect(page.get_by_role("button", name="Disarm NOSPACE")).to_be_disabled()
    assert served.ask("api/overview/disarm", {})[0] == 409
    assert len(etcd.maintenance.alarms()) == 1
