"""Creating, importing, exporting, comparing and copying settings in the browser."""

import json

import pytest
from playwright.sync_api import expect
from pydantic import BaseModel, Field

from etcd_pinwheel import load_settings
from etcd_pinwheel.console.screens.settings.exchange import exported
from tests.support.console.served_console import ServedConsole, new_cluster

pytestmark = pytest.mark.process

SPRING = (
    "db.size: 5\r\n---\r\nspring.config.activate.on-profile: prod\r\ndb.size: 50\r\ntls: on\r\n"
)


class Pool(BaseModel):
    size: int = Field(10, le=100)
    name: str = "main"


def single_member(server_kind):
    return new_cluster(server_kind, size=1)


def with_models(cluster):
    return ServedConsole(cluster.endpoints, write=True, models={"pool": Pool, "cache": Pool})


def without_models(cluster, write):
    return ServedConsole(cluster.endpoints, write=write)


@pytest.fixture
def console_cluster(shared, server_kind):
    return shared(single_member, server_kind)


@pytest.fixture
def served(shared, console_cluster):
    return shared(with_models, console_cluster)


@pytest.fixture
def read_only(shared, console_cluster):
    return shared(without_models, console_cluster, False)


def button(scope, name):
    return scope.get_by_role("button", name=name, exact=True)


def open_dialog(page, item):
    button(page, "More").click()
    button(page, item).click()
    return page.get_by_role("dialog")


def editor(dialog):
    return dialog.get_by_role("textbox", name="Settings", exact=True)


def preview(dialog):
    return dialog.get_by_role("region", name="Preview")


def choose_file(dialog, name, data):
    with dialog.page.expect_file_chooser() as chooser:
        button(dialog, "Choose file…").click()
    chooser.value.set_files({"name": name, "mimeType": "text/plain", "buffer": data})


def test_the_first_application_on_an_empty_cluster(open_page, shared, console_cluster, etcd, axe):
    etcd.delete("settings/", prefix=True)
    page = open_page("settings", url=shared(without_models, console_cluster, True).url)
    button(page, "New application").click()
    dialog = page.get_by_role("dialog")
    name = dialog.get_by_label("Application name")
    expect(name).to_be_focused()
    name.fill("billing/eu")
    expect(preview(dialog)).to_contain_text("A name cannot contain “/”")
    name.fill("billing")
    editor(dialog).fill("db:\n  size: 5\n size: 6")
    expect(dialog.locator(".code-message")).to_contain_text("Line 3")
    expect(button(dialog, "Create application")).to_be_disabled()
    editor(dialog).fill("db:\n  size: 5")
    expect(preview(dialog)).to_contain_text("The first release will have 1 setting.")
    assert axe(page) == []
    button(dialog, "Create application").click()
    expect(page.get_by_role("heading", level=1)).to_contain_text("release 1")
    assert etcd.releases("billing").current().values == {"db": {"size": 5}}

    button(page, "New application").click()
    name.fill("billing")
    dialog.get_by_label("Environment name").fill("prod")
    expect(preview(dialog)).to_contain_text("billing already exists.")
    expect(button(dialog, "Create application")).to_be_disabled()


def test_an_application_starts_from_its_models_defaults(open_page, etcd):
    page = open_page("settings")
    button(page, "New application").click()
    dialog = page.get_by_role("dialog")
    dialog.get_by_label("Application name").fill("cache")
    button(dialog, "Insert model defaults").click()
    expect(editor(dialog)).to_have_value("size: 10\nname: main\n")
    button(dialog, "Create application").click()
    expect(page.get_by_text("Published release 1 of cache/default.")).to_be_visible()
    assert etcd.releases("cache").current().values == {"size": 10, "name": "main"}


def test_an_added_environment_inherits_from_default(open_page, etcd):
    etcd.releases("mail").publish({"retries": 3})
    page = open_page("settings/mail/default")
    dialog = open_dialog(page, "Add environment…")
    expect(dialog).to_contain_text("This environment inherits from “default”.")
    dialog.get_by_label("Environment name").fill("default")
    expect(preview(dialog)).to_contain_text("mail already has the environment default.")
    dialog.get_by_label("Environment name").fill("prod")
    button(dialog, "Add environment").click()
    page.wait_for_url("**/settings/mail/prod")
    expect(page.locator(".values")).to_contain_text("inherited")
    assert etcd.releases("mail", env="prod").current().values == {}


def test_a_spring_file_from_windows_is_imported_and_undone(open_page, etcd, axe):
    releases = etcd.releases("spring")
    releases.publish({"db": {"size": 1, "password": "hunter2"}})
    page = open_page("settings/spring/default")
    dialog = open_dialog(page, "Import…")
    choose_file(dialog, "application.yml", SPRING.encode("utf-16"))
    expect(preview(dialog)).to_contain_text("the file has the profiles prod. Under “Profiles”")
    dialog.get_by_label("Profiles").fill("prod")
    expect(preview(dialog)).to_contain_text("ine 5 has on, which is a string in YAML 1.2")
    choose_file(dialog, "application.yml", SPRING.replace("tls: on", "tls: true").encode("utf-16"))
    expect(preview(dialog)).to_contain_text("the file has the profiles prod")
    dialog.get_by_label("Profiles").fill("prod")
    expect(preview(dialog)).to_contain_text("Under “Dotted names”")
    dialog.get_by_label("Dotted names").select_option("Nest")
    expect(preview(dialog)).to_contain_text("3 changes from the active release (1).")
    assert "hunter2" not in page.content()
    assert axe(page) == []
    button(dialog, "Publish").click()
    expect(page.get_by_text("Published release 2 of spring/default.")).to_be_visible()
    assert releases.current().values == {"db": {"size": 50}, "tls": True}
    assert releases.current().comment == "Imported from application.yml"
    button(page, "Undo").click()
    expect(page.get_by_role("heading", level=1)).to_contain_text("release 3")
    assert releases.current().values == releases.get(1).values


def test_an_import_is_validated_and_never_replaces_an_unseen_release(open_page, etcd):
    open_page.expects("409 (Conflict)")
    releases = etcd.releases("pool")
    releases.publish({"size": 1, "name": "a"})
    page = open_page("settings/pool/default")
    dialog = open_dialog(page, "Import…")
    dialog.get_by_label("Format").select_option("TOML")
    dialog.get_by_label("Keep existing settings").check()
    editor(dialog).fill("size = 500")
    expect(preview(dialog)).to_contain_text("Fix 1 validation error")
    expect(button(dialog, "Publish")).to_be_disabled()
    editor(dialog).fill("size = 50")
    expect(button(dialog, "Publish")).to_be_enabled()
    releases.publish({"size": 1, "name": "b"}, author="Ann")
    button(dialog, "Publish").click()
    expect(dialog.get_by_role("alert")).to_contain_text("Ann")
    expect(preview(dialog)).to_contain_text("1 change from the active release (2).")
    button(dialog, "Publish").click()
    expect(page.get_by_text("Published release 3 of pool/default.")).to_be_visible()
    assert releases.current().values == {"size": 50, "name": "b"}


def test_a_read_only_console_exports_every_format(open_page, read_only, etcd, axe, tmp_path):
    values = {"db": {"host": "北京", "password": "hunter2"}}
    etcd.releases("files").publish({"limit": None})
    etcd.releases("files", env="prod").publish(values)
    page = open_page("settings/files/prod", url=read_only.url)
    for suffix in ("yaml", "json", "toml", "env", "properties"):
        dialog = open_dialog(page, "Export…")
        dialog.get_by_label("Format").select_option(suffix)
        expect(dialog).to_contain_text("look like secrets, in plaintext: db.password.")
        with page.expect_download() as download:
            button(dialog, "Download").click()
        name = download.value.suggested_filename
        assert name == f"files-prod-1.{suffix}"
        download.value.save_as(tmp_path / name)
        assert load_settings(tmp_path / name) == values

    dialog = open_dialog(page, "Export…")
    dialog.get_by_label("Format").select_option("TOML")
    dialog.get_by_label("Include inherited settings").check()
    expect(dialog).to_contain_text("limit is null, which TOML cannot hold")
    expect(button(dialog, "Download")).to_be_disabled()
    assert axe(page) == []


@pytest.mark.parametrize(
    ("language", "texts"),
    [
        ("en", ("More", "Import…", "Settings", "Placeholders", "Keep as text", "Publish")),
        ("zh", ("更多", "导入…", "配置内容", "占位符", "保留为文本", "发布")),
    ],
)
def test_an_exported_placeholder_is_imported_on_request(open_page, etcd, language, texts):
    more, import_file, content, label, keep, publish = texts
    values, releases = {"greeting": "Hello ${name}"}, etcd.releases(f"mail-{language}")
    releases.publish({"greeting": "Hello"})
    page = open_page(f"settings/mail-{language}/default", language=language)
    button(page, more).click()
    page.locator(".manage-menu").get_by_text(import_file).click()
    dialog = page.get_by_role("dialog")
    text = exported(values, "yaml", None)["text"]
    dialog.get_by_role("textbox", name=content, exact=True).fill(text)
    expect(dialog).to_contain_text(f"“{keep}”")
    dialog.get_by_label(label).select_option(keep)
    button(dialog, publish).click()
    expect(dialog).to_be_hidden()
    assert releases.current().values == values


def test_a_read_only_console_compares_environments(open_page, read_only, etcd, axe):
    etcd.releases("web").publish({"cache": 60, "size": 5})
    etcd.releases("web", env="staging").publish({"token": "hunter2"})
    etcd.releases("web", env="prod").publish({"size": 50})
    page = open_page("settings/web/prod", url=read_only.url)
    button(page, "More").click()
    expect(page.locator(".manage-menu li")).to_have_text(["Export…", "Compare environments…"])
    page.keyboard.press("ArrowDown")
    page.keyboard.press("Enter")
    dialog = page.get_by_role("dialog")
    expect(dialog).to_contain_text("2 of 3 settings differ.")
    expect(dialog.get_by_role("rowheader")).to_have_text(
        ["size (differs)", "token (differs)", "cache"]
    )
    expect(dialog.locator("tbody tr").first.locator("td")).to_have_text(["5 inherited", "50"])
    assert "hunter2" not in page.content()
    assert axe(page) == []
    dialog.get_by_role("button", name="Reveal").click()
    expect(dialog).to_contain_text("hunter2")
    expect(dialog.get_by_role("button", name="Copy")).to_have_count(0)
    page.keyboard.press("Escape")
    expect(button(page, "More")).to_be_focused()


def test_values_that_look_alike_are_quoted(open_page, etcd):
    etcd.releases("alike").publish({"host": "a", "size": 5})
    dialog = open_dialog(open_page("settings/alike/default"), "Import…")
    editor(dialog).fill('{host: "a ", size: "5"}')
    expect(dialog.locator("del")).to_have_text(['"a"', "5"])
    expect(dialog.locator("ins")).to_have_text(['"a "', '"5"'])


def test_the_reviewed_staging_release_is_copied_to_production(open_page, etcd, axe):
    open_page.expects("409 (Conflict)")
    staging, prod = (etcd.releases("shop", env=env) for env in ("staging", "prod"))
    staging.publish({"size": 2, "rate": 1.0})
    prod.publish({"size": 1})
    page = open_page("settings/shop/prod")
    dialog = open_dialog(page, "Compare environments…")
    button(dialog, "Copy staging to prod…").click()
    expect(preview(dialog)).to_contain_text("2 changes from the active release (1).")
    assert axe(page) == []

    prod.start_trial({"size": 9}, percent=10)
    button(dialog, "Publish to prod").click()
    expect(dialog.get_by_role("alert")).to_contain_text("Canary 2 is running")
    expect(preview(dialog)).to_contain_text("Publishing ends canary release 2.")

    staging.publish({"size": 3})
    button(dialog, "Publish to prod").click()
    expect(page.get_by_text("Published release 3 of shop/prod.")).to_be_visible()
    assert json.dumps(prod.current().values) == '{"size": 2, "rate": 1.0}'
    assert (prod.current().comment, prod.trials()) == ("Copied from staging release 1", ())

    with page.expect_response("**/api/settings/undo"):
        button(page, "Undo").click()
    assert prod.current().values == {"size": 1}
    assert [(each.release, each.percent) for each in prod.trials()] == [(2, 10)]


def test_a_misspelled_environment_names_the_published_ones(open_page, etcd):
    etcd.releases("typo", env="prod").publish({"size": 1})
    page = open_page("settings/typo/production")
    expect(page.locator(".stuck")).to_contain_text("This application has releases in prod.")


def open_copy(open_page, etcd, app, source, target):
    etcd.releases(app, env="staging").publish(source)
    prod = etcd.releases(app, env="prod")
    prod.publish(target)
    return prod, open_dialog(open_page(f"settings/{app}/prod"), "Copy between environments…")


def test_deselected_settings_survive_a_copy_and_a_conflict(open_page, etcd, axe):
    open_page.expects("409 (Conflict)")
    db = {"host": "prod-db", "password": "hunter2"}
    source = {"db": {"host": "test-db", "password": "test"}, "size": 2}
    prod, dialog = open_copy(open_page, etcd, "part", source, {"db": db, "size": 1})
    for path in ("db.host", "db.password"):
        dialog.get_by_role("checkbox", name=path).uncheck()
    expect(preview(dialog)).to_contain_text("1 change from the active release (1).")
    expect(preview(dialog)).to_contain_text("Unchanged: prod-db")
    assert "hunter2" not in dialog.page.content()
    assert axe(dialog.page) == []
    db["password"] = "rotated"
    prod.publish({"db": db, "size": 1})
    button(dialog, "Publish to prod").click()
    expect(preview(dialog)).to_contain_text("1 change from the active release (2).")
    button(dialog, "Publish to prod").click()
    expect(dialog).to_be_hidden()
    assert prod.current().values == {"db": db, "size": 2}


def test_the_filter_reaches_settings_beyond_the_list(open_page, etcd):
    prod, dialog = open_copy(open_page, etcd, "many", {f"k{n:03}": n for n in range(600)}, {})
    button(dialog, "Select none").click()
    expect(preview(dialog)).to_contain_text("There is nothing to publish.")
    dialog.get_by_label("Filter by name").fill("k599")
    dialog.get_by_role("checkbox", name="k599").check()
    button(dialog, "Publish to prod").click()
    expect(dialog).to_be_hidden()
    assert prod.current().values == {"k599": 599}


def test_an_impossible_selection_can_be_corrected(open_page, etcd):
    _, dialog = open_copy(open_page, etcd, "shape", {"db": "url", "a": 1}, {"db": {"host": "h"}})
    dialog.get_by_role("checkbox", name="db.host").uncheck()
    expect(preview(dialog)).to_contain_text("'db' is a section in only one environment")
    expect(button(dialog, "Publish to prod")).to_be_disabled()
    dialog.get_by_role("checkbox", name="db", exact=True).uncheck()
    expect(button(dialog, "Publish to prod")).to_be_enabled()


@pytest.mark.parametrize(
    ("env", "language", "edit", "heading"),
    [
        ("prod", "en", "Edit settings", "in prod"),
        ("default", "en", "Edit settings", "in the default environment"),
        ("prod", "zh", "编辑配置", "prod 环境"),
    ],
)
def test_the_edit_page_names_the_only_environment(open_page, etcd, env, language, edit, heading):
    app = f"solo-{env[0]}{language}"
    etcd.releases(app, env=env).publish({"size": 1})
    page = open_page(f"settings/{app}", language=language)
    button(page, edit).click()
    expect(page.locator(".values h2")).to_contain_text(heading)
    expect(page.locator(".publish-target")).to_contain_text(env)
