"""Saved settings load unchanged, or saving warns or fails. No input crashes a parser."""

import json
import re
from contextlib import suppress

import javaproperties
import pytest
from hypothesis import assume, given
from hypothesis import strategies as st

from etcd_pinwheel import InvalidArgument, SettingsError, load_settings, save_settings
from etcd_pinwheel.client.formats.suffixes import FORMATS, WRITABLE_FORMATS
from etcd_pinwheel.client.recipes.configuration.file_formats import parse
from etcd_pinwheel.client.recipes.configuration.file_options import FileOptions
from etcd_pinwheel.client.recipes.configuration.files import read_settings, write_settings
from etcd_pinwheel.client.recipes.configuration.release import (
    Pointer,
    Release,
    stored_form,
)
from etcd_pinwheel.client.recipes.configuration.reports import SettingsUser
from tests.support.client.settings_files import FRAGMENTS, SCALARS, TEXTS, WORDS, settings_with


@pytest.fixture(scope="module")
def folder(tmp_path_factory):
    return tmp_path_factory.mktemp("round-trips")


def exactly(values):
    """Distinguish 1, 1.0 and true, but not the order of names."""
    return json.dumps(values, sort_keys=True)


REPRESENTABLE = {
    "json": settings_with(TEXTS, SCALARS | st.none()),
    "jsonc": settings_with(TEXTS, SCALARS | st.none()),
    "yaml": settings_with(TEXTS, SCALARS | st.none()),
    "toml": settings_with(TEXTS, SCALARS),
    "properties": settings_with(WORDS | st.sampled_from(["0", "a b", "/**"]), TEXTS, min_size=1),
    "env": settings_with(
        WORDS, TEXTS.filter(lambda text: not set(text) & set("\r\0$`\\")), lists=False, min_size=1
    ),
}


@pytest.mark.parametrize("suffix", WRITABLE_FORMATS)
@given(data=st.data())
def test_what_a_format_can_hold_round_trips(suffix, folder, data):
    values, file = data.draw(REPRESENTABLE[suffix]), folder / f"a.{suffix}"
    assume(not any(name.startswith("%") for name in values))  # These may be Quarkus profiles.
    assert write_settings(values, file, FileOptions()) == []
    loaded, warnings = read_settings(file, FileOptions(placeholders="keep"))
    assert exactly(loaded) == exactly(values)
    assert all("placeholders" in each for each in warnings)


@pytest.mark.parametrize("suffix", ["toml", "env", "properties"])
@given(values=settings_with(WORDS | TEXTS, SCALARS | st.none()))
def test_nothing_changes_silently(suffix, folder, values):
    assume(not any(name.startswith("%") for name in values))
    file = folder / f"b.{suffix}"
    file.write_text("before")
    try:
        warnings = write_settings(values, file, FileOptions())
    except InvalidArgument:
        assert file.read_text() == "before"
    else:
        dots = "nest" if suffix == "properties" else None
        loaded = load_settings(file, dotted_names=dots, placeholders="keep")
        assert bool(warnings) == (exactly(loaded) != exactly(values))


@pytest.mark.parametrize(
    ("suffix", "values", "message"),
    [
        ("env", {"db": {"url": "${HOME}"}}, r"db\.url contains \$\{\.\.\.\}"),
        ("env", {"a": "it's $(id)"}, r"a contains \$ or `"),
        ("env", {"a": "\\\\host\\`id`"}, r"a contains \$ or `"),
        ("env", {"a": "C:\\"}, "a ends in a backslash"),
        ("env", {"a": "x\r\n"}, "a contains a carriage return"),
        ("env", {"a;id": "x"}, "a;id is not a valid name"),
        ("env", {"a__b": "x"}, "a__b would be read back under another name"),
        ("env", {"a_": {"b": "x"}}, r"a_\.b would be read back under another name"),
        ("env", {"optind": "a[$(id)]"}, "optind would set OPTIND"),
        ("env", {"a": 1, "A": 2}, "two settings would be named A"),
        ("env", {"a": {}}, r"a is \{\}"),
        *(
            (suffix, {"a": {"b": None}}, r"a\.b is null")
            for suffix in ("env", "toml", "properties")
        ),
        ("properties", {"a": []}, r"a is \[\]"),
        ("properties", {"a.b": "1", "a": {"b": "2"}}, r"two settings would be named a\.b"),
        ("ini", {"a": {"b": "c"}}, r"INI files can only be read; save as \.yaml"),
        ("json", {"a": ["\ud800"]}, r"'a\[0\]' contains an unpaired surrogate"),
    ],
)
def test_what_a_format_cannot_hold_is_rejected_by_name(suffix, values, message, tmp_path):
    with pytest.raises(InvalidArgument, match=message):
        save_settings(values, tmp_path / f"a.{suffix}")
    assert not list(tmp_path.iterdir())


def test_changes_are_logged_by_name(tmp_path, logged):
    save_settings({"port": 80, "hosts": ["a"], "Name": "x", "same": "y"}, tmp_path / ".env")
    (event,) = logged
    assert event["reason"] == (
        "these settings will be read back as strings: hosts, port; "
        "these settings will be read back with their names in lowercase: Name"
    )
    assert load_settings(tmp_path / ".env")["hosts"] == '["a"]'


SYNTAX = st.sampled_from(
    [
        *("a", "a: ", "a=", "a.b", "[0]", "- ", "  ", "\n", "\n", "\n---\n", "\n#---\n", '{"a":'),
        *("&a ", "*a", "<<: ", "? ", "!!int ", "!!set ", "[a]\n", "spring.profiles: ", "9" * 5000),
        *("${a", ":-", "}", "%(a)s", "off", "0644", "!!omap ", "!!pairs ", "%YAML 1.1\n---\n"),
    ]
)
FILES = st.lists(SYNTAX | st.sampled_from(FRAGMENTS), max_size=14).map("".join)


@pytest.mark.parametrize("suffix", FORMATS)
@given(FILES, st.sampled_from([None, "default", "a"]), st.sampled_from([None, "nest", "keep"]))
def test_any_file_loads_or_is_rejected_by_name(suffix, folder, text, profile, dotted_names):
    file, problem = folder / f"c.{suffix}", None
    file.write_bytes(text.encode())
    try:
        values, _ = read_settings(file, FileOptions(profile=profile, dotted_names=dotted_names))
    except InvalidArgument as error:
        problem = str(error)
    else:
        with suppress(InvalidArgument):
            assert isinstance(stored_form(values), dict)
    assert problem is None or problem.removeprefix(str(file)).startswith(": ")


@given(st.lists(st.sampled_from([*"\\\\\n\n #!=:a", "\\\n"]), max_size=20).map("".join))
def test_continuation_lines_are_joined_as_the_library_does(text):
    # After a line with only a backslash, Java sees a comment where the library sees a name.
    assume(not re.search(r"(?m)^( *\\\n)+ *[#!]", text))
    assert parse(text, "properties", FileOptions())[0] == [javaproperties.loads(text)]


FIELDS = st.sampled_from(
    [
        *("values", "release", "latest", "trials", "ended_trials", "labels", "percent"),
        *("instance", "releases", "source", "trouble"),
    ]
)


@given(st.dictionaries(FIELDS, settings_with(FIELDS, st.floats()) | SCALARS | st.floats()))
def test_any_stored_value_parses_or_is_a_settings_error(fields):
    stored = json.dumps(fields).encode()
    for kind, arguments in ((Release, [1]), (Pointer, []), (SettingsUser, [])):
        with suppress(SettingsError):
            assert isinstance(kind.from_json(*arguments, stored), kind)
