"""The Locks screen in a browser."""

import subprocess
from concurrent.futures import ThreadPoolExecutor

import pytest
from playwright.sync_api import expect

from etcd_pinwheel import Client
from tests.support.console.served_console import ServedConsole
from tests.support.real_etcds import ETCDCTL

pytestmark = pytest.mark.process


def claim(etcd, lock, owner):
    """Join a lock's queue like a client that then hangs."""
    lease = etcd.leases.grant(600).id
    etcd.put(f"{lock}/{lease:x}", owner, lease=lease)
    return lease


def lock_rows(page, name):
    """Return the rows of one lock: its queue and its blockers."""
    groups = page.get_by_role("region", name="Locks", exact=True).get_by_role("rowgroup")
    return groups.filter(has=page.get_by_role("link", name=name, exact=True))


def test_releasing_a_lock_revokes_its_holders_lease(open_page, etcd, axe):
    holder, _ = (claim(etcd, "locks/nightly", owner) for owner in ("backup-1", "backup-2"))
    with etcd.lock("locks/other", ttl=10, value="worker-4"):
        page = open_page("locks")
        row = lock_rows(page, "nightly")
        expect(row.get_by_role("cell").nth(1)).to_have_text("backup-1")
        expect(row.get_by_role("cell").nth(4)).to_have_text("backup-2")
        expect(row.get_by_role("img")).to_be_visible()
        expect(lock_rows(page, "other")).to_contain_text("worker-4")
        assert axe(page) == []
        page.get_by_role("button", name="Dark").click()
        row.get_by_role("button", name="Release").click()
        dialog = page.get_by_role("dialog")
        expect(dialog.get_by_role("listitem")).to_contain_text("locks/nightly/")
        assert axe(page) == []
        dialog.get_by_role("button", name="Revoke lease").click()
    expect(page.get_by_text("Revoked the lease and deleted 1 key.")).to_be_visible()
    expect(row.get_by_role("cell").nth(1)).to_have_text("backup-2")
    expect(row.get_by_role("img")).to_be_visible()
    expect(lock_rows(page, "other")).to_have_count(0)
    assert holder not in etcd.leases.list()


def test_a_lease_that_gained_keys_is_not_revoked(open_page, etcd):
    open_page.expects("409 (Conflict)")
    lease = etcd.leases.grant(600).id
    etcd.put("sessions/ann", "x", lease=lease)
    page = open_page("locks")
    page.get_by_role("button", name="Revoke… sessions/ann").click()
    dialog = page.get_by_role("dialog")
    expect(dialog.get_by_role("listitem")).to_have_text("sessions/ann")
    etcd.put("sessions/bob", "x", lease=lease)
    dialog.get_by_role("button", name="Revoke lease").click()
    expect(page.get_by_text("its keys have changed")).to_be_visible()
    assert etcd.get("sessions/ann").text == "x"


def test_a_restored_lock_key_is_shown_and_deleted(open_page, etcd, console_cluster, axe):
    with etcd.lock("jobs/backup") as released:
        key = released.key.decode()
    etcd.put(key, "")
    etcd.put("traces/9f86d081884c7d65", "ordinary data")
    endpoints = console_cluster.endpoints
    etcdctl = [ETCDCTL, f"--endpoints={','.join(endpoints)}"]
    with ServedConsole(endpoints, write=True, name="prod", production=True) as production:
        page = open_page("locks", url=production.url)
        headline = page.get_by_role("heading", level=1)
        expect(headline).to_have_text("1 lock is blocked. The next client will get stuck.")
        expect(lock_rows(page, "backup")).to_contain_text("has no lease, so it never expires")
        command = [*etcdctl, "lock", "jobs/backup", "echo", "acquired"]
        with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as waiter:
            try:
                expect(headline).to_have_text("1 lock is blocked. 1 waiter is stuck.")
                fields = {"key": key, "known": etcd.get(key).mod_revision}
                assert production.ask("api/locks/unblock", fields)[0] == 409, "no typed name"
                page.get_by_role("button", name=f"Delete key… {key}").click()
                dialog = page.get_by_role("dialog")
                expect(dialog.get_by_role("button", name="Delete key")).to_be_disabled()
                dialog.get_by_role("textbox").fill("prod")
                assert axe(page) == []
                assert waiter.poll() is None
                dialog.get_by_role("button", name="Delete key").click()
                assert waiter.communicate(timeout=60)[0] == "acquired\n"
            finally:
                waiter.kill()
        expect(headline).not_to_contain_text("blocked")
        page.close()
    assert etcd.get(key) is None


def test_any_older_key_blocks_and_is_deleted_only_unchanged(open_page, etcd, served, axe):
    def acquire():
        with etcd.lock("reports", value="worker-1", timeout=120):
            return True

    open_page.expects("409 (Conflict)")
    lease = etcd.leases.grant(600).id
    etcd.put("reports/readme", "1", lease=lease)
    unrelated = {"key": "unrelated", "known": etcd.put("unrelated", "1").revision}
    with ThreadPoolExecutor() as pool:
        waiter = pool.submit(acquire)
        page = open_page("locks")
        rows, dialog = lock_rows(page, "reports"), page.get_by_role("dialog")
        expect(rows).to_contain_text(f"attached to an unrelated lease ({lease:x})")
        expect(rows.get_by_role("cell").nth(1)).to_have_text("Blocked")
        expect(rows.get_by_role("cell").nth(4)).to_have_text("worker-1")
        assert axe(page) == []
        assert served.ask("api/locks/unblock", unrelated)[0] == 409
        rows.get_by_role("button", name="Delete key").click()
        expect(dialog).to_contain_text("may be application data")
        etcd.put("reports/readme", "2")
        dialog.get_by_role("button", name="Delete key").click()
        expect(page.get_by_text("reports/readme was not deleted")).to_be_visible()
        expect(rows).to_contain_text("has no lease")
        assert not waiter.done()
        rows.get_by_role("button", name="Delete key").click()
        dialog.get_by_role("button", name="Delete key").click()
        assert waiter.result()
    assert etcd.get("unrelated") is not None


def test_internal_markers_are_not_listed(open_page, etcd, console_cluster):
    endpoints = console_cluster.endpoints
    with Client(endpoints, retry="exactly_once") as default:
        default.namespace("team/").put("written", "1")
    with Client(endpoints, retry="exactly_once", exactly_once_prefix="team/markers/") as custom:
        custom.put("written", "1")
    upload = "uploads/9f86d081884c7d659a2feaa0c55ad015/1"
    etcd.put(upload, "looks like a marker", lease=etcd.leases.grant(600).id)
    page = open_page("locks")
    leases = page.get_by_role("region", name="Other leases")
    expect(leases).to_contain_text(upload)
    expect(page.get_by_text("with only internal marker keys")).to_be_visible()
    expect(leases).not_to_contain_text("__etcd_pinwheel")
    expect(leases).not_to_contain_text("team/markers")
