"""``pinwheel settings``, from files to releases and back."""

import json

import pytest

from etcd_pinwheel.cli.tools.settings.lines import difference_lines, value_lines

FIRST = 'version = "1.10"\n[db]\npool_size = 10\npassword = "secret://vault/db"\n'


def test_text_stays_text():
    """A text that looks like a number is no number, and a secret stays a reference."""
    values = {"version": "1.10", "db": {"size": 1.1, "password": "secret://vault/db"}, "none": {}}
    assert list(value_lines(values)) == [
        'db.password = "secret://vault/db"',
        "db.size = 1.1",
        "none = {}",
        'version = "1.10"',
    ]


def test_differences():
    found = difference_lines({"a": 1, "b": "x"}, {"b": "y", "c": True})
    assert list(found) == ["- a = 1", '~ b: "x" -> "y"', "+ c = true"]


def test_null_is_a_value():
    found = difference_lines({"a": None, "b": {"c": None}}, {"b": {"c": 1}, "d": None})
    assert list(found) == ["- a = null", "~ b.c: null -> 1", "+ d = null"]


def test_releases(pinwheel, tmp_path):
    file, other = tmp_path / "billing.toml", tmp_path / "billing.yaml"
    file.write_text(FIRST)
    assert "'billing'" in pinwheel("settings", "show", "billing").err
    assert pinwheel("settings", "publish", "billing", file, "-m", "first").out.startswith(
        "Release 1 is in force."
    )
    other.write_text('version: "1.10"\ndb: {pool_size: 20, password: secret://vault/db}\n')
    changed = pinwheel("settings", "diff", "billing", "current", other).out
    assert changed == "~ db.pool_size: 10 -> 20\n"
    assert pinwheel("settings", "publish", "billing", other, "--based-on", 1).code == 0
    late = pinwheel("settings", "publish", "billing", file, "--based-on", 1)
    assert late.code == 1
    assert "active release of billing/default is 2, not 1" in late.err
    assert changed in pinwheel("settings", "diff", "billing", 1, 2).out
    pinwheel("settings", "rollback", "billing", 1)
    now = pinwheel("settings", "show", "billing", "-w", "json").json
    assert (now["number"], now["values"]["db"]["pool_size"]) == (3, 10)
    found = pinwheel("settings", "history", "billing", "-w", "json").json
    assert [each["comment"] for each in found] == ["back to release 1", "", "first"]
    assert [each["state"] for each in found] == ["in force", "", ""]


def test_the_list(pinwheel, tmp_path):
    file = tmp_path / "x.json"
    file.write_text("{}")
    for app, env in (("web", "prod"), ("billing", "default"), ("web", "default")):
        pinwheel("settings", "publish", app, file, "--env", env)
    pinwheel("settings", "publish", "web", file)
    pinwheel("put", "settings/wep/prod/instances/1a", "{}")
    found = pinwheel("settings", "list", "-w", "json").json
    assert [f"{each['app']} {each['env']}" for each in found] == [
        "billing default",
        "web default",
        "web prod",
    ]


def test_trials(pinwheel, tmp_path):
    file = tmp_path / "billing.env"
    file.write_text("DB__POOL_SIZE=7\n")
    trial = ("settings", "trial", "billing", file, "--percent", 10)
    told = pinwheel(*trial, "--label", "zone=a").out
    assert told == "Release 1 is on trial for 10% of the instances with zone=a.\n"
    assert "name=value is needed" in pinwheel(*trial, "--label", "zone").err
    assert "| trial zone=a 10% |" in pinwheel("settings", "history", "billing").out
    widened = pinwheel("settings", "widen", "billing", 1).out
    assert widened == "Release 1 is on trial for all instances.\n"
    assert "| trial 100% |" in pinwheel("settings", "history", "billing").out
    assert pinwheel("settings", "promote", "billing", 1).code == 0
    assert pinwheel("settings", "show", "billing").out == 'db.pool_size = "7"\n'


def test_dates_are_compared_as_they_are_stored(pinwheel, tmp_path):
    file = tmp_path / "billing.toml"
    file.write_text("since = 2026-01-02\n")
    published = pinwheel("settings", "publish", "billing", file).out
    assert published == 'Release 1 is in force.\n+ since = "2026-01-02"\n'
    assert pinwheel("settings", "diff", "billing", "current", file).out == "Nothing differs.\n"


@pytest.mark.parametrize("content", ["", "# all lines are gone\n"])
def test_an_empty_file_takes_no_settings_away(pinwheel, tmp_path, content):
    file = tmp_path / "billing.yaml"
    file.write_text(content)
    for verb in ("publish", "trial"):
        ended = pinwheel("settings", verb, "billing", file)
        assert ended.code == 1
        assert f"nothing was published: {file} has no settings" in ended.err
    assert pinwheel("settings", "list", "-w", "json").json == []


def test_a_format_that_there_is_not_publishes_nothing(pinwheel, tmp_path):
    file = tmp_path / "billing.json"
    file.write_text("{}")
    assert pinwheel("settings", "publish", "billing", file, "-w", "fields").code == 4
    assert pinwheel("settings", "list", "-w", "json").json == []


def test_settings_are_saved(pinwheel, tmp_path):
    file, saved = tmp_path / "a.json", tmp_path / "b.json"
    file.write_text('{"a": 1}')
    pinwheel("settings", "publish", "billing", file)
    told = pinwheel("settings", "show", "billing", "--save", saved).out
    assert told == f"Release 1 is saved in {saved}.\n"
    assert json.loads(saved.read_text()) == {"a": 1}


def test_a_hostile_comment_is_only_text(pinwheel, tmp_path):
    file = tmp_path / "billing.json"
    file.write_text("{}")
    pinwheel("settings", "publish", "billing", file, "-m", "\x1b]0;owned\x07")
    shown = pinwheel("settings", "history", "billing").out
    assert "\x1b" not in shown
    assert "\\x1b]0;owned\\x07" in shown


def test_a_missing_argument(pinwheel):
    ended = pinwheel("settings", "publish", "billing")
    assert (ended.code, ended.err) == (128, "Error: Missing argument 'FILE'.\n")


def test_what_is_not_there(pinwheel):
    unknown = pinwheel("settings", "history", "nobody")
    assert unknown.out == "No settings were published for 'nobody' in 'default'.\n"
    assert pinwheel("settings", "history", "nobody", "-w", "json").json == []
    assert pinwheel("settings", "users", "nobody").out.startswith("No instance reads")


def test_a_doubtful_file_is_published_with_a_warning(pinwheel, tmp_path):
    file = tmp_path / "billing.yaml"
    file.write_text("signup: off\n")
    ended = pinwheel("settings", "publish", "billing", file)
    assert ended.out == 'Release 1 is in force.\n+ signup = "off"\n'
    assert ended.err.startswith(f"Warning: {file}: line 1 has off, which is a string")


@pytest.mark.parametrize(
    ("content", "problem"),
    [
        ("a: 1\nb: {limits: [1, .inf]}\n", "b.limits[1] is inf"),
        ("closed: {2026-12-24: true}\n", "the key closed.2026-12-24 is a date, not a string"),
    ],
)
def test_what_json_does_not_have_is_named(pinwheel, tmp_path, content, problem):
    file = tmp_path / "billing.yaml"
    file.write_text(content)
    ended = pinwheel("settings", "publish", "billing", file)
    expected = f"Error: {file}: values must be JSON-serializable: {problem}\n"
    assert (ended.code, ended.err) == (1, expected)


def test_names_with_dots(pinwheel, tmp_path):
    file = tmp_path / "billing.yaml"
    file.write_text("db.pool: 20\n")
    for verb in ("publish", "trial"):
        refused = pinwheel("settings", verb, "billing", file)
        assert refused.code == 1
        assert f'in {file}, "db.pool" is one name with dots' in refused.err
        assert pinwheel("settings", verb, "billing", file, "--dotted-names").code == 0
    assert pinwheel("settings", "show", "billing").out == '"db.pool" = 20\n'
    file.write_text("db: {pool: 20}\n")
    changed = pinwheel("settings", "publish", "billing", file).out
    assert changed.endswith('- "db.pool" = 20\n+ db.pool = 20\n')


def test_a_hotfix_says_which_trial_it_ends(pinwheel, tmp_path):
    file = tmp_path / "billing.json"
    file.write_text('{"a": 1}')
    pinwheel("settings", "publish", "billing", file)
    pinwheel("settings", "trial", "billing", file, "--label", "host=web-1")
    published = pinwheel("settings", "publish", "billing", file, "-m", "hotfix").out
    over = "The trial of release 2 for the instances with host=web-1 is over.\n"
    assert published == f"Release 3 is in force.\n{over}Nothing differs.\n"
    assert "| trial, ended by 3 |" in pinwheel("settings", "history", "billing").out
    pinwheel("settings", "trial", "billing", file)
    pinwheel("settings", "trial", "billing", file)
    promoted = pinwheel("settings", "promote", "billing", 5).out
    assert promoted == (
        "Release 5 is in force.\nThe trial of release 4 for all instances is over.\n"
    )
