"""The screen of services, as people use it."""

from __future__ import annotations

import pytest
from playwright.sync_api import expect

from etcd_pinwheel.client.recipes.discovery.instance import Instance
from etcd_pinwheel.client.recipes.discovery.layouts import OwnLayout

pytestmark = pytest.mark.process


def register(etcd, service, address, **labels):
    """Register an instance that nobody renews; return its lease."""
    lease = etcd.leases.grant(600).id
    written = OwnLayout().write(service, Instance(address, address, labels), lease)
    for key, value in written.items():
        etcd.put(key, value, lease=lease)
    return lease


def test_an_instance_comes_and_vanishes(open_page, etcd):
    for n, zone in enumerate("aab"):
        last = register(etcd, "billing", f"10.0.2.{n}:80", zone=zone, version="2.4")
    page = open_page("services/billing", permissions=["clipboard-write"])
    expect(page.get_by_role("heading", level=1)).to_have_text(
        "Billing has three instances. All answer."
    )
    row = page.get_by_role("row").filter(has_text="10.0.2.1:80")
    expect(row).to_contain_text("s ago")
    row.get_by_role("button").click()
    expect(page.get_by_text("10.0.2.1:80 is copied.")).to_be_visible()
    page.get_by_label("Zone").select_option("a")
    expect(page.get_by_text("2 of 3")).to_be_visible()
    etcd.leases.revoke(last)
    expect(page.get_by_text("10.0.2.2:80 vanished without a word")).to_be_visible()
    expect(page.get_by_role("heading", level=1)).to_contain_text("One vanished just now.")
    for _ in range(2):  # to the moment when it vanished, and to the one before
        page.get_by_role("button", name="Change before").click()
    expect(page.get_by_role("heading", level=1)).to_contain_text("has three instances")


def test_many_silent_instances_and_axe(open_page, etcd, axe):
    leases = [register(etcd, "search", f"10.0.4.{n}:80", zone="a") for n in range(3)]
    etcd.put("services/search/<img src=x>:80", '{"Op": 0, "Addr": "10.0.4.9:80"}')
    page = open_page("services/search")
    expect(page.get_by_role("heading", level=1)).to_contain_text("four instances")
    for lease in leases:
        etcd.leases.revoke(lease)
    expect(page.get_by_text("Kept in the list for now.")).to_be_visible()
    expect(page.get_by_text("silent, kept")).to_have_count(3)
    assert axe(page) == []
    page.get_by_role("button", name="Dark").click()
    assert axe(page) == []
