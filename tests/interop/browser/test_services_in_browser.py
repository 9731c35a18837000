"""The Services screen in a browser."""

import pytest
from playwright.sync_api import expect

from etcd_pinwheel.client.recipes.discovery.instance import Instance
from etcd_pinwheel.client.recipes.discovery.layouts import OwnLayout

pytestmark = pytest.mark.process


def register(etcd, service, address, **labels):
    """Register an instance without a keep-alive, and return its lease."""
    lease = etcd.leases.grant(600).id
    written = OwnLayout().write(service, Instance(address, address, labels), lease)
    for key, value in written.items():
        etcd.put(key, value, lease=lease)
    return lease


def test_an_instance_registers_and_expires(open_page, etcd):
    for n, zone in enumerate("aab"):
        last = register(etcd, "billing", f"10.0.2.{n}:80", zone=zone, api_token="hunter2")
    page = open_page("services/billing", permissions=["clipboard-write"])
    expect(page.get_by_role("heading", level=1)).to_have_text(
        "billing has 3 instances. All are registered."
    )
    row = page.get_by_role("row").filter(has_text="10.0.2.1:80")
    expect(row).to_contain_text("s ago")
    assert "hunter2" not in page.content()
    row.get_by_role("button").click()
    expect(page.get_by_text("Copied 10.0.2.1:80.")).to_be_visible()
    page.get_by_label("zone").select_option("a")
    expect(page.get_by_text("2 of 3")).to_be_visible()
    etcd.leases.revoke(last)
    expect(page.get_by_text("10.0.2.2:80 expired")).to_be_visible()
    expect(page.get_by_role("heading", level=1)).to_contain_text("1 expired")
    for _ in range(2):  # to the expiry, then to the change before it
        page.get_by_role("button", name="Previous change").click()
    expect(page.get_by_role("heading", level=1)).to_contain_text("has 3 instances")


def test_self_preservation_keeps_stale_instances_listed(open_page, etcd, axe):
    leases = [register(etcd, "search", f"10.0.4.{n}:80", zone="a") for n in range(3)]
    etcd.put("services/search/<img src=x>:80", '{"Op": 0, "Addr": "10.0.4.9:80"}')
    page = open_page("services/search?instance=10.0.4.2:80")
    expect(page.locator("tbody tr[aria-current]:first-child")).to_contain_text("10.0.4.2:80")
    expect(page.get_by_role("heading", level=1)).to_contain_text("4 instances")
    for lease in leases:
        etcd.leases.revoke(lease)
    expect(page.get_by_text("Self-preservation is active.")).to_be_visible()
    expect(page.get_by_text("stale, dropped in")).to_have_count(3)
    assert axe(page) == []
    page.get_by_role("button", name="Dark").click()
    assert axe(page) == []
