"""YAML parsing, and the rejection of values that YAML 1.1 and 1.2 read differently."""

import json
from collections import OrderedDict
from datetime import UTC, date, datetime, timedelta
from pathlib import Path
from typing import Any

import pytest
import yaml as pyyaml
from hypothesis import given
from hypothesis import strategies as st

from etcd_pinwheel import InvalidArgument, load_settings, save_settings
from etcd_pinwheel.client import timestamps
from etcd_pinwheel.client.formats.yaml_file import write_yaml
from etcd_pinwheel.client.formats.yaml_scalars import in_yaml_1_1
from etcd_pinwheel.client.recipes.configuration.file_options import FileOptions
from etcd_pinwheel.client.recipes.configuration.files import MAX_WARNINGS, decode_settings
from etcd_pinwheel.client.recipes.configuration.release import Release, stored_form

OCTAL = (
    "a number with a leading zero, which is octal only in YAML 1.1: "
    "convert it to decimal without the zero, or put it in quotes"
)
STRING_IN_1_1 = "a number that is a string in YAML 1.1: {}, or put it in quotes"
EXPONENT = STRING_IN_1_1.format(
    "add a decimal point and the exponent's sign, as in 1.0e-3 or 1.0e+3"
)
ZERO = "a number with a leading zero, which would be lost: remove the zero, or put it in quotes"
HINT = "; a model (the model argument or --model) can also decide"
NUMBER_IN_1_1 = (
    "a string that is a number in YAML 1.1: write the number in decimal, or put it in quotes"
)
BOOLEAN = "{0}, which is a string in YAML 1.2 but {1} in YAML 1.1: write {1}, or put it in quotes"
SWITCHES = {
    "off": BOOLEAN.format("off", "false"),
    "Yes": BOOLEAN.format("Yes", "true"),
    "0644": OCTAL,
    "-012": OCTAL,
    "08540": ZERO,
    "007": ZERO,
    "0o14": STRING_IN_1_1.format("write it in a form such as 15 or -0.5"),
    "1e-3": EXPONENT,
    ".5e3": EXPONENT,
    "12:30": NUMBER_IN_1_1,
    "0x_": NUMBER_IN_1_1,
    "-0b__": NUMBER_IN_1_1,
}
"""The message for each value. Messages omit values that may be secrets."""
SAME = [
    *("true", "12", "-1.5", "0x1F", "0", "1_000", ".inf", ".nan", "text", "2026-01-02", "~", "y"),
    *("'off'", '"12:30"', "!!str off", "&x !!str off", "|\n  off"),
    *("!!bool off", "!!int 12", "!!float 1e3", "1.10", "1.0e+3", "0b11", "-0", "1."),
]


def load(text):
    return decode_settings(text.encode(), "yaml", FileOptions(placeholders="keep"))[0]


def rejection(text):
    with pytest.raises(ValueError, match="line") as caught:
        load(text)
    return str(caught.value).removesuffix(HINT)


@pytest.mark.parametrize("text", SWITCHES)
def test_ambiguous_values_are_rejected(text: str) -> None:
    for written, line in ((f"a: 1\nb: {text}\n", 2), (f"a: {{b: [{text}]}}", 1)):
        assert rejection(written) == f"line {line} has {SWITCHES[text]}"


@pytest.mark.parametrize("text", SWITCHES)
def test_ambiguous_keys_should_be_quoted(text: str) -> None:
    problem = SWITCHES[text].partition(": ")[0]
    for written in (f"{text}: 1\n", f"a: {{{text}: 25}}"):
        assert rejection(written) == f"line 1 has {problem}: put it in quotes"


def test_the_rejection_mentions_models():
    with pytest.raises(ValueError, match="model argument or --model"):
        load("a: off")


@pytest.mark.parametrize("text", ["0o_", "-_", "._", "+._e+1"])
def test_numbers_have_digits(text: str) -> None:
    assert load(f"a: {text}\n") == {"a": text}
    assert pyyaml.safe_load(write_yaml({"a": text})) == {"a": text}


@pytest.mark.parametrize("text", SAME)
def test_unambiguous_values_load_as_in_pyyaml(text: str) -> None:
    assert repr(load(f"a: {text}\n")) == repr(pyyaml.safe_load(f"a: {text}\n"))


def test_an_alias_is_reported_once() -> None:
    assert rejection("a: &a {b: off}\nc: *a\nd: {<<: *a}\n").count("line") == 1


@pytest.mark.parametrize("text", ["!!int 0644", "!!int '0644'", "! off", "!!set {off}"])
def test_a_tag_that_leaves_the_meaning_open_is_rejected(text):
    assert rejection(f"a: {text}").startswith("line 1 has")


def test_a_directive_decides_for_its_own_document():
    text = "---\na: [off, 0644]\n"
    assert load(f"%YAML 1.1\n{text}") == {"a": [False, 420]}
    assert load(f"%YAML 1.2\n{text}") == {"a": ["off", 644]}
    assert rejection(f"%YAML 1.1\n{text}---\nb: off").startswith("line 5 has off")
    assert rejection(f"b: off\n...\n%YAML 1.1\n{text}").startswith("line 1 has off")
    for disputed in ("y", "1e3"):
        assert rejection(f"%YAML 1.1\n---\na: {disputed}").startswith("line 3 has")


def test_a_duplicate_key_next_to_a_merge_key_is_rejected():
    shared = "a: &a {x: 1}\nb: &b\n  <<: *a\n  x: 2\n"
    assert load(shared + "c: {<<: *b}") == {"a": {"x": 1}, "b": {"x": 2}, "c": {"x": 2}}
    assert rejection(shared + "  x: 3") == 'found duplicate key "x" (at line 5)'


@given(st.text("0123456789.:-+eExob_", min_size=1, max_size=8))
def test_yaml_1_1_numbers_match_pyyaml(text: str) -> None:
    try:
        theirs = pyyaml.safe_load(f"a: {text}\n")["a"]
    except pyyaml.YAMLError, ValueError, TypeError, KeyError:
        return
    if isinstance(theirs, int | float | str):
        assert repr(in_yaml_1_1(text)) == repr(theirs)


TEXTS = st.text(st.characters(codec="utf-8")) | st.sampled_from(
    [*SWITCHES, *SAME, "on", "y", "=", "<<", "1.e+3", "1:2:3.5", "- a", "a: b", "#", "* x " * 30]
)
LEAVES = TEXTS | st.none() | st.booleans() | st.integers()
LEAVES |= st.floats(allow_nan=False, allow_infinity=False)


@given(
    st.recursive(
        LEAVES, lambda inner: st.lists(inner) | st.dictionaries(TEXTS, inner), max_leaves=8
    )
)
def test_saved_file_reads_the_same_in_pyyaml(value: Any) -> None:
    written = write_yaml({"a": value})
    assert repr(pyyaml.safe_load(written)) == repr({"a": value})
    assert repr(load(written)) == repr({"a": value})


def test_many_problems_are_truncated() -> None:
    with pytest.raises(ValueError, match="must be a mapping; got int"):
        load("12")
    message = rejection("a:\n" + "- NO\n" * 12)
    assert message.count("line ") == MAX_WARNINGS
    assert message.endswith("and 7 more")


@pytest.mark.parametrize(
    "text",
    [
        "pool:\t3\nname: a\tb\n",
        "pool: 3\t# more load\nname: a\tb\t\n",
        "pool: \t3\n\t\n\t# a comment\nname:\ta\tb\t# another\n",
        "{pool:\t3,\t'name':\t\"a\tb\"}\n",
    ],
)
def test_tabs_between_words(text: str) -> None:
    assert load(text) == {"pool": 3, "name": "a\tb"}


def test_tabs_after_a_dash() -> None:
    assert load("a:\n-\tb\n- \tc:\td\n") == {"a": ["b", {"c": "d"}]}


@pytest.mark.parametrize(
    ("text", "message"),
    [
        ("a:\n\tb: 2\n", "a tab indents this line, and YAML takes only spaces.*line 2"),
        ("a: 1\n---\na: 2\n", "a has different values in two documents"),
        ("a: 1\nhost: {{ db_host }}\n", "line 2 has {{ db_host }}: fill in the template"),
        ("a: 1\nhost: {{ db_host }}.example\n", "line 2 has {{ db_host }}: fill in the template"),
        ("{% if x %}\na: 1\n", "line 1 has {% if x %}: fill in the template"),
        ("title: Billing: all\n", "mapping values are not allowed here .at line 1, column 15"),
        ("owner: @ann\n", "cannot start any token .at line 1, column 8"),
        ("a: 1\npool:5\n\nhost: x\n", "could not find expected ':'.* from line 2"),
        ("a: 'x\nb: 1\n", "unexpected end of stream.* quoted scalar from line 1"),
        ("files: *.txt\n", "must be quoted.*line 1"),
        ('ports:\n  8080: a\n  "8080": b\n', "ports.8080 appears twice, as 8080 and as '8080'"),
        ('true: a\n"true": b\n', "true appears twice"),
    ],
)
def test_messages_name_the_cause(text: str, message: str, tmp_path: Path) -> None:
    file = tmp_path / "a.yaml"
    file.write_text(text)
    with pytest.raises(InvalidArgument, match=message) as caught:
        load_settings(file)
    assert str(caught.value).startswith(str(file))


def test_ambiguous_strings_are_saved_in_quotes(tmp_path: Path) -> None:
    file = tmp_path / "a.yaml"
    save_settings({"country": "NO", "opens": "12:30", "name": "Ann"}, file)
    assert file.read_text() == "country: 'NO'\nopens: '12:30'\nname: Ann\n"


@pytest.mark.parametrize(
    ("text", "loaded"),
    [
        ("2026-01-31", date(2026, 1, 31)),
        ("2026-01-31 09:00:00", datetime(2026, 1, 31, 9)),
        ("2026-1-5 9:00:00.50", datetime(2026, 1, 5, 9, 0, 0, 500_000)),
        ("2026-01-31T09:00:00", datetime(2026, 1, 31, 9)),
        ("2026-01-31T09:00:00.000000001", datetime(2026, 1, 31, 9)),
        *((text, text) for text in ("0000-00-00", "2026-02-30", "2026-01-31 24:00:00", "=", "<<")),
        *((text, text) for text in ("2026-12-31 23:59:60", "9999-12-31 23:59:59.9999999")),
    ],
)
def test_values_are_published_as_typed(text, loaded, tmp_path):
    (tmp_path / "a.yaml").write_text(f"a: {text}\n")
    values = load_settings(tmp_path / "a.yaml")
    assert (values, type(values["a"])) == ({"a": loaded}, type(loaded))
    assert json.loads(Release.new(1, values, "", "").to_json())["values"] == {"a": text}


def test_only_the_latest_timestamps_are_remembered(monkeypatch):
    monkeypatch.setattr(timestamps, "MAX_RECORDED", 2)
    monkeypatch.setattr(timestamps, "_by_text", OrderedDict())
    lines = (f"{name}: 2026-01-31 0{hour}:00:00" for hour, name in zip("1213", "abcd", strict=True))
    values = load("\n".join(lines))
    assert "".join(text[10] for text in stored_form(values).values()) == " T  "


def test_time_zones_and_keys_are_published_as_typed():
    values = load("2026-12-24: [2026-01-31T09:00:00Z, 2026-01-31 11:00:00 +2]")
    moments = values[date(2026, 12, 24)]
    assert {each.replace(tzinfo=each.tzinfo or UTC) for each in moments} == {
        datetime(2026, 1, 31, 9, tzinfo=UTC)
    }
    assert stored_form(values) == {"2026-12-24": ["2026-01-31T09:00:00Z", "2026-01-31 11:00:00 +2"]}


def test_a_changed_timestamp_does_not_keep_its_text():
    values = load("a: 2026-01-31 09:00:00")
    changed = {"b": values["a"] + timedelta(hours=1), "c": values["a"].replace(hour=9)}
    assert stored_form(changed) == {"b": "2026-01-31T10:00:00", "c": "2026-01-31T09:00:00"}


@pytest.mark.parametrize(
    "text",
    [
        "---\na: 1\n---\n",
        "---\n# license\n---\na: 1\n",
        "a: 1\n...\n---\n...\n",
        "a: &x 1\n--- &x\n",
    ],
)
def test_empty_documents_are_ignored(text, tmp_path):
    (tmp_path / "a.yaml").write_text(text)
    assert load_settings(tmp_path / "a.yaml") == {"a": 1}


def test_an_anchor_can_be_redefined():
    assert load("a: [&x 1, *x, &x 2, *x]") == {"a": [1, 1, 2, 2]}
