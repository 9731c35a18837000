"""The screen of settings, as people use it who do not program."""

from __future__ import annotations

import json

import pytest
from playwright.sync_api import expect
from pydantic import BaseModel, Field

from tests.support.console.served_console import ServedConsole

pytestmark = pytest.mark.process


AFTER_PAINT = "() => new Promise((done) => requestAnimationFrame(() => setTimeout(done)))"
"""Waits until Preact has run the effects of the last render."""


class Sale(BaseModel):
    banner: str = Field("", description="Text on the banner")
    discount: int = Field(0, description="Discount", le=60, json_schema_extra={"unit": "%"})


class Shop(BaseModel):
    sale: Sale = Sale()


def knowing_models(cluster):
    return ServedConsole(cluster.endpoints, write=True, models={"sale": Shop, "axe": Shop})


@pytest.fixture
def served(shared, console_cluster):
    """A console that knows the models of two applications."""
    return shared(knowing_models, console_cluster)


def report(etcd, app, count, release):
    """Report what instances of an application run, as they do themselves."""
    for n in range(count):
        user = {"instance": f"{app}-{n}", "releases": {f"{app}/prod": release}}
        user |= {"source": "etcd", "trouble": ""}
        etcd.put(f"settings/{app}/prod/instances/{n}", json.dumps(user))


def test_a_setting_is_published_and_its_program_takes_it(open_page, etcd):
    releases = etcd.releases("sale", env="prod")
    releases.publish({"sale": {"banner": "Boots", "discount": 10}}, comment="The first")
    with etcd.settings("sale", Shop, env="prod", instance="till") as program:
        page = open_page("settings/sale/prod")
        page.get_by_role("button", name="Change settings").click()
        discount = page.get_by_label("Discount", exact=True)
        discount.fill("70")
        page.get_by_label("Why?").fill("Boots have to go")
        expect(page.locator(".is-bad")).to_have_text("At most 60.")
        publish = page.get_by_role("button", name="Publish")
        expect(publish).to_be_disabled()
        discount.fill("50")
        expect(page.locator(".diff")).to_have_text("Discount10 % 50 %")
        publish.click()
        expect(page.get_by_role("heading", name="Sale uses release 2.")).to_be_visible()
        expect(page.get_by_text("Its one instance runs it.")).to_be_visible()
        assert program.current.sale == Sale(banner="Boots", discount=50)
        assert releases.current().comment == "Boots have to go"
        page.get_by_role("button", name="Undo").click()
        expect(page.get_by_role("heading", name="Sale uses release 3.")).to_be_visible()
        assert releases.current().values["sale"]["discount"] == 10


def test_two_people_lose_nothing(open_page, etcd):
    releases = etcd.releases("pair", env="prod")
    releases.publish({"size": 1, "name": "a", "rate": 1.0})
    page = open_page("settings/pair/prod")
    page.get_by_role("button", name="Change settings").click()
    page.get_by_label("size", exact=True).fill("2")
    page.get_by_label("Why?").fill("Mine")
    releases.publish({"size": 3, "name": "b", "rate": 1.0}, author="Ann")
    expect(page.get_by_text("Ann has published release 2 since you began.")).to_be_visible()
    expect(page.get_by_text("You have changed this, too.")).to_have_count(1)
    publish = page.get_by_role("button", name="Publish")
    expect(publish).to_be_disabled()
    page.get_by_role("button", name="Put my changes on top of it").click()
    publish.click()
    expect(page.get_by_role("heading", name="Pair uses release 3.")).to_be_visible()
    assert releases.current().values == {"size": 2, "name": "b", "rate": 1.0}
    assert isinstance(releases.current().values["rate"], float)


def test_a_trial_is_pulled_over_more_instances(open_page, etcd):
    releases = etcd.releases("trial", env="prod")
    releases.publish({"page": "classic"})
    report(etcd, "trial", 12, 1)
    page = open_page("settings/trial/prod")
    page.get_by_role("button", name="Change settings").click()
    page.get_by_label("page", exact=True).fill("one step")
    page.get_by_label("Why?").fill("Faster?")
    count = page.get_by_label("Instances that try it")
    count.clear()
    expect(page.get_by_role("button", name="Try it first")).to_be_disabled()
    count.press_sequentially("3")
    page.get_by_role("button", name="Try it first").click()
    handle = page.get_by_role("slider", name="Instances that try release 2")
    expect(handle).to_have_value("3")
    page.evaluate(AFTER_PAINT)  # an effect resets the new slider to the trial's count
    handle.press("ArrowRight")
    page.get_by_role("button", name="Try on 4").click()
    expect(page.get_by_role("heading", level=1)).to_contain_text("2 is being tried on 4 of 12.")
    page.get_by_role("button", name="Use for all 12").click()
    expect(page.get_by_role("heading", name="Trial uses release 2.")).to_be_visible()
    assert releases.trials() == ()
    # The previous notice, with its own Undo, stays until the response arrives
    expect(page.get_by_text("Release 2 is now in force for all.")).to_be_visible()
    page.get_by_role("button", name="Undo").click()
    expect(page.get_by_role("heading", level=1)).to_have_text(
        "Trial uses release 3. 2 is being tried on 4 of 12."
    )


def test_a_long_text_is_typed_and_a_reload_asks_first(open_page, etcd):
    etcd.releases("long", env="prod").publish({"text": ""})
    page = open_page("settings/long/prod")
    page.get_by_role("button", name="Change settings").click()
    field = page.get_by_label("text", exact=True)
    field.fill("a" * 59)
    page.keyboard.type("bcd/e")
    with page.expect_event("dialog") as asked:
        page.evaluate("() => { setTimeout(() => location.reload()) }")
    asked.value.dismiss()
    expect(field).to_have_value("a" * 59 + "bcd/e")
    page.evaluate("() => { location.hash = '#/settings/nothing' }")
    expect(page.get_by_role("heading", level=1)).to_contain_text("Nothing has no release yet.")


def test_a_former_release_is_restored_after_it_was_seen(open_page, etcd):
    releases = etcd.releases("former", env="prod")
    releases.publish({"list": ["a", "b"], "gone": None}, comment="Good")
    releases.publish({"list": ["c"], "new": {"deep": True}}, comment="Bad")
    page = open_page("settings/former/prod")
    expect(page.get_by_text("new.deep")).to_be_visible()
    page.keyboard.press("ArrowLeft")  # to the change that is shown
    page.keyboard.press("ArrowLeft")
    expect(page.get_by_role("heading", name="Former uses release 1.")).to_be_visible()
    page.get_by_role("button", name="Restore…").click()
    expect(page.locator(".diff li")).to_have_count(3)
    assert releases.current().number == 2
    page.get_by_role("button", name="Publish").click()
    expect(page.get_by_role("heading", name="Former uses release 3.")).to_be_visible()
    assert releases.current().values == {"list": ["a", "b"], "gone": None}


@pytest.mark.parametrize("theme", ["light", "dark"])
def test_axe_finds_nothing(open_page, etcd, axe, theme):
    releases = etcd.releases("axe", env="prod")
    releases.publish({"sale": {"banner": "<b>Boots</b>", "discount": 5}})
    releases.start_trial({"sale": {"banner": "Coats"}}, percent=50)
    report(etcd, "axe", 4, 1)
    page = open_page("settings/axe/prod", theme=theme)
    expect(page.get_by_text("<b>Boots</b>").first).to_be_visible()
    assert axe(page) == []
    page.get_by_role("button", name="Change settings").click()
    page.get_by_label("Discount", exact=True).fill("70")
    expect(page.locator(".is-bad")).to_have_text("At most 60.")
    assert axe(page) == []
