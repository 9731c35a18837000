"""The screen of keys, as people use it."""

from __future__ import annotations

import pytest
from playwright.sync_api import expect

from tests.support.console.served_console import ServedConsole

pytestmark = pytest.mark.process

CONFIG_MAP = b"k8s\0\n\x0f\n\x02v1\x12\tConfigMap\x12\0"


def value_on(page):
    return page.get_by_label("Value", exact=True).last


def downloaded(page, link):
    with page.expect_download() as download:
        page.get_by_role("link", name=link).click()
    return download.value.path()


def test_a_deleted_folder_is_found_and_brought_back(open_page, etcd):
    for n in range(7):
        etcd.put(f"winter/{n}", f"Boots {n} % off")
    etcd.delete_prefix("winter/")
    page = open_page("keys/winter/")
    page.get_by_role("button", name="Bring back 7 keys").click()
    expect(page.get_by_text("7 keys are as they were.")).to_be_visible()
    assert etcd.get("winter/3").text == "Boots 3 % off"
    page.get_by_role("button", name="Undo").click()
    expect(page.get_by_text("7 keys deleted.")).to_be_visible()
    expect(page.get_by_role("button", name="Bring back 7 keys")).to_be_visible()
    assert not etcd.get_prefix("winter/")


def test_axe_finds_nothing(open_page, etcd, axe):
    etcd.put("axe/key", '{"a": 1}')
    etcd.put("axe/key", '{"a": 2}')
    page = open_page("keys/axe/key")
    expect(page.get_by_role("button", name="Undo this change")).to_be_visible()
    assert axe(page) == []


def test_of_a_megabyte_the_beginning_is_shown(open_page, etcd):
    value = "".join(f"line {n:010}\n" for n in range(65536)).encode()
    etcd.put("large/key", value)
    page = open_page("keys/large/key")
    expect(page.get_by_text("This is the beginning of 1 MB.")).to_be_visible()
    assert value_on(page).inner_text().split()[-1] == "0000004095"
    expect(page.get_by_role("button", name="Edit")).to_have_count(0)
    assert downloaded(page, "Download all of it").read_bytes() == value


def test_binary_keys_and_values(open_page, etcd):
    etcd.put(b"binary/\xff\0", bytes(range(256)))
    page = open_page("keys/binary/")
    page.get_by_role("link", name=r"\xff\u0000").click()
    expect(value_on(page)).to_contain_text("0040  40 41 42 43")
    expect(page.get_by_role("button", name="Edit")).to_have_count(0)
    assert downloaded(page, "Download all of it").read_bytes() == bytes(range(256))


def test_what_kubernetes_has_written_is_named_and_left_alone(open_page, etcd):
    etcd.put("/registry/configmaps/default/shop", CONFIG_MAP)
    page = open_page("keys//registry/configmaps/default/shop")
    expect(value_on(page)).to_have_text("v1 ConfigMap")
    expect(page.get_by_text("belongs to Kubernetes: change it there.")).to_be_visible()
    for button in ("Edit", "Delete", "Undo"):
        expect(page.get_by_role("button", name=button)).to_have_count(0)


def test_text_stays_text(open_page, etcd):
    name, value = "<img src=x onerror=alert(1)>?#%", "<script>alert(2)<\\/script>\u202etxt.exe"
    etcd.put(f"html/{name}", value)
    page = open_page("keys/html/")
    page.get_by_role("treeitem", name=name).click()
    expect(page.get_by_role("heading", level=1)).to_have_text(f"html/{name}")
    expect(value_on(page)).to_have_text(value.replace("\u202e", r"\u202e"))
    assert page.locator("main img, main script").count() == 0


def test_two_people_edit_one_key(open_page, etcd):
    etcd.put("pair/key", "first")
    pages = {text: open_page("keys/pair/key") for text in ("Ann's", "Bob's")}
    for text, page in pages.items():
        page.get_by_role("button", name="Edit").click()
        page.get_by_role("textbox", name="Value").fill(text)
    ann, bob = pages.values()
    ann.get_by_role("button", name="Save").click()
    expect(bob.get_by_text("Somebody else has just changed this key.")).to_be_visible()
    expect(bob.get_by_role("button", name="Save")).to_be_disabled()
    bob.get_by_role("button", name="Compare it with what is there now").click()
    expect(bob.get_by_label("What changed")).to_have_text("−Ann's+Bob's")
    bob.get_by_role("button", name="Save").click()
    expect(value_on(ann)).to_have_text("Bob's")


def test_a_new_key(open_page, etcd):
    etcd.put("new/there", "1")
    page = open_page("keys/new/")
    page.get_by_role("button", name="New key").click()
    name = page.get_by_label("Its name")
    name.fill("new/there")
    name.press("Enter")
    expect(page.get_by_text("There is a key new/there already.")).to_be_visible()
    name.fill("new/C:\\temp")
    name.press("Enter")
    page.get_by_role("textbox", name="Value").fill("2")
    page.get_by_role("button", name="Save").click()
    expect(page.get_by_text("is saved.")).to_be_visible()
    assert etcd.get("new/C:\\temp").text == "2"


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


def test_a_folder_is_exported_and_imported(open_page, etcd):
    etcd.put("files/a", "1")
    etcd.put("files/b", b"\xff")
    page = open_page("keys/files/")
    file = downloaded(page, "Export")
    etcd.put("files/a", "2")
    etcd.delete("files/b")
    page.get_by_role("button", name="Import").click()
    page.get_by_label("A file that was exported here").set_input_files(file)
    expect(page.get_by_text("1 new, 1 changed, 0 the same as now.")).to_be_visible()
    page.get_by_role("button", name="Write 2 keys").click()
    expect(page.get_by_text("2 keys written.")).to_be_visible()
    assert [kv.value for kv in etcd.get_prefix("files/")] == [b"1", b"\xff"]


def test_in_production_its_name_is_typed_before_a_deletion(open_page, console_cluster, etcd):
    for key in ("test/a", "test/b", "test2/a"):
        etcd.put(key, "1")
    options = {"write": True, "name": "shop", "production": True}
    with ServedConsole(console_cluster.endpoints, **options) as console:
        page = open_page("keys/test/", url=console.url, width=400)
        expect(page.get_by_text("production")).to_be_visible()
        page.get_by_role("button", name="Delete all 2").click()
        delete = page.get_by_role("dialog").get_by_role("button", name="Delete")
        expect(delete).to_be_disabled()
        page.get_by_label("Type shop to go on.").fill("shop")
        delete.click()
        expect(page.get_by_text("2 keys deleted.")).to_be_visible()
        page.close()
    assert [kv.key for kv in etcd.get_prefix("test")] == [b"test2/a"]


def test_without_write_nothing_offers_a_change(open_page, console_cluster, etcd):
    etcd.put("looking/key", "1")
    etcd.put("looking/key", "2")
    with ServedConsole(console_cluster.endpoints) as console:
        page = open_page("keys/looking/key", url=console.url)
        expect(value_on(page)).to_have_text("2")
        expect(page.get_by_text("read-only")).to_be_visible()
        expect(page.get_by_role("main").get_by_role("button")).to_have_text(["Compare with…"])
        page.close()


def test_the_tree_goes_on_after_a_look_at_the_past(open_page, etcd):
    revision = etcd.put("tree/old", "1").revision
    page = open_page(f"keys/tree/?at={revision}")
    expect(page.get_by_role("treeitem", name="old")).to_be_visible()
    etcd.put("tree/newer", "1")
    page.get_by_role("button", name="Back to now").click()
    expect(page.get_by_role("treeitem", name="newer")).to_be_visible()
    etcd.put("tree/newest", "1")
    expect(page.get_by_role("treeitem", name="newest")).to_be_visible()
