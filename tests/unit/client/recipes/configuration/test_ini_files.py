"""INI files keep their sections, and nothing in them is misread."""

import configparser

import pytest

from etcd_pinwheel import InvalidArgument, load_settings

TEXT = """\
; shared
[DEFAULT]
Root = /srv
timeout = 5

[db]  # see [cache]
Host: a=b;c
path = %(here)s/db, 100%
TIMEOUT = 7
hosts =
    a = 1
    # not b
    c

[cache.local]
color = a#fff
"""
VALUES = {
    "db": {
        "Root": "/srv",
        "TIMEOUT": "7",
        "Host": "a=b;c",
        "path": "%(here)s/db, 100%",
        "hosts": "\na = 1\nc",
    },
    "cache.local": {"Root": "/srv", "timeout": "5", "color": "a#fff"},
}


@pytest.fixture
def load(tmp_path):
    def write_and_load(text, name="a.ini", **options):
        (tmp_path / name).write_bytes(text.encode())
        return load_settings(tmp_path / name, **options)

    return write_and_load


def test_sections_have_the_values_that_configparser_gives(load):
    assert load(TEXT) == VALUES
    parser = configparser.ConfigParser(interpolation=None)
    parser.read_string(TEXT.replace("  # see [cache]", ""))
    for section, values in VALUES.items():
        assert {name.lower(): value for name, value in values.items()} == dict(parser[section])


def test_other_names_and_a_windows_editor(load):
    assert load("\ufeff" + TEXT.replace("\n", "\r\n"), "setup.cfg") == VALUES
    assert load(TEXT, "my.cnf") == load(TEXT, "a.conf", format="ini") == VALUES


@pytest.mark.parametrize(
    ("text", "values"),
    [
        ("", {}),
        ("skip-name-resolve\nb =", {"skip-name-resolve": "true", "b": ""}),
        ('a = "#fff ; %%" ; b\nc = \'"%(a)s"\'', {"a": "#fff ; %%", "c": '"%(a)s"'}),
        ("format = [%(name)s] %(message)s", {"format": "[%(name)s] %(message)s"}),
        ("a = 80%\n[ b ]\n[DEFAULT]\nc = 1", {"a": "80%", "b": {"c": "1"}}),
        ("[DEFAULT]\na = 1", {"DEFAULT": {"a": "1"}}),
        ("[a]\n  b = 1\n  c = x\n    y==2", {"a": {"b": "1", "c": "x\ny==2"}}),
    ],
)
def test_no_setting_is_lost(load, text, values):
    assert load(text) == values


def test_dotted_sections_are_nested_on_request(load):
    assert load("[a.b]\nc = 1", dotted_names="nest") == {"a": {"b": {"c": "1"}}}


@pytest.mark.parametrize(
    ("text", "message"),
    [
        ("a = 1\na = hunter2", "line 3 sets a again"),
        ("a = 1\nA = hunter2", "line 3 sets A again"),
        ("[db]", r"line 2 repeats \[db\]"),
        ("[db ]", r"\[db\] has the name of another section"),
        ("a hunter2", "line 2 must have the form"),
        ("[cache] a = hunter2", "line 2 has text after a section header"),
        ("a = hunter2 ; old", "line 2 has a ; or # that may start a comment"),
        ("a = # hunter2", "line 2 has a ; or # that may start a comment"),
        *((f"a = {each}hunter2", "line 2 has a ; or # that may start") for each in ";#"),
        (r'a = "hunter2\"b"', "line 2 has an escaped quote"),
        ("a = hunter2%%", "line 2 has %%"),
        ("a\n b = hunter2", "line 3 is indented under a name without a value"),
        ("a = 1\n b = hunter2", "line 2 has a value that continues with an indented setting"),
        ("a = 1\nb = hunter2%(A)s", "line 3 has .* may refer to the setting a; .* in quotes"),
        ("b = %(a)s\n[DEFAULT]\na = hunter2", "line 2 has .* may refer to the setting a"),
    ],
)
def test_a_rejection_names_the_line_and_omits_the_value(load, text, message):
    with pytest.raises(InvalidArgument, match=message) as caught:
        load(f"[db]\n{text}\n")
    assert "hunter2" not in str(caught.value)


@pytest.mark.parametrize("header", ["[db]", " [my db] ; main"])
def test_a_section_header_in_a_properties_file_is_rejected(load, header):
    with pytest.raises(InvalidArgument, match=r"line 2 has a section header.*pass format='ini'"):
        load(f"a=1\n{header}\nb=2", format="properties")
    assert load("[a.b]=[c]", "a.properties") == {"a.b": "[c]"}
