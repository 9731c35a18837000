"""Collapsing the timeline, and the names of its lanes."""

import pytest
from playwright.sync_api import expect

from tests.support.console.served_console import single_member

pytestmark = pytest.mark.process


@pytest.fixture
def console_cluster(shared, server_kind):
    return shared(single_member, server_kind)


def test_the_timeline_collapses_on_a_short_window_and_remembers_a_choice(open_page, etcd, axe):
    first = etcd.put("collapse/key", "one").revision
    etcd.put("collapse/key", "two")
    page = open_page(f"keys/collapse/key?at={first}")
    timeline = page.get_by_role("region", name="Timeline")
    collapse = page.get_by_role("button", name="Collapse timeline")
    expand = page.get_by_role("button", name="Expand timeline")
    expect(collapse).to_have_attribute("aria-expanded", "true")

    page.set_viewport_size({"width": 1366, "height": 640})
    expect(expand).to_have_attribute("aria-expanded", "false")
    assert timeline.bounding_box()["height"] == 44
    expect(timeline).to_contain_text(f"revision {first}")
    assert axe(page) == []
    page.get_by_role("button", name="Back to now").click()
    expect(timeline.locator("strong")).to_have_text("Now")

    expand.press("Enter")
    expect(collapse).to_be_focused()
    page.reload()
    expect(collapse).to_be_visible()


def test_a_long_lane_name_keeps_its_end_and_is_available_in_full(open_page, etcd):
    name = f"{'very-long-' * 10}name-7/"
    page = open_page("changes")
    expect(page.get_by_role("heading", level=1)).to_be_visible()
    etcd.put(f"{name}key", "value")
    label = page.locator(".lane-names").get_by_title(name)
    end = label.locator("span").last
    expect(end).to_contain_text("name-7/")
    end_box, rail_box = end.bounding_box(), page.get_by_role("slider").bounding_box()
    assert end_box["x"] + end_box["width"] <= rail_box["x"]
    page.mouse.move(rail_box["x"] + 100, end_box["y"] + end_box["height"] / 2)
    expect(page.locator(".tip")).to_contain_text(name)
