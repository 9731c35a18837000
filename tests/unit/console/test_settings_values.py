"""Parsing, changing, describing and validating settings."""

from dataclasses import dataclass, field
from typing import Annotated, Literal

import pytest
from pydantic import BaseModel, Field

from etcd_pinwheel.console.screens.settings.checks import Remark, all_remarks
from etcd_pinwheel.console.screens.settings.described import Described, description_of
from etcd_pinwheel.console.screens.settings.preview import read_changes
from etcd_pinwheel.console.screens.settings.rows import changes, rows_of
from etcd_pinwheel.console.screens.settings.typed import (
    ABSENT,
    InvalidValue,
    Typed,
    apply_changes,
    split_path,
)
from etcd_pinwheel.console.sentences import say

VALUES = [
    "text",
    "",
    "two\nlines",
    "secret://vault/key",
    0,
    1.0,
    -2.5e300,
    12345678901234567890,
    True,
    False,
    None,
    [],
    ["a", "b c"],
    ["", "a"],
    ["a\nb"],
    [1, "a", {"b": None}],
    {},
]


@pytest.mark.parametrize("value", VALUES, ids=repr)
def test_a_value_survives_the_round_trip_through_text(value):
    typed = Typed.of(value)
    back = Typed(typed.kind, typed.text).value()
    assert (back, type(back)) == (value, type(value))


@pytest.mark.parametrize(
    ("text", "value"), [("7", 7), (" +7 ", 7), ("2.50", 2.5), (".5", 0.5), ("1e3", 1000.0)]
)
def test_common_number_formats_are_accepted(text, value):
    assert Typed("number", text).value() == value


@pytest.mark.parametrize(
    ("kind", "text"),
    [
        ("number", ""),
        ("number", "2,5"),
        ("number", "1_000"),
        ("number", "nan"),
        ("number", "1e999"),
        ("json", "{"),
        ("json", "NaN"),
        ("json", "[" * 100_000),
    ],
)
def test_invalid_text_is_rejected(kind, text):
    with pytest.raises(InvalidValue):
        Typed(kind, text).value()


@pytest.mark.parametrize(
    ("path", "names"),
    [("a", ["a"]), ("a.b.c", ["a", "b", "c"]), ('a."b.c".d', ["a", "b.c", "d"]), ('"a"', ["a"])],
)
def test_a_path_is_split_into_names(path, names):
    assert list(split_path(path)) == names


@pytest.mark.parametrize("path", ['"a', '"a"b', 'a."b'])
def test_an_invalid_path_is_rejected(path):
    with pytest.raises(InvalidValue):
        split_path(path)


def test_changes_leave_other_settings_alone():
    before = {"db": {"size": 1, "host": "a"}, "a.b": {"x": [1]}, "only": {"one": 1}, "empty": {}}
    new = {"db.size": 2, "db.host": ABSENT, '"a.b".y': None, "only.one": ABSENT, "new.deep": "z"}
    assert apply_changes(before, new) == {
        "db": {"size": 2},
        "a.b": {"x": [1], "y": None},
        "empty": {},
        "new": {"deep": "z"},
    }
    assert before["db"] == {"size": 1, "host": "a"}


def test_a_section_can_replace_a_value():
    assert apply_changes({"db": 5}, {"db.size": 1, "db": ABSENT}) == {"db": {"size": 1}}


def test_invalid_changes_are_reported_by_path():
    sent = {"a": ["number", "x"], "b": None, "c": ["text", "t"], "d": ["other", ""], '"e': None}
    values, invalid = read_changes(sent)
    assert values == {"b": ABSENT, "c": "t"}
    assert [remark.path for remark in invalid] == ["a", "d", '"e']


@dataclass
class Db:
    size: int = 5


class Shop(BaseModel):
    free_from: float = Field(
        ge=0, le=500, description="Free delivery from.", json_schema_extra={"unit": "€"}
    )
    page: Literal["classic", "one step"] = Field("classic", title="Payment page")
    db: Db = field(default_factory=Db)
    tags: list[str] = []
    hosts: dict[str, int] = {}
    parent: Annotated[Db | None, Field(description="x" * 100)] = None


def test_the_model_describes_its_settings():
    description = description_of(Shop)
    assert list(description.settings) == [
        "free_from", "page", "db.size", "tags", "hosts", "parent.size",
    ]  # fmt: skip
    assert description.of("free_from") == Described(
        "Free delivery from", unit="€", kind="number", limits=say("settings.between", 0, 500)
    )
    page = description.of("page")
    assert (page.label, [each.text for each in page.choices]) == (
        "Payment page",
        ["classic", "one step"],
    )
    assert description.of("db.size").label == "Size"
    assert description.of("tags").kind == "lines"
    assert description.of('hosts."a.b"').kind == "number"
    assert description.of("unknown") == Described()
    assert description_of(dict) is None


def test_the_default_of_a_section_overrides_those_of_its_fields():
    class Tuned(BaseModel):
        db: Db = Db(size=9)

    assert description_of(Tuned).of("db.size").default == Typed("number", "9")


def remarks(before, after, model=None):
    return all_remarks(before, after, model, [after])


def test_without_a_model_removals_and_type_changes_get_warnings():
    before = {"a": 1, "b": "secret://x", "c": 1.5, "d": [1], "e": None}
    after = {"a": "1", "b": "plain", "c": 2, "d": ["x"], "e": 4, "new": 1}
    assert remarks(before, after) == [
        Remark("a", say("settings.other-type", "number", "text"), stops=False),
        Remark("b", say("settings.no-secret"), stops=False),
    ]
    assert remarks({"a": {"b": 1}}, {}) == [Remark("a.b", say("settings.disappears"), stops=False)]


def test_validation_errors_prevent_publishing():
    good = {"free_from": 10, "page": "classic", "tags": ["a"]}
    assert remarks(good, {**good, "free_from": "secret://x"}, Shop) == []
    bad = {"free_from": 501, "page": "none", "tags": ["a", 1], "db": {"size": 1.5}}
    assert {remark.path: remark.text for remark in remarks(good, bad, Shop)} == {
        "free_from": say("settings.at-most", 500),
        "page": say("settings.one-of", "classic or one step"),
        "tags": say("settings.needs-text"),
        "db.size": say("settings.no-fraction"),
    }
    assert remarks(good, {}, Shop) == [Remark("free_from", say("settings.missing"))]
    (misspelled,) = remarks(good, {**good, "pages": "classic"}, Shop)
    assert misspelled == Remark("", say("settings.model-says", "the model has no pages"))


def test_rows_include_unset_and_inherited_settings():
    description = description_of(Shop)
    rows = rows_of({"free_from": 5, "hosts": {"a": 1}}, {"free_from": 6}, {"x": 1}, description)
    assert [row.path for row in rows] == [
        "free_from", "page", "db.size", "tags", "parent.size", "hosts.a", "x",
    ]  # fmt: skip
    assert (rows[0].value.text, rows[0].before.text, rows[-1].inherited.text) == ("5", "6", "1")
    assert rows[1].value is None


def test_changes_are_in_row_order():
    changed = changes(
        {"x": 1, "page": "a"}, {"free_from": 1, "page": "b" * 500}, description_of(Shop)
    )
    assert [(change.path, change.label) for change in changed] == [
        ("free_from", "Free delivery from"),
        ("page", "Payment page"),
        ("x", ""),
    ]
    assert len(changed[1].after.text) < 300
    assert (changed[0].before, changed[2].after) == (None, None)


@pytest.mark.parametrize(("in_path", "in_value"), [(1, 100), (1, 100_000), (60, 41), (5000, 0)])
def test_a_change_that_is_too_deep_is_rejected(in_path, in_value):
    def change(names, levels):
        return {".".join("a" * names): ["json", "[" * levels + "1" + "]" * levels]}

    values, (remark,) = read_changes(change(in_path, in_value))
    assert (values, remark.text) == ({}, say("settings.too-deep", 100))
    assert read_changes(change(60, 40))[1] == []
