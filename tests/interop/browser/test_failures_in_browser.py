"""The console in front of a failing cluster."""

import pytest
from playwright.sync_api import expect

from etcd_pinwheel import Client
from tests.support.console.served_console import ServedConsole, new_cluster

pytestmark = [pytest.mark.process, pytest.mark.parametrize("server_kind", ["bundled", "etcd"])]


@pytest.fixture
def console_cluster(server_kind):
    with new_cluster(server_kind, processes=True) as cluster:
        yield cluster


@pytest.fixture
def served(console_cluster):
    with ServedConsole(console_cluster.endpoints, write=True) as console:
        yield console


def test_a_member_hangs_and_then_another_is_killed(open_page, console_cluster, axe):
    leader = console_cluster.wait_for_leader()
    hanging, killed = (each for each in console_cluster if each is not leader)
    hanging.pause()
    page = open_page()
    title, name = page.get_by_role("heading", level=1), hanging.name
    expect(title).to_contain_text(f"Degraded {name} is unreachable.")
    expect(page.get_by_text("the next voter failure will lose quorum")).to_be_visible()
    findings = page.locator(".findings")
    expect(findings).to_contain_text("accepts connections but does not respond")
    if_leader_stops = page.locator(".if").filter(has_text=f"{leader.name} stops")
    expect(if_leader_stops).to_contain_text("Quorum is lost")
    killed.kill()
    expect(title).to_have_text("Unavailable Lost quorum: 1 of 3 voters reachable, 2 required.")
    expect(page.locator("[data-severity=ok]")).to_have_count(0)
    assert axe(page) == []
    page.get_by_role("button", name="中文").click()
    expect(findings.get_by_role("heading", level=3).first).to_contain_text("已宕机")
    hanging.resume()
    expect(title).to_contain_text(f"降级 {killed.name} 不可达。")


def test_an_outage_disables_saving_and_keeps_the_draft(open_page, console_cluster):
    open_page.expects("503 (Service Unavailable)")
    with Client(console_cluster.endpoints) as etcd:
        etcd.put("greeting", "Hello")
    page = open_page("keys/greeting")
    page.get_by_role("button", name="Edit").click()
    page.get_by_role("textbox", name="Value").fill("Welcome")
    for member in console_cluster:
        member.pause()
    expect(page.get_by_text("No connection")).to_be_visible()
    expect(page.get_by_role("button", name="Save")).to_be_disabled()
    for member in console_cluster:
        member.resume()
    page.get_by_role("button", name="Save").click()
    expect(page.get_by_text("Saved greeting.")).to_be_visible()
    with Client(console_cluster.endpoints) as etcd:
        assert etcd.get("greeting").text == "Welcome"
