"""dynaconf reads published values and secrets literally, however it reaches them."""

import copy
import gc
import json
import threading
from types import SimpleNamespace

import pytest
from dynaconf import Dynaconf, Validator
from dynaconf.utils import parse_conf

from etcd_pinwheel import InvalidArgument, SettingsError
from etcd_pinwheel.client.integrations import dynaconf as loader
from etcd_pinwheel.client.integrations import dynaconf_literals
from etcd_pinwheel.client.integrations.reading import Stored

pytestmark = pytest.mark.release_independent

TEXTS = [
    *(f"{token} 1" for token in parse_conf.converters),
    *("@del", "@none", "@daily", "@integration-team", "@", "@int @format {env[PRIVATE]}"),
    *("@format {env[PRIVATE]}", "@jinja {{ env.PRIVATE }}", "@merge a=1", "@insert 0 x"),
    *("1", "1.10", "true", "'quoted'", "[1]", "{a = 1}", "2024-01-31", "1 # one", ""),
    *("dynaconf_merge", "dynaconf_merge_unique"),
]
SECTION = {
    **{f"text{number}": text for number, text in enumerate(TEXTS)},
    "list": TEXTS,
    "rows": [{"a": "@none"}, ["@int 1"]],
    "marked": {"dynaconf_merge": False, "dynaconf_merge_unique": True, "a": "@del"},
    "only": {"dynaconf_merge": ["@int 1"]},
}


@pytest.fixture
def load(monkeypatch, tmp_path, request):
    """Return a function that builds settings from a release, a local file and options."""
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("PRIVATE", "private")

    def load(release, file=None, etcd=None, **options):
        monkeypatch.setattr(
            loader, "read_stored", lambda *_, **__: Stored(copy.deepcopy(release), ())
        )
        (tmp_path / "local.json").write_text(json.dumps({"default": file or {}}))
        return Dynaconf(
            environments=True,
            settings_files=[str(tmp_path / "local.json")],
            LOADERS_FOR_DYNACONF=[loader.__name__],
            ETCD_FOR_DYNACONF={"app": request.node.name, **(etcd or {})},
            **options,
        )

    return load


def plain(value):
    """Convert dynaconf's containers, and check that every string is exactly a ``str``."""
    if isinstance(value, dict):
        return {plain(name): plain(inner) for name, inner in value.items()}
    if isinstance(value, list):
        return [plain(inner) for inner in value]
    assert type(value) in (str, int, bool)
    return value


def after(change):
    def read(settings, name):
        change(settings)
        return settings[name]

    return read


def in_other_env(settings, name):
    with settings.using_env("other"):
        return settings[name]


def validate(settings):
    names = Validator("db", "top", "tags", "db.list", "db.text0", must_exist=True)
    settings.validators.register(names, Validator("db.added", default=1))
    settings.validators.validate()


READS = {
    "attribute": getattr,
    "get": lambda settings, name: settings.get(name),
    "fresh": lambda settings, name: settings.get_fresh(name),
    "as_dict": lambda settings, name: settings.as_dict()[name],
    "from_env": lambda settings, name: settings.from_env("other")[name],
    "from_env_keep": lambda settings, name: settings.from_env("other", keep=True)[name],
    "using_env": in_other_env,
    "clone": lambda settings, name: settings.dynaconf_clone()[name],
    "reload": after(lambda settings: settings.reload()),
    "validators": after(validate),
    "set": after(lambda settings: settings.set("db.added", "1", tomlfy=True)),
    "merge": after(lambda settings: settings.set("db", {"added": 1, "dynaconf_merge": True})),
}


@pytest.mark.parametrize("secret", [False, True], ids=["published", "secret"])
@pytest.mark.parametrize("way", READS)
def test_values_are_literal(load, monkeypatch, way, secret):
    values = {"db": SECTION, "top": "@format {env[PRIVATE]}", "tags": ["a", "dynaconf_merge"]}
    monkeypatch.setenv("DYNACONF_DB__SIZE", "1")
    file = {"db": {"user": "ann", "list": ["old"], "marked": {"b": 2}}, "tags": ["old"]}
    if secret:
        etcd = {"resolve": lambda name: values[name], "interpret_releases": True}
        settings = load({name: f"secret://{name}" for name in values}, file, etcd)
    else:
        settings = load(values, file)
    found = {name: plain(READS[way](settings, name.upper())) for name in values}
    db = {name.lower(): value for name, value in found["db"].items() if name != "added"}
    size = {} if way == "fresh" else {"size": 1}  # dynaconf reads only DYNACONF_DB again
    marked = {**SECTION["marked"], "b": 2}
    assert db == {**SECTION, "marked": marked, "user": "ann", **size}
    assert (found["top"], found["tags"]) == (values["top"], values["tags"])


def test_equal_local_values_are_still_parsed(load, monkeypatch):
    monkeypatch.setenv("DYNACONF_ONE", "1")
    monkeypatch.setenv("DYNACONF_TAGS", '["b", "dynaconf_merge"]')
    release = {"texts": ["1", "@int 7", "dynaconf_merge"], "tags": ["a"]}
    settings = load(release, {"seven": "@int 7"})
    assert (settings.one, settings.seven, settings.tags) == (1, 7, ["a", "b"])


def test_a_local_template_does_not_evaluate_published_text(load):
    file = {
        "same": "@format {this.NAME}",
        "longer": "@format {this.NAME}!",
        "joined": "@format {this.AT}{this.REST}",
    }
    text = "@format {env[PRIVATE]}"
    settings = load(
        {"name": text, "at": "@", "rest": text[1:]}, file, validators=[Validator(*file)]
    )
    assert (settings.same, settings.longer, settings.joined) == (text, f"{text}!", text)


@pytest.mark.parametrize(
    ("cast", "text", "expected"),
    [
        (str.strip, " @format {env[PRIVATE]}", "@format {env[PRIVATE]}"),
        (lambda text: text.split(","), "a,@int 1", ["a", "@int 1"]),
        (lambda text: tuple(text.split(",")), "a,@int 1", ["a", "@int 1"]),
        (json.loads, '{"a": ["@int 1"]}', {"a": ["@int 1"]}),
    ],
)
def test_the_cast_of_a_validator_does_not_evaluate_published_text(load, cast, text, expected):
    rules = [Validator("top", "db.inner", cast=cast), Validator("db.added", default="@int 7")]
    settings = load({"top": text, "db": {"inner": text}}, validators=rules)
    assert plain(settings.top) == plain(settings.db.inner) == expected
    assert settings.db.added == 7


def test_other_settings_objects_are_unaffected():
    settings = Dynaconf(a="x,@int 1", validators=[Validator("a", cast=lambda a: a.split(","))])
    assert settings.a == ["x", 1]
    assert parse_conf.Lazy("{this.store}")(SimpleNamespace(store=5)) == "5"


def test_rotated_secrets_are_released(load):
    def with_secret(number):
        settings = load(
            {"db": {"key": "secret://a"}}, etcd={"resolve": lambda _: f"@int {number}7"}
        )
        assert settings.db.key == f"@int {number}7"
        return settings

    live = with_secret(100)
    with_secret(200)
    gc.collect()
    with_secret(300)
    assert "@int 2007" not in dynaconf_literals._literals
    live.set("db.added", 1)
    assert live.db.key == "@int 1007"


@pytest.fixture
def script(tmp_path):
    (tmp_path / "extra.py").write_text("LOADED = True\n")
    return str(tmp_path / "extra.py")


@pytest.mark.parametrize(
    "name",
    [
        *("INCLUDES_FOR_DYNACONF", "dynaconf_include", "dynaconf include", " Dynaconf_Include"),
        *("preload_for_dynaconf", "SECRETS_FOR_DYNACONF", "settings_file_for_dynaconf"),
        *("LOADERS_FOR_DYNACONF", "ETCD_FOR_DYNACONF__app", "etcd_for_dynaconf.app", "yaml"),
        *("default_settings_paths", "settings_module", "dynaboxify", "__core__"),
    ],
)
def test_names_that_configure_dynaconf_are_skipped(load, script, name, logged):
    expected = load({"other": 1}).as_dict(internal=True)
    settings = load({name: script, "other": 1})
    assert settings.as_dict(internal=True) == expected
    settings.reload()
    assert settings.get("loaded") is settings.from_env("other").get("loaded") is None
    [warning] = logged
    assert name in warning["reason"]
    assert "interpret_releases" in warning["reason"]


class Vault:
    """A resolver that cannot be deep-copied, so that a clone is built by the constructor."""

    def __init__(self):
        self.lock = threading.Lock()

    def __call__(self, name):
        return name


@pytest.mark.filterwarnings("ignore:You are using")  # dynaconf 3.2 clones its own old options
@pytest.mark.parametrize("name", ["includes", "preload", "secrets", "loaders", "settings_files"])
def test_a_copy_does_not_turn_settings_into_options(load, script, name):
    settings = load({name: [script]}, etcd={"resolve": Vault()})
    for each in (settings.from_env("other", keep=True), settings.dynaconf_clone(), settings):
        assert each[name] == [script]
        each.reload()
        assert each.get("loaded") is None


def test_a_copy_keeps_a_setting_that_is_named_like_an_option(load, monkeypatch):
    settings = load({"environment": "eu"}, {"host": "@format {this.ENVIRONMENT}.example"})
    assert settings.host == "eu.example"
    monkeypatch.setattr(loader, "read_stored", lambda *_, **__: Stored({}, ()))
    for each in (settings.from_env("other", keep=True), settings.dynaconf_clone()):
        assert (each.environment, each.host) == ("eu", "eu.example")


def test_a_name_with_separators_is_read_under_that_name(load):
    settings = load({"db.host": "@none", "db__port": "@int 1", "db": {"a.b": "@del"}})
    for read in (settings.get, settings.get_fresh):
        assert (read("db.host"), read("db__port"), read("db")["a.b"]) == ("@none", "@int 1", "@del")


def test_the_option_enables_dynaconf_syntax(load, script, logged):
    release = {"a": "@int 7", "b": {"c": "@format {env[PRIVATE]}"}, "dynaconf_include": [script]}
    settings = load(release, etcd={"interpret_releases": True})
    assert (settings.a, settings.b.c, settings.loaded) == (7, "private", True)
    assert logged == []


def test_the_option_must_be_a_boolean(load):
    with pytest.raises(InvalidArgument, match="must be True or False; got 'false'"):
        load({}, etcd={"interpret_releases": "false"}).get("a")


def test_one_warning_names_the_settings_and_the_option(load, monkeypatch, logged):
    monkeypatch.setattr("etcd_pinwheel.client.runtime.events._throttle.admit", lambda *_: 0)
    release = {
        "db": {"url": "@format hidden", "dynaconf_merge": True},
        "tags": ["a", "dynaconf_merge"],
        "schedule": "@daily",
        "password": "secret://db",
    }
    etcd = {"resolve": lambda name: "@int 7"}
    assert load(release, etcd={**etcd, "interpret_releases": False}).password == "@int 7"
    assert logged == []
    settings = load(release, etcd=etcd)
    settings.reload()
    settings.from_env("other").get("db")
    assert [each["reason"] for each in logged] == [
        "dynaconf syntax is read literally in db.dynaconf_merge, db.url, tags[1]. To evaluate it, "
        "set 'interpret_releases' to True in ETCD_FOR_DYNACONF. To silence this warning, set it "
        "to False"
    ]


@pytest.mark.parametrize(
    "name",
    ["utils.parse_conf._parse_conf_data", "base.Settings._merge_before_set", "base.object_merge"],
)
def test_an_unknown_dynaconf_parser_is_an_error(monkeypatch, name):
    monkeypatch.delattr(f"dynaconf.{name}")
    with pytest.raises(SettingsError, match="cannot keep values from etcd literal"):
        loader.literal("@int 1")
