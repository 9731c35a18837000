"""Settings files with Quarkus profiles."""

import pytest

from etcd_pinwheel import InvalidArgument, load_settings
from etcd_pinwheel.client.recipes.configuration.file_options import FileOptions, OptionNeeded
from etcd_pinwheel.client.recipes.configuration.files import decode_settings, encode_settings

FILES = {
    "properties": "%prod.db.host=p\n%dev.db.host=d\n%dev,test.db.host=t\ndb.host=s\ndb.user=u",
    "yaml": """
"%prod": {db: {host: p}}
"%dev": {db: {host: d}}
"%dev,test": {db: {host: t}}
"%test":
db: {host: s, user: u}
""",
}


def load(text, profile, file_format="properties"):
    return decode_settings(text.encode(), file_format, FileOptions(profile=profile))


@pytest.mark.parametrize("file_format", FILES)
@pytest.mark.parametrize(
    ("profile", "host"),
    [
        ("prod", "p"),
        ("dev", "d"),
        ("test", "t"),
        ("default", "s"),
        ("dev,prod", "p"),
        ("prod,dev", "d"),
    ],
)
def test_precedence(file_format, profile, host):
    expected = {"db": {"host": host, "user": "u"}}
    assert load(FILES[file_format], profile, file_format) == (expected, ())


@pytest.mark.parametrize("file_format", FILES)
def test_a_missing_or_misspelled_profile_is_reported(file_format):
    with pytest.raises(OptionNeeded, match="Quarkus profiles prod, dev, test; select one with"):
        load(FILES[file_format], None, file_format)
    with pytest.raises(OptionNeeded, match="no profile 'production', only prod, dev, test"):
        load(FILES[file_format], "production", file_format)


def test_prefixes_are_kept_on_request():
    options = FileOptions(dotted_names="keep")
    values, [warning] = decode_settings(b"'%prod': {a: 1}", "yaml", options)
    assert values == {"%prod": {"a": 1}}
    assert "profiles prod, which were not applied" in warning


def test_a_profile_can_override_one_item_of_a_list():
    assert load("a[0]=x\na[1]=y\n%prod.a[1]=z", "prod") == ({"a": ["x", "z"]}, ())


def test_a_built_in_profile_needs_no_overrides():
    assert load("a=1\n%dev.a=2\n%cpu=3", "prod") == ({"a": "1", "%cpu": "3"}, ())


def test_parent_profiles_apply_even_in_a_cycle():
    parent = "quarkus.config.profile.parent"
    text = f"{parent}=base\n%eu.{parent}=prod\n%prod.{parent}=eu\n"
    values, _ = load(
        text + "%eu.a=eu\n%prod.a=prod\n%prod.b=prod\n%base.b=base\n%base.c=base", "eu"
    )
    assert [values[name] for name in "abc"] == ["eu", "prod", "base"]


@pytest.mark.parametrize("name", ['"com.example"', '"example.com/team"', '"users"', '"a[0].*"'])
def test_a_quoted_part_is_one_name_and_is_saved_as_written(name):
    text = f"a.{name}.level=1\nb.{name}=2\nc.{name}[0]=3\n{name}.d=4\n"
    values, _ = load(f"%prod.{text}", "prod")
    assert values == {
        "a": {name: {"level": "1"}},
        "b": {name: "2"},
        "c": {name: ["3"]},
        name: {"d": "4"},
    }
    assert set(encode_settings(values, "properties")[0].split()) == set(text.split())


def test_an_unmatched_quote_is_an_ordinary_character():
    assert load('a."b.c=1', None)[0] == {"a": {'"b': {"c": "1"}}}


def test_a_quarkus_file_without_overrides_has_the_built_in_profiles(tmp_path):
    (file := tmp_path / "application.properties").write_text("quarkus.http.port=80")
    assert load_settings(file, profile="prod") == {"quarkus": {"http": {"port": "80"}}}
    with pytest.raises(InvalidArgument, match="no profile 'production'"):
        load_settings(file, profile="production")
