"""A framework's placeholder is loaded only if the caller asks to keep it."""

import json

import pytest

from etcd_pinwheel import InvalidArgument, load_settings, save_settings
from etcd_pinwheel.client.recipes.configuration.files import read_defaults

each_text = pytest.mark.parametrize("text", ["${PW}", "x${PW:hunter2}", "<%= ENV['PW'] %>"])


@pytest.fixture
def load(tmp_path):
    def write_and_load(name, text, **options):
        (tmp_path / name).write_text(text)
        return load_settings(tmp_path / name, **options)

    return write_and_load


@each_text
@pytest.mark.parametrize(
    ("name", "written"),
    [
        ("a.yml", "a:\n  b: TEXT"),
        ("a.yml", 'a: {b: "TEXT"}'),
        ("a.json", '{"a": {"b": "TEXT"}}'),
        ("a.toml", 'a.b = "TEXT"'),
        ("a.properties", "a.b=TEXT"),
        ("a.ini", '[a]\nb="TEXT"'),
    ],
)
def test_a_placeholder_is_rejected_unless_it_is_kept(load, name, written, text):
    written = written.replace("TEXT", text)
    with pytest.raises(InvalidArgument, match=r": a\.b has a .*placeholders='keep'") as caught:
        load(name, written)
    assert "hunter2" not in str(caught.value).partition(name)[2]
    assert load(name, written, placeholders="keep") == {"a": {"b": text}}


@each_text
@pytest.mark.parametrize("name", ["a.yml", "a.properties", "a.json", "a.toml"])
def test_a_saved_file_loads_back_only_on_request(tmp_path, name, text):
    values = {"a": text, "b": [f"\\{text}"]}
    save_settings(values, tmp_path / name)
    assert load_settings(tmp_path / name, placeholders="keep") == values
    with pytest.raises(InvalidArgument, match=r"defaults=load_settings\(path, placeholders='keep'"):
        read_defaults(tmp_path / name)


@each_text
def test_names_and_unused_values_do_not_count(load, text):
    written = f"{text}: 1\n---\nspring.profiles: prod\na: {text}"
    assert load("a.yml", written, profile="default") == {text: 1}


def test_the_first_few_settings_are_named(load):
    with pytest.raises(InvalidArgument, match=r": a\.404\[0\], .*\[4\] and more have a "):
        load("a.yml", f"a: {{404: {json.dumps(['${A}'] * 9)}}}")


def test_an_uppercase_reference_is_a_placeholder_only_in_ini(load):
    with pytest.raises(InvalidArgument, match=": url has a placeholder"):
        load("a.ini", "url = pg://%(DB_USER)s@h\nlog = %(message)s")
    assert load("a.properties", "a=%(DB_USER)s") == {"a": "%(DB_USER)s"}


@pytest.mark.parametrize("text", ["$5 ${1}", "<%=" * 50_000, "${a" + "$a" * 50_000], ids=len)
def test_other_text_is_loaded(load, text):
    assert load("a.json", json.dumps({"a": text})) == {"a": text}


def test_an_unknown_choice_is_rejected(load):
    with pytest.raises(InvalidArgument, match="placeholders must be 'keep' or None; got True"):
        load("a.json", "{}", placeholders=True)
