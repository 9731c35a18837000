"""``pinwheel settings``, from files to releases and back."""

import json

import pytest

from etcd_pinwheel.cli.tools.settings.lines import difference_lines, value_lines

FIRST = 'version = "1.10"\n[db]\npool_size = 10\npassword = "secret://vault/db"\n'
NOBODY = "It selects 0 of 0 instances.\n"


def test_text_stays_text():
    """A string that looks like a number keeps its quotes, and a secret stays a reference."""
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
        "Release 1 is active."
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


def test_canaries(pinwheel, tmp_path):
    file = tmp_path / "billing.env"
    file.write_text("DB__POOL_SIZE=7\n")
    trial = ("settings", "trial", "billing", file, "--percent", 10)
    told = pinwheel(*trial, "--label", "zone=a").out
    assert told == f"Release 1 is a canary on 10% of the instances with zone=a.\n{NOBODY}"
    assert "must have the form NAME=VALUE; got 'zone'" in pinwheel(*trial, "--label", "zone").err
    assert (
        "1 runs on 10% of the instances with zone=a."
        in pinwheel("settings", "history", "billing").out
    )
    widened = pinwheel("settings", "widen", "billing", 1, "--no-labels", "--percent", 100).out
    assert widened == f"Release 1 is a canary on all instances.\n{NOBODY}"
    assert "| canary |" in pinwheel("settings", "history", "billing").out
    assert pinwheel("settings", "promote", "billing", 1).code == 0
    assert pinwheel("settings", "show", "billing").out == 'db.pool_size = "7"\n'


def test_dates_are_compared_as_they_are_stored(pinwheel, tmp_path):
    file = tmp_path / "billing.toml"
    file.write_text("since = 2026-01-02\n")
    published = pinwheel("settings", "publish", "billing", file).out
    assert published == 'Release 1 is active.\n+ since = "2026-01-02"\n'
    assert pinwheel("settings", "diff", "billing", "current", file).out == "No differences.\n"


@pytest.mark.parametrize("content", ["", "# all lines are gone\n", "# resources: {}\n---\n"])
def test_an_empty_file_is_not_published(pinwheel, tmp_path, content):
    file = tmp_path / "billing.yaml"
    file.write_text(content)
    for verb in ("publish", "trial"):
        ended = pinwheel("settings", verb, "billing", file)
        assert ended.code == 1
        assert f"nothing was published: {file} has no settings" in ended.err
    assert pinwheel("settings", "list", "-w", "json").json == []


def test_an_unsupported_output_format_publishes_nothing(pinwheel, tmp_path):
    file = tmp_path / "billing.json"
    file.write_text("{}")
    assert pinwheel("settings", "publish", "billing", file, "-w", "fields").code == 4
    assert pinwheel("settings", "list", "-w", "json").json == []


def test_settings_are_saved(pinwheel, tmp_path):
    file, saved = tmp_path / "a.json", tmp_path / "b.json"
    file.write_text('{"a": 1}')
    pinwheel("settings", "publish", "billing", file)
    told = pinwheel("settings", "show", "billing", "--save", saved).out
    assert told == f"Saved release 1 to {saved}.\n"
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


def test_an_unknown_application(pinwheel):
    unknown = pinwheel("settings", "history", "nobody")
    assert unknown.out == "'nobody' has no releases in 'default'.\n"
    assert pinwheel("settings", "history", "nobody", "-w", "json").json == []
    assert pinwheel("settings", "users", "nobody").out.startswith("'nobody' has no running")


@pytest.mark.parametrize(
    ("content", "problem"),
    [
        ("a: 1\nb: {limits: [1, .inf]}\n", "b.limits[1] is inf"),
        ("key: !!binary aGk=\n", "key is a bytes"),
        ('a: "\\ud800"\n', "'a' contains an unpaired surrogate, which is not valid Unicode"),
    ],
)
def test_a_value_that_json_lacks_is_named(pinwheel, tmp_path, content, problem):
    file = tmp_path / "billing.yaml"
    file.write_text(content)
    ended = pinwheel("settings", "publish", "billing", file)
    expected = f"Error: {file}: values must be JSON-serializable: {problem}\n"
    assert (ended.code, ended.err) == (1, expected)


def test_names_with_dots(pinwheel, tmp_path):
    file = tmp_path / "billing.yaml"
    file.write_text("db.pool: 20\n")
    for verb in ("publish", "trial"):
        rejected = pinwheel("settings", verb, "billing", file)
        assert rejected.code == 1
        assert f'in {file}, "db.pool" could be one name with dots' in rejected.err
        assert "pass --nest-dotted-names to nest the names" in rejected.err
        assert "or --dotted-names to keep them" in rejected.err
        assert pinwheel("settings", verb, "billing", file, "--dotted-names").code == 0
    assert pinwheel("settings", "show", "billing").out == '"db.pool" = 20\n'
    file.write_text("db: {pool: 20}\n")
    changed = pinwheel("settings", "publish", "billing", file).out
    assert changed.endswith('- "db.pool" = 20\n+ db.pool = 20\n')


def test_a_hotfix_reports_the_canaries_that_it_ends(pinwheel, tmp_path):
    file = tmp_path / "billing.json"
    file.write_text('{"a": 1}')
    pinwheel("settings", "publish", "billing", file)
    pinwheel("settings", "trial", "billing", file, "--label", "host=web-1")
    published = pinwheel("settings", "publish", "billing", file, "-m", "hotfix").out
    over = "Ended the canary of release 2 on the instances with host=web-1.\n"
    assert published == f"Release 3 is active.\n{over}No differences.\n"
    assert "| ended by 3 |" in pinwheel("settings", "history", "billing").out
    as_json = pinwheel("settings", "history", "billing", "-w", "json").json
    assert [each["state"] for each in as_json] == ["in force", "trial, ended by 3", ""]
    pinwheel("settings", "trial", "billing", file)
    pinwheel("settings", "trial", "billing", file)
    promoted = pinwheel("settings", "promote", "billing", 5).out
    assert promoted.endswith("Ended the canary of release 4 on all instances.\nNo differences.\n")


def test_copy_and_diff_across_environments(pinwheel, etcd_client):
    etcd_client.releases("billing", env="prod").publish({"pool": 50, "old": True})
    for pool in (1, 2):
        etcd_client.releases("billing", env="staging").publish({"pool": pool})
    changes = "- old = true\n~ pool: 50 -> 2\n"
    for sides in (
        ["prod", "staging"],
        ["prod:1", "staging:current"],
        [1, "staging:2", "--env=prod"],
    ):
        assert pinwheel("settings", "diff", "billing", *sides).out == changes
    copy = ("settings", "copy", "billing", "--from", "staging", "--to", "prod")
    assert pinwheel(*copy).out == f"Release 2 is active.\n{changes}"
    assert "is 2, not 1" in pinwheel(*copy, "--based-on", 1).err
    copied = pinwheel(*copy, "--release", 1, "--author", "ann", "-w", "json").json
    assert (copied["number"], copied["values"], copied["author"]) == (3, {"pool": 1}, "ann")
    misspelled = pinwheel("settings", "diff", "billing", "prod", "stage")
    assert misspelled.code == 1
    assert "'billing' has no active release in 'stage'" in misspelled.err
    assert pinwheel("settings", "copy", "billing", "--from", "staging").code == 128


@pytest.mark.parametrize(
    ("name", "data", "flags", "shown"),
    [
        ("app.conf", b"a: 1", "--format yaml", "a = 1"),
        ("a.properties", b"a.b=\xe9", "--encoding cp1252", 'a.b = "é"'),
        ("a.yml", b"a: 1\n---\nspring.profiles: prod\na: 2", "--profile prod", "a = 2"),
        ("a.yml", b"a: 1\n---\na: 2", "--profile default", "a = 2"),
        ("a.yml", b"a.b: 1", "--nest-dotted-names", "a.b = 1"),
        ("a.properties", b"a=1\na.b=2", "--dotted-names", '"a.b" = "2"\na = "1"'),
    ],
)
def test_an_ambiguous_file_names_the_flag(pinwheel, tmp_path, name, data, flags, shown):
    file = tmp_path / name
    file.write_bytes(data)
    rejected = pinwheel("settings", "publish", "billing", file)
    assert rejected.code == 1
    assert flags in rejected.err
    assert pinwheel("settings", "publish", "billing", file, *flags.split()).code == 0
    assert pinwheel("settings", "show", "billing").out == f"{shown}\n"
    same = pinwheel("settings", "diff", "billing", "current", file, *flags.split())
    assert same.out == "No differences.\n"


def test_saving_warns_about_values_that_become_strings(pinwheel, etcd_client, tmp_path):
    etcd_client.releases("billing").publish({"port": 80})
    ended = pinwheel("settings", "show", "billing", "--save", tmp_path / "out", "--format", "env")
    assert ended.err.endswith("out: these settings will be read back as strings: port\n")
    assert (tmp_path / "out").read_text() == "PORT='80'\n"


def test_a_release_that_is_too_deep_can_be_rolled_back(pinwheel, etcd_client):
    for size in (1, 2):
        etcd_client.releases("billing").publish({"size": size})
    deep = '{"values":' * 400 + "1" + "}" * 400
    etcd_client.put("settings/billing/default/releases/0000000002", deep)
    shown = pinwheel("settings", "show", "billing")
    assert shown.err == "Error: release 2 cannot be read: nesting exceeds the limit of 250 levels\n"
    assert "| active |" in pinwheel("settings", "history", "billing").out
    assert (
        pinwheel("settings", "rollback", "billing", 1).out == "Release 3 is active.\n+ size = 1\n"
    )


def test_the_history_lists_unreadable_releases(pinwheel, etcd_client):
    etcd_client.releases("billing").publish({"size": 1})
    deep = '{"author": "ann", "values":' + '{"a":' * 600 + "1" + "}" * 601
    for name, value in (("0000000002", deep), ("0000000003", "broken"), ("backup", "{}")):
        etcd_client.put(f"settings/billing/default/releases/{name}", value)
    listed = pinwheel("settings", "history", "billing", "-w", "json")
    assert [each["values"] for each in listed.json] == [None, None, {"size": 1}]
    assert listed.json[1]["author"] == "ann"
    assert "Warning: release 2 cannot be read: nesting exceeds" in listed.err
    assert "| active |" in pinwheel("settings", "history", "billing").out
    assert "must not be negative" in pinwheel("settings", "history", "billing", "--limit=-1").err


def test_a_wrong_environment_does_not_look_like_success(pinwheel, etcd_client):
    etcd_client.releases("billing", env="prod").publish({"size": 1})
    etcd_client.releases("billing", env="prod").start_trial({"size": 2})
    end = ("settings", "end-trial", "billing", 2)
    unchanged = "Nothing changed: 'billing' has no canary of release 2 in 'default'.\n"
    assert pinwheel(*end).out == unchanged
    assert pinwheel(*end, "--env", "prod").out == "Ended the canary of release 2.\n"
    copy = ("settings", "copy", "billing", "--from", "prod", "--to", "tset")
    assert "no releases in 'tset', so this created the environment" in pinwheel(*copy).err
    assert pinwheel(*copy).err == ""


@pytest.mark.parametrize("encoding", ["utf-8", "utf-16"])
def test_an_empty_object_is_published_however_it_is_written(pinwheel, tmp_path, encoding):
    (tmp_path / "billing.json").write_text("{\n  \n}", encoding=encoding)
    assert pinwheel("settings", "publish", "billing", tmp_path / "billing.json").code == 0


@pytest.mark.parametrize(
    ("command", "code"),
    [
        ("show shop --env", 1),
        ("diff shop prod", 1),
        ("rollback shop 1 --env", 1),
        ("promote shop 1 --env", 1),
        ("widen shop 1 --percent 5 --env", 1),
        ("copy shop --to prod --from", 1),
        ("end-trial shop 1 --env", 0),
        ("history shop --env", 0),
        ("users shop --env", 0),
        ("publish shop a.json --env", 0),
        ("trial shop a.json --env", 0),
        ("copy shop --from prod --to", 0),
        ("history shop --require-env --env", 1),
        ("users shop --require-env --env", 1),
        ("publish shop a.json --require-env --env", 1),
        ("trial shop a.json --require-env --env", 1),
        ("copy shop --require-env --from prod --to", 1),
    ],
)
def test_a_misspelled_environment_is_reported(pinwheel, tmp_path, monkeypatch, command, code):
    monkeypatch.chdir(tmp_path)
    (tmp_path / "a.json").write_text('{"a": 1,} // JSONC')
    assert pinwheel("settings", "publish", "shop", "a.json", "--env", "prod").err == ""
    result = pinwheel("settings", *command.split(), "production")
    assert "published environments: 'prod'" in result.err
    assert result.code == code
    if code:
        assert "production" not in pinwheel("settings", "list").out


def test_a_partial_copy(pinwheel, tmp_path):
    for env in ("test", "prod"):
        (tmp_path / "a.json").write_text(json.dumps({"db": {"host": env, "mode": env}, "a": env}))
        pinwheel("settings", "publish", "shop", tmp_path / "a.json", "--env", env)
    copy = ("settings", "copy", "shop", "--from", "test", "--to", "prod")
    assert "neither environment defines 'db.hots'" in pinwheel(*copy, "--exclude", "db.hots").err
    assert pinwheel(*copy, "--only", "db", "--exclude", "db.host").code == 0
    shown = pinwheel("settings", "show", "shop", "--env", "prod", "-w", "json").json
    assert shown["values"] == {"db": {"host": "prod", "mode": "test"}, "a": "prod"}
