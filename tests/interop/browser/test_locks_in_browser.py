"""The screen of locks and leases, as people use it."""

from __future__ import annotations

import pytest
from playwright.sync_api import expect

pytestmark = pytest.mark.process


def claim(etcd, lock, who):
    """Join the queue of a lock, as a program does that is about to hang."""
    lease = etcd.leases.grant(600).id
    etcd.put(f"{lock}/{lease:x}", who, lease=lease)
    return lease


def test_a_lock_is_freed(open_page, etcd, axe):
    for who in ("backup-1", "backup-2"):
        claim(etcd, "locks/nightly", who)
    with etcd.lock("locks/other", ttl=10, value="worker-4"):
        page = open_page("locks")
        # The table of leases may briefly have a row with a lock's key, too
        rows = page.get_by_role("region", name="Locks", exact=True).get_by_role("row")
        row = rows.filter(has_text="nightly")
        expect(row.get_by_role("cell").nth(1)).to_have_text("backup-1")
        expect(row.get_by_role("cell").nth(4)).to_have_text("backup-2")
        expect(row.get_by_role("img", name="seconds left")).to_be_visible()
        expect(rows.filter(has_text="other")).to_contain_text("worker-4")
        assert axe(page) == []
        page.get_by_role("button", name="Dark").click()
        assert axe(page) == []
        row.get_by_role("button", name="Free it").click()
        dialog = page.get_by_role("dialog")
        expect(dialog.get_by_role("listitem")).to_contain_text("locks/nightly/")
        dialog.get_by_role("button", name="End the lease").click()
    expect(page.get_by_text("The lease is ended.")).to_be_visible()
    expect(row.get_by_role("cell").nth(1)).to_have_text("backup-2")
    expect(page.get_by_role("row").filter(has_text="other")).to_have_count(0)


def test_a_lease_with_more_keys_than_were_seen_is_not_ended(open_page, etcd):
    open_page.expects("409 (Conflict)")
    lease = etcd.leases.grant(600).id
    etcd.put("sessions/ann", "x", lease=lease)
    page = open_page("locks")
    page.get_by_role("button", name="End… sessions/ann").click()
    dialog = page.get_by_role("dialog")
    expect(dialog.get_by_role("listitem")).to_have_text("sessions/ann")
    etcd.put("sessions/bob", "x", lease=lease)
    dialog.get_by_role("button", name="End the lease").click()
    expect(page.get_by_text("This lease has other keys by now.")).to_be_visible()
    assert etcd.get("sessions/ann").text == "x"
