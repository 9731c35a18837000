"""The Keys screen's safeguards for leases and for the keys that recipes own, in production."""

import json
import subprocess

import pytest
from playwright.sync_api import expect

from tests.support.console.served_console import ServedConsole, single_member
from tests.support.real_etcds import ETCDCTL

pytestmark = pytest.mark.process


def production_console(cluster):
    return ServedConsole(cluster.endpoints, write=True, name="shop", production=True)


@pytest.fixture
def console_cluster(shared, server_kind):
    return shared(single_member, server_kind)


@pytest.fixture
def served(shared, console_cluster):
    return shared(production_console, console_cluster)


def confirm(page, action):
    """Type the cluster's name, which the action must be waiting for, and confirm."""
    button = page.get_by_role("dialog").get_by_role("button", name=action)
    expect(button).to_be_disabled()
    page.get_by_label("Type shop to confirm.").fill("shop")
    button.click()


def test_a_released_lock_cannot_be_restored(open_page, served, console_cluster, etcd):
    lock = [ETCDCTL, f"--endpoints={console_cluster.endpoints[0]}", "lock", "locks/backup"]
    ran = subprocess.run(
        [*lock, "printenv", "ETCD_LOCK_KEY"], capture_output=True, text=True, check=True, timeout=60
    )
    key, released = ran.stdout.strip(), etcd.range("locks/").revision
    page = open_page(f"keys/{key}")
    expect(page.get_by_text("It cannot be restored, because no client would")).to_be_visible()
    expect(page.get_by_role("button", name="Undo this change")).to_have_count(0)

    undo = {"names": [key], "at": released - 1, "known": released, "word": "shop"}
    status, response = served.ask("api/keys/restore", undo)
    assert (status, response) == (409, {"cannot": ["keys.forbidden", key, "claim"]})
    subprocess.run([*lock, "true"], check=True, timeout=60)


def test_an_expired_key_is_restored_only_with_a_confirmed_choice(open_page, etcd, axe):
    lease = etcd.leases.grant(600)
    etcd.put("sessions/ada", "1", lease=lease)
    etcd.leases.revoke(lease)
    page = open_page("keys/sessions/ada")
    page.get_by_role("button", name="Undo this change").click()
    expect(page.get_by_text("1 key had a lease that has expired")).to_be_visible()
    expect(page.get_by_role("dialog").get_by_role("button", name="Restore")).to_be_disabled()
    page.get_by_label("with a TTL of your choice").check()
    assert axe(page) == []
    assert etcd.get("sessions/ada") is None
    confirm(page, "Restore 1 key")
    expect(page.get_by_text("Restored sessions/ada.")).to_be_visible()
    assert etcd.leases.time_to_live(etcd.get("sessions/ada").lease).granted_ttl == 3600


def test_undo_asks_before_it_deletes_even_on_another_screen(open_page, etcd):
    lease = etcd.leases.grant(600)
    etcd.put("flags/sale", "on", lease=lease)
    etcd.delete("flags/sale")
    page = open_page("keys/flags/sale")
    page.get_by_role("button", name="Undo this change").click()
    expect(page.get_by_text("Restored flags/sale.")).to_be_visible()
    page.evaluate("location.hash = '#/users'")
    page.get_by_role("button", name="Undo", exact=True).click()
    assert etcd.get("flags/sale").lease == lease.id
    confirm(page, "Delete 1 key")
    expect(page.get_by_text("Deleted flags/sale.")).to_be_visible()
    assert etcd.get("flags/sale") is None


def test_importing_staging_into_prod_keeps_its_releases(open_page, served, etcd, axe, tmp_path):
    staging, prod = (etcd.namespace(name).releases("shop") for name in ("/staging/", "/prod/"))
    staging.publish({"pool_size": 1})
    etcd.put("/staging/settings/theme", "dark")
    for size in (10, 20):
        prod.publish({"pool_size": size})
    _, exported = served.ask("api/keys/export?thing=/staging/")
    file = tmp_path / "renamed.json"
    file.write_text(json.dumps(exported).replace("/staging/", "/prod/"))

    page = open_page("keys//prod/")
    page.get_by_role("button", name="Import").click()
    page.get_by_label("Export file").set_input_files(file)
    page.get_by_role("button", name="Continue").click()
    expect(page.get_by_text("1 key cannot be written: settings release")).to_be_visible()
    expect(page.get_by_label("Override the protection")).to_have_count(0)
    assert axe(page) == []
    page.get_by_role("button", name="Import 1 key").click()
    expect(page.get_by_text("Skipped 2 protected or expired keys.")).to_be_visible()

    assert etcd.get("/prod/settings/theme").text == "dark"
    prod.publish({"pool_size": 30})
    history = {release.number: release.values["pool_size"] for release in prod.history()}
    assert history == {1: 10, 2: 20, 3: 30}


def test_a_damaged_pointer_is_repaired_with_an_override(open_page, etcd):
    releases = etcd.releases("billing", env="prod")
    releases.publish({"pool_size": 1})
    etcd.put("settings/billing/prod/current", '{"release": 1, "latest": ')
    page = open_page("keys/settings/billing/prod/current")
    link = page.get_by_role("link", name="Open Settings")
    expect(link).to_have_attribute("href", "#/settings/billing/prod")
    page.get_by_role("button", name="Edit").click()
    page.get_by_role("textbox", name="Value").fill('{"release": 1, "latest": 1}')
    page.get_by_role("button", name="Save").click()
    expect(page.get_by_role("dialog").get_by_role("button", name="Save")).to_be_disabled()
    page.get_by_label("Override the protection").check()
    confirm(page, "Save")
    expect(page.get_by_text("Saved settings/billing/prod/current.")).to_be_visible()
    assert releases.current().number == 1


def test_a_key_that_expires_during_an_edit_is_saved_with_a_ttl(open_page, etcd):
    lease = etcd.leases.grant(600)
    etcd.put("edited/session", "1", lease=lease)
    page = open_page("keys/edited/session")
    page.get_by_role("button", name="Edit", exact=True).click()
    page.get_by_role("textbox", name="Value").fill("2")
    etcd.leases.revoke(lease)
    page.get_by_role("button", name="Continue as a new key").click()
    page.get_by_role("button", name="Save", exact=True).click()
    expect(page.get_by_text("TTL 1 hr, ")).to_be_visible()
    assert etcd.get("edited/session").lease
