"""The start page, as people use it."""

from __future__ import annotations

import re

import pytest
from playwright.sync_api import expect

from tests.support.waiting import wait_until

pytestmark = pytest.mark.process


def test_what_would_happen_if_members_stopped(open_page, console_cluster):
    leader = console_cluster.wait_for_leader().name
    page = open_page()
    stops = page.locator(".ifs .if")
    stops.filter(has_text=f"{leader} stops").click()
    caption = page.locator("figcaption")
    expect(caption).to_contain_text("takes over in a second or two. The next stop would end all")
    expect(page).to_have_url(re.compile(f"#/overview/{leader}$"))
    stops.filter(has_not_text=f"{leader} stops").first.focus()
    page.keyboard.press("Enter")
    expect(caption).to_contain_text("Nothing can be changed any more")
    caption.get_by_role("button", name="Back to how it is").click()
    expect(caption).to_contain_text("used")


def test_the_dots_move_while_writes_arrive(open_page, etcd):
    page = open_page(reduced_motion="no-preference")
    dots, seen = page.locator("figure svg circle[cx]"), set()

    def has_moved():
        etcd.put("busy", "")
        seen.add(str(dots.evaluate_all("all => all.map((each) => each.getAttribute('cx'))")))
        return len(seen) > 10

    assert wait_until(has_moved, 45), seen


def test_another_member_leads_and_the_past_shows_the_former_one(open_page, console_cluster):
    former = console_cluster.wait_for_leader().name
    page = open_page()
    leads = page.locator(".member.leads .who")
    expect(leads).to_have_text(former)
    button = page.get_by_role("button", name=re.compile("^Let .* lead$")).first
    successor = button.inner_text().split()[1]
    page.get_by_role("button", name=f"Let {successor} lead").click()  # another may be first by now
    expect(page.get_by_text(f"{successor.capitalize()} leads.")).to_be_visible()
    expect(leads).to_have_text(successor)
    expect(page.locator(".lately")).to_contain_text(f"{successor.capitalize()} took over")
    page.locator(".rail").click(position={"x": 5, "y": 30})
    expect(page.get_by_text("As it was then.")).to_be_visible()
    expect(button).to_have_count(0)


@pytest.mark.parametrize("theme", ["light", "dark"])
def test_axe_finds_nothing(open_page, axe, theme):
    page = open_page(theme=theme)
    expect(page.get_by_text("Checked")).to_be_visible()
    assert axe(page) == []
