"""The Keys screen: browsing, editing, TTLs, copies, export and import."""

import json

import pytest
from playwright.sync_api import expect

from etcd_pinwheel import LeaseNotFound
from etcd_pinwheel.client.recipes.configuration.masking import DOTS
from tests.support.console.served_console import ServedConsole, single_member

pytestmark = pytest.mark.process

CONFIG_MAP = b"k8s\0\n\x0f\n\x02v1\x12\tConfigMap\x12\0"


@pytest.fixture
def console_cluster(shared, server_kind):
    return shared(single_member, server_kind)


def value_on(page):
    return page.get_by_label("Value", exact=True).last


def downloaded(page, link):
    with page.expect_download() as download:
        page.get_by_role("link", name=link).click()
    return download.value.path()


def test_a_deleted_prefix_is_restored(open_page, etcd):
    for n in range(7):
        etcd.put(f"winter/{n}", f"Boots {n} % off")
    etcd.delete_prefix("winter/")
    page = open_page("keys/winter/")
    page.get_by_role("button", name="Restore 7 keys").click()
    expect(page.get_by_text("Restored 7 keys.")).to_be_visible()
    assert etcd.get("winter/3").text == "Boots 3 % off"
    page.get_by_role("button", name="Undo").click()
    expect(page.get_by_text("Deleted 7 keys.")).to_be_visible()
    expect(page.get_by_role("button", name="Restore 7 keys")).to_be_visible()
    assert not etcd.get_prefix("winter/")


def test_a_key_is_accessible(open_page, etcd, axe):
    etcd.put("axe/key", '{"a": 1}')
    etcd.put("axe/key", '{"a": 2}')
    page = open_page("keys/axe/key")
    expect(page.get_by_role("button", name="Undo this change")).to_be_visible()
    assert axe(page) == []


def test_a_large_value_is_truncated(open_page, etcd):
    value = "".join(f"line {n:010}\n" for n in range(65536)).encode()
    etcd.put("large/key", value)
    page = open_page("keys/large/key")
    expect(page.get_by_text("The value is 1 MB. Only its beginning is shown.")).to_be_visible()
    assert value_on(page).inner_text().split()[-1] == "0000004095"
    expect(page.get_by_role("button", name="Edit")).to_have_count(0)
    assert downloaded(page, "Download the value").read_bytes() == value


def test_binary_keys_and_values(open_page, etcd):
    etcd.put(b"binary/\xff\0", bytes(range(256)))
    page = open_page("keys/binary/")
    page.get_by_role("link", name=r"\xff\u0000").click()
    expect(value_on(page)).to_contain_text("0040  40 41 42 43")
    expect(page.get_by_role("button", name="Edit")).to_have_count(0)
    assert downloaded(page, "Download the value").read_bytes() == bytes(range(256))


def test_a_kubernetes_object_is_named_and_read_only(open_page, etcd):
    etcd.put("/registry/configmaps/default/shop", CONFIG_MAP)
    page = open_page("keys//registry/configmaps/default/shop")
    expect(value_on(page)).to_have_text("v1 ConfigMap")
    expect(page.get_by_text("belongs to Kubernetes.")).to_be_visible()
    for button in ("Edit", "Delete", "Undo", "TTL", "Rename"):
        expect(page.get_by_role("button", name=button)).to_have_count(0)


def test_markup_is_shown_as_text(open_page, etcd):
    name, value = "<img src=x onerror=alert(1)>?#%", "<script>alert(2)<\\/script>\u202etxt.exe"
    etcd.put(f"html/{name}", value)
    page = open_page("keys/html/")
    page.get_by_role("treeitem", name=name).click()
    expect(page.get_by_role("heading", level=1)).to_have_text(f"html/{name}")
    expect(value_on(page)).to_have_text(value.replace("\u202e", r"\u202e"))
    assert page.locator("main img, main script").count() == 0


def test_two_users_edit_one_key(open_page, etcd):
    etcd.put("pair/key", "first")
    pages = {text: open_page("keys/pair/key") for text in ("Ann's", "Bob's")}
    for text, page in pages.items():
        page.get_by_role("button", name="Edit").click()
        page.get_by_role("textbox", name="Value").fill(text)
    ann, bob = pages.values()
    ann.get_by_role("button", name="Save").click()
    expect(bob.get_by_text("Another client changed this key.")).to_be_visible()
    expect(bob.get_by_role("button", name="Save")).to_be_disabled()
    bob.get_by_role("button", name="Compare with the current value").click()
    expect(bob.get_by_label("Diff")).to_have_text("−Ann's+Bob's")
    bob.get_by_role("button", name="Save").click()
    expect(value_on(ann)).to_have_text("Bob's")


def test_a_key_is_created_with_a_ttl(open_page, etcd):
    etcd.put("new/there", "1")
    page = open_page("keys/new/")
    page.get_by_role("button", name="New key").click()
    name = page.get_by_label("Key name")
    name.fill("new/there")
    name.press("Enter")
    expect(page.get_by_text("new/there already exists.")).to_be_visible()
    name.fill("new/C:\\temp")
    name.press("Enter")
    page.get_by_role("textbox", name="Value").fill("2")
    page.get_by_label("TTL (optional)").fill("10")
    page.get_by_label("Unit").select_option("minutes")
    page.get_by_role("button", name="Save").click()
    expect(page.get_by_text("TTL 10 min, ")).to_be_visible()
    created = etcd.get("new/C:\\temp")
    assert (created.text, etcd.leases.time_to_live(created.lease).granted_ttl) == ("2", 600)


def test_a_ttl_is_set_and_removed(open_page, etcd, axe):
    etcd.put("ttl/key", "1")
    page = open_page("keys/ttl/key")
    page.get_by_role("button", name="Set TTL").click()
    dialog = page.get_by_role("dialog")
    dialog.get_by_label("TTL").fill("1.5")
    expect(dialog.get_by_role("button", name="Set TTL")).to_be_disabled()
    assert axe(page) == []
    dialog.get_by_label("TTL").fill("2")
    dialog.get_by_role("button", name="Set TTL").click()
    expect(page.get_by_text("TTL 2 hr, ")).to_be_visible()
    lease = etcd.get("ttl/key").lease
    assert etcd.leases.time_to_live(lease).granted_ttl == 7200

    page.get_by_role("button", name="Change TTL").click()
    dialog.get_by_label("Make the key permanent").check()
    dialog.get_by_role("button", name="Remove TTL").click()
    expect(page.get_by_text("Removed the TTL of ttl/key.")).to_be_visible()
    assert etcd.get("ttl/key").lease == 0
    with pytest.raises(LeaseNotFound):
        etcd.leases.time_to_live(lease)


def test_a_key_is_duplicated_and_its_prefix_renamed(open_page, etcd, axe):
    open_page.expects("409")
    lease = etcd.leases.grant(600)
    etcd.put("copies/a", "1", lease=lease)
    page = open_page("keys/copies/a")
    page.get_by_role("button", name="Duplicate").click()
    page.get_by_label("New name").fill("copies/b")
    page.keyboard.press("Enter")
    expect(page.get_by_role("heading", level=1)).to_have_text("copies/b")

    page.get_by_role("treeitem", name="copies/").click()
    expect(page.get_by_role("heading", level=1)).to_have_text("copies/")
    page.get_by_role("button", name="Rename").click()
    page.get_by_label("New prefix").fill("copies/inner")
    page.keyboard.press("Enter")
    expect(page.get_by_text("copies/inner/ is inside copies/.")).to_be_visible()
    assert axe(page) == []
    page.get_by_label("New prefix").fill("moved")
    page.keyboard.press("Enter")
    expect(page.get_by_role("heading", level=1)).to_have_text("moved/")
    moved = {kv.key: kv.lease for kv in etcd.get_prefix("moved/")}
    assert moved == {b"moved/a": lease.id, b"moved/b": lease.id}
    assert not etcd.get_prefix("copies/")


def test_broken_yaml_is_saved_only_after_a_warning(open_page, etcd):
    valid, broken = "pool:\n  size: 1\n", "pool:\n  size: 1\n idle: 2\n"
    etcd.put("syntax/app.yaml", valid)
    page = open_page("keys/syntax/app.yaml")
    page.get_by_role("button", name="Edit").click()
    page.get_by_role("textbox", name="Value").fill(broken)
    page.get_by_role("button", name="Save").click()
    warning = page.get_by_role("dialog", name="Save invalid YAML?")
    expect(warning).to_contain_text("Line 3, column 2")
    assert etcd.get("syntax/app.yaml").text == valid
    page.get_by_role("button", name="Save anyway").click()
    expect(page.get_by_text("Saved syntax/app.yaml.")).to_be_visible()
    assert etcd.get("syntax/app.yaml").text == broken


def test_a_secret_is_masked_until_it_is_revealed(open_page, etcd):
    for password in ("hunter1", "hunter2"):
        etcd.put("masked/db", f'{{"host": "db", "password": "{password}"}}')
    page = open_page("keys/masked/")
    page.get_by_role("link", name=f"host: db, password: {DOTS}").click()
    expect(value_on(page)).to_contain_text(DOTS)
    assert "hunter" not in page.content()
    page.get_by_role("radio", name="Diff").click()
    expect(value_on(page)).to_contain_text(DOTS)
    assert "hunter" not in page.content()
    page.get_by_role("button", name="Reveal masked/db").click()
    expect(value_on(page)).to_contain_text("hunter1")


def test_a_draft_stays_with_its_key(open_page, etcd):
    for name in ("one", "two"):
        etcd.put(f"drafts/{name}", name)
    page = open_page("keys/drafts/one")
    page.get_by_role("button", name="Edit").click()
    page.get_by_role("textbox", name="Value").fill("typed")
    page.get_by_role("treeitem", name="two").click()
    expect(page.get_by_role("heading", level=1)).to_have_text("drafts/two")
    expect(value_on(page)).to_have_text("two")
    page.get_by_role("treeitem", name="one").click()
    expect(page.get_by_role("textbox", name="Value")).to_have_value("typed")


def test_a_prefix_is_exported_and_imported(open_page, etcd):
    etcd.put("files/a", "1")
    etcd.put("files/b", b"\xff")
    page = open_page("keys/files/")
    file = downloaded(page, "Export")
    etcd.put("files/a", "2")
    etcd.delete("files/b")
    page.get_by_role("button", name="Import").click()
    page.get_by_label("Export file").set_input_files(file)
    expect(page.get_by_text("1 new, 1 changed, 0 unchanged.")).to_be_visible()
    page.get_by_role("button", name="Import 2 keys").click()
    expect(page.get_by_text("Imported 2 keys.")).to_be_visible()
    assert [kv.value for kv in etcd.get_prefix("files/")] == [b"1", b"\xff"]


def test_an_export_asks_about_leased_keys(open_page, etcd, axe):
    lease = etcd.leases.grant(600)
    etcd.put("leased/a", "1")
    etcd.put("leased/b", "2", lease=lease)
    page = open_page("keys/leased/")
    page.get_by_role("link", name="Export").click()
    expect(page.get_by_text("1 of 2 keys has a lease.")).to_be_visible()
    assert axe(page) == []
    with page.expect_download() as download:
        page.get_by_role("dialog").get_by_role("button", name="Export").click()
    file = download.value.path()
    assert [entry["key"] for entry in json.loads(file.read_text())["leased"]] == ["leased/b"]

    etcd.leases.revoke(lease)
    page.get_by_role("button", name="Import").click()
    page.get_by_label("Export file").set_input_files(file)
    page.get_by_role("button", name="Continue").click()
    page.get_by_label("with the TTL from the file").check()
    page.get_by_role("button", name="Import 1 key").click()
    expect(page.get_by_text("Imported leased/b.")).to_be_visible()
    assert etcd.leases.time_to_live(etcd.get("leased/b").lease).granted_ttl == 600


def test_production_requires_its_name_before_a_deletion(open_page, console_cluster, etcd):
    for key in ("test/a", "test/b", "test2/a"):
        etcd.put(key, "1")
    options = {"write": True, "name": "shop", "production": True}
    with ServedConsole(console_cluster.endpoints, **options) as console:
        page = open_page("keys/test/", url=console.url, width=400)
        expect(page.get_by_text("production")).to_be_visible()
        page.get_by_role("button", name="Delete all 2").click()
        delete = page.get_by_role("dialog").get_by_role("button", name="Delete")
        expect(delete).to_be_disabled()
        page.mouse.move(2, 2)  # the second click of a double click lands on the backdrop
        page.mouse.down(click_count=2)
        page.mouse.up(click_count=2)
        page.get_by_label("Type shop to confirm.").fill("shop")
        delete.click()
        expect(page.get_by_text("Deleted 2 keys.")).to_be_visible()
        page.close()
    assert [kv.key for kv in etcd.get_prefix("test")] == [b"test2/a"]


def test_a_read_only_console_offers_no_changes(open_page, console_cluster, etcd):
    etcd.put("viewing/key", "1")
    etcd.put("viewing/key", "2")
    with ServedConsole(console_cluster.endpoints) as console:
        page = open_page("keys/viewing/key", url=console.url)
        expect(value_on(page)).to_have_text("2")
        expect(page.get_by_text("read-only")).to_be_visible()
        expect(page.get_by_role("main").get_by_role("button")).to_have_text(["Compare with…"])
        page.close()


def test_the_tree_updates_again_after_viewing_the_past(open_page, etcd):
    revision = etcd.put("tree/old", "1").revision
    page = open_page(f"keys/tree/?at={revision}")
    expect(page.get_by_role("treeitem", name="old")).to_be_visible()
    etcd.put("tree/newer", "1")
    page.get_by_role("button", name="Back to now").click()
    expect(page.get_by_role("treeitem", name="newer")).to_be_visible()
    etcd.put("tree/newest", "1")
    expect(page.get_by_role("treeitem", name="newest")).to_be_visible()
