"""The code editor and diffs in a browser, on the Keys screen."""

import re

import pytest
from playwright.sync_api import expect

from tests.support.console.served_console import single_member

pytestmark = pytest.mark.process

COLOR = "(element) => getComputedStyle(element).color"
LINE_NUMBER = "(line) => getComputedStyle(line, '::before').content"


@pytest.fixture
def console_cluster(shared, server_kind):
    return shared(single_member, server_kind)


def edit(page):
    """Open the editor, and return its text field."""
    page.get_by_role("button", name="Edit", exact=True).click()
    return page.get_by_role("textbox", name="Value", exact=True)


@pytest.mark.parametrize(
    ("key", "valid", "broken", "message", "marked", "options"),
    [
        (
            "code/pool.yaml",
            'name: "<b>"\nsize: 5\n',
            'name: "<b>"\nsize: 5\nhost: @primary\n',
            "Line 3, column 7: a string that starts with this character must be quoted",
            "@",
            {},
        ),
        (
            "code/without-extension",
            '{\n  "size": 5\n}',
            '{\n  "size": 5,\n  "😀": 6,\n}',
            "Line 3, column 9: JSON does not allow a trailing comma",
            ",",
            {"theme": "dark", "width": 400},
        ),
    ],
    ids=["yaml", "json"],
)
def test_code_has_highlighting_line_numbers_and_the_error_position(
    open_page, etcd, axe, key, valid, broken, message, marked, options
):
    etcd.put(key, valid)
    page = open_page(f"keys/{key}", **options)
    field = edit(page)
    lines = page.locator(".pce-line")
    number = lines.locator(".token.number")
    expect(number).to_have_text("5")
    expect(lines).to_have_text(valid.split("\n"))
    assert number.evaluate(COLOR) != lines.first.evaluate(COLOR)
    assert lines.first.evaluate(LINE_NUMBER) == "counter(line)"

    field.fill(broken)
    expect(page.locator(".code-message")).to_have_text(message)
    expect(field).to_have_accessible_description(re.compile("^Line 3"))
    expect(lines.nth(2).locator("mark")).to_have_text(marked)
    assert axe(page) == []
    page.get_by_role("button", name="Line 3").click()
    expect(field).to_be_focused()
    assert field.evaluate("(field) => field.value[field.selectionStart]") == marked

    field.fill(valid.replace("5", "6"))
    expect(field).to_have_attribute("aria-invalid", "false")
    expect(lines.locator("mark")).to_have_count(0)
    page.get_by_role("button", name="Save", exact=True).click()
    expect(field).to_be_hidden()
    assert etcd.get(key).text == valid.replace("5", "6")


def test_typing_keeps_indentation_and_line_endings_and_tab_leaves(open_page, etcd):
    etcd.put("code/typed.yaml", "pool:\r\n  size: 5")
    page = open_page("keys/code/typed.yaml")
    expect(page.get_by_role("button", name="Edit", exact=True)).to_be_visible()
    assert not page.evaluate(
        "() => performance.getEntriesByType('resource').some(({ name }) => name.includes('prism'))"
    )
    field = edit(page)
    expect(field).to_be_focused()
    field.press("Control+End")
    field.press_sequentially('\nname: "a"')
    field.press("Tab")
    expect(field).not_to_be_focused()
    page.get_by_role("button", name="Save", exact=True).click()
    expect(field).to_be_hidden()
    assert etcd.get("code/typed.yaml").value == b'pool:\r\n  size: 5\r\n  name: "a"'


def test_a_diff_shows_trailing_whitespace(open_page, etcd, axe):
    etcd.put("code/blanks", "spaces\ntab\nreturn\nend")
    etcd.put("code/blanks", "spaces  \ntab\t\nreturn\r\nend\n")
    page = open_page("keys/code/blanks?with=before")
    added = page.locator(".line.new")
    for name in ("2 trailing spaces", "1 trailing tab", "carriage return", "newline"):
        expect(added.get_by_role("img", name=name)).to_be_visible()
    expect(page.locator(".line.old").get_by_role("img")).to_have_count(0)
    assert axe(page) == []


def test_a_plain_field_replaces_an_editor_that_fails_to_load(open_page, etcd):
    etcd.put("code/plain.json", "{}")
    open_page.expects("Failed to load resource")
    page = open_page("keys/code/plain.json")
    page.route("**/editor/prism.js", lambda route: route.abort())
    field = edit(page)
    expect(page.get_by_text("The code editor failed to load")).to_be_visible()
    field.fill("[]")
    page.get_by_role("button", name="Save", exact=True).click()
    expect(field).to_be_hidden()
    assert etcd.get("code/plain.json").text == "[]"
