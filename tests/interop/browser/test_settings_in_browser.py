"""The Settings screen in a browser."""

import json

import pytest
from playwright.sync_api import expect
from pydantic import BaseModel, Field, SecretStr, field_validator

from etcd_pinwheel.cli.tools.console.shop.data import INITIAL_RELEASES, WINTER
from etcd_pinwheel.cli.tools.console.shop.models import Checkout
from etcd_pinwheel.client.recipes.configuration.masking import DOTS
from tests.support.console.served_console import ServedConsole

pytestmark = pytest.mark.process

PASTE = """(field, text) => {
    const clipboardData = new DataTransfer();
    clipboardData.setData('text', text);
    field.select();
    field.dispatchEvent(new ClipboardEvent('paste', { clipboardData, cancelable: true }));
}"""


class Sale(BaseModel):
    banner: str = Field("", description="Text on the banner")
    discount: int = Field(0, description="Discount", le=60, json_schema_extra={"unit": "%"})


class Shop(BaseModel):
    sale: Sale = Sale()


class Vault(BaseModel):
    pin: SecretStr

    @field_validator("pin")
    @classmethod
    def has_no_spaces(cls, pin):
        if " " in pin.get_secret_value():
            raise ValueError(f"{pin.get_secret_value()!r} contains a space")
        return pin


def console_with_models(cluster):
    models = dict.fromkeys(["sale", "axe", "fresh", "fleet"], Shop)
    models |= {"vault": Vault, "checkout": Checkout}
    return ServedConsole(cluster.endpoints, write=True, models=models)


@pytest.fixture
def served(shared, console_cluster):
    return shared(console_with_models, console_cluster)


def report(etcd, app, numbers, release, error=""):
    """Store the reports of simulated instances."""
    for n in numbers:
        fields = {"instance": f"{app}-{n}", "releases": {f"{app}/prod": release}}
        fields |= {"source": "etcd", "trouble": error, "layers": [f"{app}/prod"]}
        etcd.put(f"settings/{app}/prod/instances/{n}", json.dumps(fields))


def button(scope, name):
    return scope.get_by_role("button", name=name, exact=True)


def publish_draft(page, number):
    page.get_by_label("Comment", exact=True).fill("A reason")
    button(page, "Publish").click()
    expect(page.get_by_role("heading", level=1)).to_contain_text(f"uses release {number}.")


def test_a_published_setting_reaches_the_application(open_page, etcd):
    releases = etcd.releases("sale", env="prod")
    releases.publish({"sale": {"banner": "Boots", "discount": 10}}, comment="The first")
    with etcd.settings("sale", Shop, env="prod", instance="till") as application:
        page = open_page("settings/sale/prod")
        page.get_by_role("button", name="Edit settings").click()
        discount = page.get_by_label("Discount", exact=True)
        discount.fill("70")
        page.get_by_label("Comment").fill("Boots have to go")
        expect(page.locator(".is-bad")).to_have_text("At most 60.")
        publish = page.get_by_role("button", name="Publish")
        expect(publish).to_be_disabled()
        discount.fill("50")
        expect(page.locator(".diff")).to_have_text("Discount10 % 50 %")
        publish.click()
        expect(page.get_by_role("heading", level=1)).to_contain_text("sale uses release 2.")
        expect(page.get_by_text("1 instance runs it.")).to_be_visible()
        assert application.current.sale == Sale(banner="Boots", discount=50)
        assert releases.current().comment == "Boots have to go"
        page.get_by_role("button", name="Undo").click()
        expect(page.get_by_role("heading", name="sale uses release 3.")).to_be_visible()
        assert releases.current().values["sale"]["discount"] == 10


def test_concurrent_edits_are_merged(open_page, etcd):
    releases = etcd.releases("pair", env="prod")
    releases.publish({"size": 1, "name": "a", "rate": 1.0})
    page = open_page("settings/pair/prod")
    page.get_by_role("button", name="Edit settings").click()
    page.get_by_label("size", exact=True).fill("2")
    page.get_by_label("Comment").fill("Mine")
    releases.publish({"size": 3, "name": "b", "rate": 1.0}, author="Ann")
    expect(page.get_by_text("Ann published release 2 while you were editing.")).to_be_visible()
    expect(page.get_by_text("You changed this setting too.")).to_have_count(1)
    publish = page.get_by_role("button", name="Publish")
    expect(publish).to_be_disabled()
    page.get_by_role("button", name="Apply my changes on top").click()
    publish.click()
    expect(page.get_by_role("heading", name="pair uses release 3.")).to_be_visible()
    assert releases.current().values == {"size": 2, "name": "b", "rate": 1.0}
    assert isinstance(releases.current().values["rate"], float)


def test_a_draft_does_not_end_a_new_canary_unseen(open_page, etcd):
    releases = etcd.releases("unseen", env="prod")
    releases.publish({"size": 1})
    for n in range(3):
        fields = {"instance": "host", "releases": {"unseen/prod": 1}, "source": "etcd"}
        etcd.put(f"settings/unseen/prod/instances/{n}", json.dumps(fields | {"trouble": ""}))
    page = open_page("settings/unseen/prod")
    button(page, "Edit settings").click()
    page.get_by_label("size", exact=True).fill("3")
    page.get_by_label("Comment").fill("Mine")
    publish = button(page, "Publish to all 3")
    expect(publish).to_be_enabled()
    expect(page.get_by_text("so it would run on all 3")).to_be_visible()
    expect(button(page, "Start canary")).to_be_disabled()

    releases.start_trial({"size": 2})
    expect(page.get_by_text("Canary 2 started while you were editing.")).to_be_visible()
    expect(publish).to_be_disabled()
    button(page, "Continue anyway").click()
    publish.click()
    expect(page.get_by_text("canary, ended by release 3")).to_be_visible()


def test_rejected_and_aborted_canaries_are_shown_as_such(open_page, etcd):
    releases = etcd.releases("rejected", env="prod")
    releases.publish({"size": 1})
    releases.end_trial(releases.start_trial({"size": 2}).number, author="ann")
    releases.start_trial({"size": "2O"})
    report(etcd, "rejected", [0], 1, "size: not an integer")
    page = open_page("settings/rejected/prod")
    expect(page.get_by_role("heading", level=1)).to_contain_text("rejected by its only instance")
    expect(page.get_by_text("canary, rolled back by ann")).to_be_visible()
    expect(button(page, "Promote canary 3")).to_be_disabled()
    page.get_by_label("Allow rolling out release 3").check()
    button(page, "Promote canary 3").click()
    expect(page.get_by_role("heading", level=1)).to_contain_text("uses release 3.")


def test_a_canary_does_not_take_the_place_of_another_unseen(open_page, etcd):
    releases = etcd.releases("moved", env="prod")
    releases.publish({"size": 1})
    releases.start_trial({"size": 2})
    page = open_page("settings/moved/prod")
    expect(button(page, "Promote canary 2")).to_be_visible()
    releases.start_trial({"size": 1, "flag": True})
    expect(page.get_by_text("The canaries have changed. Now running: 3, 2.")).to_be_visible()
    expect(page.locator(".canary button")).to_have_count(0)
    button(page, "Show controls").click()
    button(page, "Promote canary 2").click()
    expect(page.get_by_label("it overwrites later changes to size")).not_to_be_checked()
    expect(button(page, "Promote canary 3")).to_be_disabled()


def test_a_canary_is_widened_promoted_and_rolled_back(open_page, etcd):
    releases = etcd.releases("canary", env="prod")
    releases.publish({"page": "classic"})
    report(etcd, "canary", range(12), 1)
    page = open_page("settings/canary/prod")
    page.get_by_role("button", name="Edit settings").click()
    page.get_by_label("page", exact=True).fill("one step")
    page.get_by_label("Comment").fill("Faster?")
    count = page.get_by_label("Number of canary instances")
    count.clear()
    expect(page.get_by_role("button", name="Start canary")).to_be_disabled()
    count.press_sequentially("3")
    page.get_by_role("button", name="Start canary").click()
    handle = page.get_by_role("slider", name="Instances in canary 2")
    expect(handle).to_have_value("3")
    handle.press("ArrowRight")
    page.get_by_role("button", name="Widen to 4").click()
    expect(page.get_by_role("heading", level=1)).to_contain_text(
        "Canary 2 is on 4 of 12 instances."
    )
    page.get_by_role("button", name="Promote canary 2").click()
    expect(page.get_by_role("heading", name="canary uses release 2.")).to_be_visible()
    assert releases.trials() == ()
    # The previous notice, with its own Undo, stays until the response arrives
    expect(page.get_by_text("Promoted release 2 to all instances.")).to_be_visible()
    page.get_by_role("button", name="Undo").click()
    expect(page.get_by_role("heading", level=1)).to_have_text(
        "canary uses release 3. Canary 2 is on 4 of 12 instances."
    )
    expect(button(page, "Roll back to release 2")).to_have_count(0)
    button(page, "Roll back canary 2").dblclick()  # a second request would fail with 409
    expect(page.get_by_text("Rolled back canary 2.")).to_be_visible()
    assert releases.trials() == ()


def test_a_growing_text_keeps_the_focus_and_a_reload_asks_first(open_page, etcd):
    etcd.releases("long", env="prod").publish({"text": ""})
    page = open_page("settings/long/prod")
    page.get_by_role("button", name="Edit settings").click()
    field = page.get_by_label("text", exact=True)
    field.fill("a" * 59)
    page.keyboard.type("bcd/e")
    with page.expect_event("dialog") as asked:
        page.evaluate("() => { setTimeout(() => location.reload()) }")
    asked.value.dismiss()
    expect(field).to_have_value("a" * 59 + "bcd/e")
    page.evaluate("() => { location.hash = '#/settings/nothing' }")
    expect(page.get_by_role("heading", level=1)).to_contain_text("nothing has no release yet.")


def test_a_rollback_from_the_timeline_is_reviewed_first(open_page, etcd):
    releases = etcd.releases("former", env="prod")
    releases.publish({"list": ["a", "b"], "gone": None}, comment="Good")
    releases.publish({"list": ["c"], "new": {"deep": True}}, comment="Bad")
    page = open_page("settings/former/prod")
    expect(page.get_by_text("new.deep")).to_be_visible()
    page.keyboard.press("ArrowLeft")  # to the revision of release 2
    page.keyboard.press("ArrowLeft")
    expect(page.get_by_role("heading", name="former uses release 1.")).to_be_visible()
    button(page, "Roll back…").click()
    expect(page.locator(".diff li")).to_have_count(3)
    assert releases.current().number == 2
    button(page, "Roll back").click()
    expect(page.get_by_role("heading", name="former uses release 3.")).to_be_visible()
    assert releases.current().values == {"list": ["a", "b"], "gone": None}


def test_the_release_list_offers_a_rollback(open_page, etcd):
    releases = etcd.releases("listed", env="prod")
    releases.publish({"size": 1, "url": "db://app:hunter2-old@db"})
    releases.publish({"size": 2})
    page = open_page("settings/listed/prod")
    button(page, "Roll back to release 1").click()
    expect(page.locator(".diff li")).to_have_count(2)
    expect(page.get_by_label("url", exact=True)).to_have_attribute("type", "password")
    page.get_by_label("Comment").fill("Size 2 is too slow")
    button(page, "Roll back").click()
    expect(page.get_by_text("Rolled back to the values of release 1")).to_be_visible()
    assert releases.current().values == releases.get(1).values
    assert releases.current().comment == "Size 2 is too slow"


def test_the_instances_of_each_release_are_listed(open_page, etcd, axe):
    releases = etcd.releases("fleet", env="prod")
    releases.publish({"sale": {"discount": 10}})
    with (
        etcd.settings("fleet", Shop, env="prod", instance="strict", labels={"zone": "a"}),
        etcd.settings("fleet", env="prod", instance="lenient", labels={"zone": "b"}),
    ):
        page = open_page("settings/fleet/prod")
        button(page, "Release 1: 2 instances").click()
        dialog = page.get_by_role("dialog")
        rows = dialog.locator("tbody tr")
        expect(rows).to_have_text(["lenient1Up to datezone=b", "strict1Up to datezone=a"])
        before = etcd.range("settings/fleet/prod/current").revision
        releases.publish({"sale": {"discount": 70}})
        expect(rows).to_have_count(1)
        expect(rows).to_contain_text(["Update rejectedsale.discount: Input should be less than"])
        assert axe(page) == []
        button(dialog, "Close").click()
        button(page, "1 instance on release 2").click()
        expect(rows).to_have_text(["lenient2Up to datezone=b"])
        dialog.get_by_role("combobox").select_option("all")
        dialog.get_by_role("searchbox").fill("zone=a")
        expect(dialog.get_by_role("status")).to_have_text("1 matching instance")
        expect(rows).to_contain_text(["strict"])
    page.evaluate(f"() => {{ location.hash = '#/settings/fleet/prod?at={before}' }}")
    button(page, "Release 1: 2 instances").click()
    expect(rows).to_have_text(["lenient1Up to datezone=b", "strict1Up to datezone=a"])


def test_secrets_are_masked_until_they_are_revealed(open_page, etcd):
    releases = etcd.releases("masked", env="prod")
    values = {"api_key": "secret://vault/key", "tls_key": "hunter2\nline"}
    releases.publish({**values, "password": "hunter2-old"}, comment="Use hunter2-old")
    releases.publish({**values, "password": "hunter2-now"}, comment="Rotate to hunter2-now")
    releases.start_trial({**values, "password": "hunter2-new"}, percent=50)
    report(etcd, "masked", [1], 2, "'hunter2-new' is too short")
    page = open_page("settings/masked/prod?release=1")
    rows, canary = page.locator(".values"), page.locator(".canary")
    expect(rows.locator(".differs dd")).to_have_text(f"{DOTS} {DOTS}Reveal")
    expect(rows).to_contain_text("secret://vault/key")
    expect(page.get_by_text(f"'{DOTS}' is too short")).to_be_visible()
    assert "hunter2" not in page.content()
    button(rows, "Reveal password").click()
    expect(rows).to_contain_text("hunter2-now hunter2-old")
    button(canary, "Reveal password").click()
    expect(canary).to_contain_text("hunter2-now hunter2-new")
    button(canary, "Hide password").click()
    button(page, "Close").click()

    button(page, "Edit settings").click()
    field = page.get_by_label("password", exact=True)
    field.fill("hunter2-typed")
    expect(page.locator(".diff")).to_have_text(f"password{DOTS} {DOTS}Reveal")
    expect(field).to_have_attribute("type", "password")
    expect(page.get_by_label("api_key", exact=True)).to_have_attribute("type", "text")
    expect(page.get_by_label("tls_key", exact=True)).to_have_count(0)
    button(rows, "Reveal tls_key").click()
    expect(page.get_by_label("tls_key", exact=True)).to_have_value("hunter2\nline")
    button(rows, "Reveal password").click()
    expect(field).to_have_attribute("type", "text")
    expect(field).to_have_value("hunter2-typed")
    field.evaluate(PASTE, "two\nlines")
    publish_draft(page, 4)
    assert releases.current().values == {**values, "password": "two\nlines"}


def test_a_secret_field_of_the_model_is_masked_in_validation_errors(open_page, etcd, served):
    etcd.releases("vault", env="prod").publish({"pin": "4711"}, comment="Set the PIN to 4711")
    page = open_page("settings/vault/prod")
    expect(page.locator(".value dd")).to_have_text(f"{DOTS}Reveal")
    button(page, "Edit settings").click()
    page.get_by_label("Pin", exact=True).fill("open sesame")
    expect(page.locator(".is-bad")).to_contain_text(f"'{DOTS}' contains a space")
    draft = {"thing": "vault/prod", "base": 1, "comment": "x", "changes": {"pin": ["text", "a b"]}}
    draft["based_on"] = etcd.releases("vault", env="prod").state().token
    _, rejection = served.ask("api/settings/publish", draft)
    assert f"'{DOTS}' contains a space" in rejection["cannot"][1]
    (mark,) = served.ask("api/settings?thing=vault/prod")[1]["view"]["timeline"]["marks"]
    assert mark["text"] == ["settings.mark", 1, f"Set the PIN to {DOTS}"]


def test_settings_are_added_to_an_empty_release_and_removed(open_page, etcd):
    releases = etcd.releases("blank", env="prod")
    releases.publish({})
    page = open_page("settings/blank/prod")
    button(page, "Edit settings").click()
    for path in ("routes", "db.password"):
        page.get_by_label("New setting").fill(path)
        button(page, "Add").click()
        expect(page.get_by_label(path, exact=True)).to_be_focused()
    page.keyboard.type("hunter2")
    page.get_by_label("Type of routes").select_option("json")
    editor = page.get_by_role("textbox", name="routes").and_(page.locator(".code-editor textarea"))
    editor.fill("[\n  1,\n  x\n]")
    expect(page.locator(".code-message")).to_contain_text("Line 3, column 3")
    editor.fill("[1, 2]")
    expect(page.locator(".diff li")).to_have_count(2)
    expect(page.get_by_label("db.password", exact=True)).to_have_attribute("type", "password")
    publish_draft(page, 2)
    assert releases.current().values == {"routes": [1, 2], "db": {"password": "hunter2"}}
    button(page, "Edit settings").click()
    button(page, "Remove routes").click()
    button(page, "Remove db.password").click()
    publish_draft(page, 3)
    assert releases.current().values == {}


def test_a_field_of_the_model_is_set_and_removed(open_page, etcd):
    page = open_page("settings/fresh")
    button(page, "Edit settings").click()
    button(page, "Set Discount").click()
    page.get_by_label("Discount", exact=True).fill("5")
    publish_draft(page, 1)
    assert etcd.releases("fresh").current().values == {"sale": {"discount": 5}}
    button(page, "Edit settings").click()
    button(page, "Remove Discount").click()
    publish_draft(page, 2)
    assert etcd.releases("fresh").current().values == {}


def test_a_link_scrolls_to_a_setting_beyond_the_row_limit(open_page, etcd):
    etcd.releases("many", env="prod").publish({f"s{n:03}": n for n in range(210)})
    page = open_page("settings/many/prod?setting=s205")
    row = page.locator(".value[aria-current]")
    expect(row).to_have_text("s205205")
    expect(row).to_be_in_viewport()


def test_all_settings_of_the_demo_fit_a_short_window(open_page, etcd):
    releases, values = etcd.releases("checkout", env="prod"), INITIAL_RELEASES[0].values
    releases.publish({**values, "sale": {"banner": WINTER, "discount": 15}})
    releases.start_trial({**values, "payment": {"invoice": True, "page": "one step"}}, percent=25)
    report(etcd, "checkout", range(11), 1)
    report(etcd, "checkout", [11], 1, "db.pool_size: Input should be less than or equal to 30")
    page = open_page("settings/checkout/prod")
    page.set_viewport_size({"width": 1366, "height": 640})  # this collapses the timeline
    expect(page.get_by_text("checkout-11 rejected the update.")).to_be_in_viewport()
    expect(page.locator(".value")).to_have_count(8)
    expect(page.locator(".value").last).to_be_in_viewport(ratio=1)


@pytest.mark.parametrize("theme", ["light", "dark"])
def test_the_screen_is_accessible(open_page, etcd, axe, theme):
    releases = etcd.releases("axe", env="prod")
    releases.publish({"sale": {"banner": "<b>Boots</b>", "discount": 5}})
    releases.start_trial({"sale": {"banner": "Coats"}}, percent=50)
    report(etcd, "axe", range(4), 1)
    page = open_page("settings/axe/prod", theme=theme)
    expect(page.get_by_text("<b>Boots</b>").first).to_be_visible()
    assert axe(page) == []
    page.get_by_role("button", name="Edit settings").click()
    page.get_by_label("Discount", exact=True).fill("70")
    expect(page.locator(".is-bad")).to_have_text("At most 60.")
    assert axe(page) == []
