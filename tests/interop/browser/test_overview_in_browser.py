"""The Overview screen of a healthy cluster."""

import re

import pytest
from playwright.sync_api import expect

from tests.support.waiting import eventually

pytestmark = pytest.mark.process


def test_the_headline_and_the_member_table_fit_a_small_laptop(open_page, etcd):
    page = open_page()
    page.set_viewport_size({"width": 1280, "height": 720})
    expect(page.get_by_role("heading", level=1)).to_contain_text("Healthy")
    expect(page.get_by_text("3 of 3 voters reachable, 2 required for quorum")).to_be_visible()
    for member in etcd.members.list():
        status = etcd.maintenance.status(member.client_urls[0])
        row = page.get_by_role("row").filter(has_text=f"{member.id:x}")
        expect(row).to_be_in_viewport(ratio=1)
        expect(row.get_by_role("rowheader")).to_have_text(member.name)
        expect(row.get_by_role("cell")).to_have_text(
            [
                "OK",
                "Leader" if status.leader == member.id else "Follower",
                member.client_urls[0].removeprefix("http://"),
                f"{member.id:x}",
                status.version,
                str(status.raft_term),
                re.compile(r"^\d+$"),
                re.compile(r"\d ms$"),
                re.compile(r"^\d"),
                re.compile(r"^\d.* / "),
            ]
        )
    page.set_viewport_size({"width": 400, "height": 720})
    assert page.locator("main").evaluate("(main) => main.scrollWidth <= main.clientWidth")


@pytest.mark.parametrize("height", [768, 657], ids=["full screen", "with the browser's toolbars"])
def test_the_timeline_hides_no_member_of_the_diagram_on_a_laptop(open_page, height):
    page = open_page(width=1366, height=height)
    members = page.locator(".picture .member")
    expect(members).to_have_count(3)
    for member in members.all():
        expect(member).to_be_in_viewport(ratio=1)
    expect(page.get_by_text("are staged")).to_have_count(0)  # only the demo says so


def test_failure_simulation(open_page, console_cluster):
    leader = console_cluster.wait_for_leader().name
    page = open_page()
    stops = page.locator(".ifs .if")
    stops.filter(has_text=f"{leader} stops").click()
    caption = page.locator("figcaption")
    expect(caption).to_contain_text("after a brief election. One more failure would lose quorum.")
    expect(page).to_have_url(re.compile(f"#/overview/{leader}$"))
    stops.filter(has_not_text=f"{leader} stops").first.focus()
    page.keyboard.press("Enter")
    expect(caption).to_contain_text("Quorum is lost")
    caption.get_by_role("button", name="End simulation").click()
    expect(page.locator(".member.gone")).to_have_count(0)


def test_the_dots_move_while_writes_arrive(open_page, etcd):
    page = open_page(reduced_motion="no-preference")
    dots, seen = page.locator("figure svg circle[cx]"), set()

    def has_moved():
        etcd.put("busy", "")
        seen.add(str(dots.evaluate_all("all => all.map((each) => each.getAttribute('cx'))")))
        return len(seen) > 10

    eventually(has_moved, 45, message=seen)


def test_leadership_transfer_and_the_past(open_page, console_cluster):
    former = console_cluster.wait_for_leader().name
    page = open_page()
    leads = page.locator(".member.leads .who")
    expect(leads).to_have_text(former)
    button = page.get_by_role("button", name=re.compile("^Make .* leader$")).first
    successor = button.inner_text().split()[1]
    page.get_by_role("button", name=f"Make {successor} leader").click()  # the order may change
    expect(page.get_by_text(f"{successor} is now the leader.")).to_be_visible()
    expect(leads).to_have_text(successor)
    expect(page.locator(".recent-events")).to_contain_text(f"{successor} became the leader")
    page.locator(".rail").click(position={"x": 5, "y": 30})
    expect(page.get_by_text("Diagnostics are not recorded for the past.")).to_be_visible()
    expect(button).to_have_count(0)


@pytest.mark.parametrize("theme", ["light", "dark"])
def test_axe_finds_nothing(open_page, axe, theme):
    page = open_page(theme=theme)
    expect(page.get_by_text("Checked")).to_be_visible()
    assert axe(page) == []
