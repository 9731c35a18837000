"""The Find dialog in a browser."""

import json
import re

import pytest
from playwright.sync_api import expect
from pydantic import BaseModel, Field

from etcd_pinwheel.client.config import EXACTLY_ONCE_PREFIX
from etcd_pinwheel.console.screens import find
from etcd_pinwheel.console.sources import search
from tests.support.console.served_console import ServedConsole, single_member

pytestmark = pytest.mark.process

HOLD_POLLS = """() => {
    const send = fetch;
    window.polls = [];
    window.fetch = async (url, options) => {
        if (url.startsWith('api/find')) {
            window.lastSignal = options.signal;
            await new Promise((release) => polls.push(release));
        }
        return send(url, options);
    };
}"""
"""Holds each of Find's requests until the test calls its function in ``polls``."""


class Billing(BaseModel):
    pool_size: int = Field(5, title="Database connections")


def console_with_model(cluster):
    return ServedConsole(cluster.endpoints, models={"billing": Billing})


@pytest.fixture
def console_cluster(shared, server_kind):
    return shared(single_member, server_kind)


@pytest.fixture
def served(shared, console_cluster, etcd):
    """A read-only console of an empty store."""
    etcd.delete(b"\0", range_end=b"\0")
    return shared(console_with_model, console_cluster)


def open_find(page):
    """Open the dialog, and return its input, its results and its report."""
    # The header appears before the page listens for keys, and the first view after.
    expect(page.get_by_role("heading", level=1)).to_be_visible()
    page.keyboard.press("/")
    dialog = page.get_by_role("dialog", name="Find")
    results = dialog.get_by_role("listbox", name="Results").get_by_role("option")
    return dialog.get_by_role("searchbox"), results, dialog.locator(".find-report")


def test_settings_instances_and_values_are_found_but_secrets_are_not(open_page, etcd, axe):
    releases = etcd.releases("billing", env="prod")
    releases.publish({"pool_size": 20, "password": "hunter2"})
    releases.start_trial({"pool_size": 40, "password": "hunter2"}, percent=10)
    etcd.delete_prefix(EXACTLY_ONCE_PREFIX)  # The publisher's marker key would be counted too.
    instance = {"Addr": "10.0.0.7:80", "Metadata": {"zone": "west"}}
    etcd.put("services/web/blue/1f", json.dumps(instance))
    etcd.put("legacy/db", "host: primary\npassword: hunter2")
    page = open_page("users")
    field, results, report = open_find(page)
    for text, expected in {
        "zone=west": ["blueService instanceweb · Label: zone=west"],
        "primary": ["legacy/dbKeyValue: host: primary password: ••••••••"],
        "connections": [re.compile(r"^pool_size.*Title: Database connections$")] * 2,
        "pool_size": [
            "pool_sizeSettingbilling/prod · 20",
            "pool_sizeSettingbilling/prod · canary 2 · 40",
        ],
    }.items():
        field.fill(text)
        expect(results).to_have_text(expected)
    expect(report.get_by_role("definition")).to_have_text(
        [
            "3 active or canary settings in 1 environment",
            "1 service instance and 0 settings instances",
            "1 member",
            "All 5 keys",
            "All 5 keys",
            "Values that look like secrets, inactive releases",
        ]
    )
    assert axe(page) == []
    field.fill("hunter2")
    expect(report.get_by_role("status")).to_have_text("No results.")
    field.fill("pool_size")
    results.filter(has_text="canary 2").click()
    expect(page).to_have_url(re.compile(r"#/settings/billing/prod\?setting=pool_size&release=2$"))
    expect(page.locator(".value", has_text="Database connections")).to_contain_text("40")


def test_a_settings_instance_opens_in_the_instance_list(open_page, etcd):
    etcd.releases("shop", env="prod").publish({"discount": 10})
    for name in ("till", "kiosk"):
        report = {"instance": name, "releases": {"shop/prod": 1}, "source": "etcd", "trouble": ""}
        etcd.put(f"settings/shop/prod/instances/{name}", json.dumps(report))
    page = open_page("users")
    field, results, _ = open_find(page)
    field.fill("till")
    results.filter(has_text="Settings instance").click()
    instances = page.get_by_role("dialog").filter(has=page.get_by_text("till", exact=True))
    expect(instances.get_by_role("combobox")).to_be_visible()
    expect(instances).not_to_contain_text("kiosk")


def test_the_value_search_shows_progress_and_its_limit(open_page, etcd, monkeypatch):
    monkeypatch.setattr(find, "STEP_SECONDS", 0)  # Each request reads one page.
    monkeypatch.setattr(search, "MAX_VALUES", 11)
    for n in range(12):
        etcd.put(f"many/{n:02}", "needle" if n in (0, 10, 11) else "hay")
    page = open_page("users")
    field, results, report = open_find(page)

    def poll_once():
        page.wait_for_function("() => polls.length")
        page.evaluate("() => polls.shift()()")

    page.evaluate(HOLD_POLLS)
    field.fill("needle")
    poll_once()  # The names.
    poll_once()  # The first page of values.
    expect(report).to_contain_text("10 of 12 keys so far")
    expect(report.get_by_role("progressbar", name="Key values")).to_be_visible()
    expect(results).to_have_count(1)
    poll_once()
    expect(report).to_contain_text("11 of 12 keys; stopped at the read limit")
    expect(results).to_have_count(2)
    page.evaluate("() => { polls.length = 0 }")
    field.fill("hay")
    page.wait_for_function("() => polls.length")
    page.keyboard.press("Escape")
    page.wait_for_function("() => lastSignal.aborted")


def test_services_and_deleted_keys_are_found_in_the_past(open_page, etcd):
    etcd.put("services/basket/basket-1/1f", '{"Op": 0, "Addr": "10.0.0.1:80"}')
    revision = etcd.put("former/basket", "three apples").revision
    etcd.delete("former/basket")
    page = open_page(f"users?at={revision}")
    _, results, report = open_find(page)
    page.keyboard.type("basket")
    expect(report.get_by_role("status")).to_have_text("4 results.")
    expect(results).to_have_text(
        [
            "basketService",
            "basket-1Service instancebasket · 10.0.0.1:80",
            "former/basketKey",
            "services/basket/Prefix",
        ]
    )
    for key in ("ArrowDown", "ArrowDown", "Enter"):
        page.keyboard.press(key)
    expect(page.get_by_label("Value", exact=True).last).to_contain_text("three apples")
