"""A pydantic-settings model gets from a release what it gets from the release's .env file."""

import enum
import json
import os
import random
from dataclasses import dataclass
from typing import Annotated, Any

import pydantic_settings
import pytest
from pydantic import (
    AliasChoices,
    AliasPath,
    BaseModel,
    BeforeValidator,
    Field,
    SecretStr,
    create_model,
    field_validator,
)
from pydantic_settings import BaseSettings

from etcd_pinwheel import SettingsError, load_settings
from etcd_pinwheel.client.integrations import pydantic_settings as integration
from etcd_pinwheel.client.integrations.reading import Stored
from etcd_pinwheel.client.recipes.configuration.model import LiveModel, StoredModel

pytestmark = pytest.mark.release_independent
CASES = int(os.environ.get("CASES", 1000 if os.environ.get("THOROUGH") else 200))


class Level(enum.Enum):
    LOW = "1"
    HIGH = "2"


class Pool(BaseModel):
    Size: int = 0


class Db(BaseModel):
    HOST: str = "localhost"
    port: int | None = 0
    tags: list[str] = []
    user: str = Field("", alias="Login")
    POOL: Pool = Pool()


@dataclass
class Point:
    X: int = 0


def split(text):
    return text.split(",") if isinstance(text, str) else text


DB = {"HOST": ["db", "", "7"], "port": ["1", "null"], "tags": ['["a"]'], "Login": ["ann"]}
KINDS = [
    (str, ["text", "", "null", "12", '["a"]', "it is"], {}),
    (int, ["1", "", "x"], {}),
    (int | None, ["1", "null", ""], {}),
    (bool, ["true", "0"], {}),
    (float, ["1.5"], {}),
    (Any, ["1", "[1]"], {}),
    (SecretStr, ["hunter2"], {}),
    (Level, ["1", "HIGH"], {}),
    (list[str], ['["a","b"]', "[]", "", "null"], {}),
    (list[int] | None, ["[1]", "null"], {}),
    (list[str] | str, ['["a"]', "a,b"], {}),
    (dict[str, int], ['{"A": 1}'], {"a": ["1"], "b": ["2"]}),
    (dict[str, list[int]], ['{"A": [1]}'], {"a": ["[1]"]}),
    (dict[str, Pool], ['{"a": {"Size": 1}}'], {"a/Size": ["2"]}),
    (Db, ['{"HOST": "h", "port": 1}', '{"host": "h"}'], {**DB, "POOL/Size": ["3"]}),
    (Db | None, ["null", '{"port": 2}'], DB),
    (Point, ['{"X": 1}'], {}),
]
"""An annotation, values for its variable, and values for the variables nested in it."""
if hasattr(pydantic_settings, "NoDecode"):
    KINDS.append(
        (Annotated[list[str], pydantic_settings.NoDecode, BeforeValidator(split)], ["a,[1]"], {})
    )
OPTIONS = {
    "case_sensitive": [False, True],
    "env_prefix": ["", "", "APP_", "App__"],
    "env_nested_delimiter": [None, "__", "__", "_", "."],
    "env_ignore_empty": [False, True],
    "env_parse_none_str": [None, "null"],
    "env_parse_enums": [None, True],
    "enable_decoding": [True, True, True, False],
    "extra": ["forbid", "ignore", "allow"],
    "strict": [False, False, False, True],
    "populate_by_name": [False, True],
}


def model_of(fields, **config):
    base = type("Base", (BaseSettings,), {"model_config": {"validate_default": False, **config}})
    return create_model("Settings", __base__=base, **fields)


def random_case(rng):
    """Return a model and the variables of a file for it."""
    config = {name: rng.choice(choices) for name, choices in OPTIONS.items()}
    prefix, delimiter = config["env_prefix"], config["env_nested_delimiter"]
    fields, variables = {}, {}
    for word in rng.sample(["alpha", "beta_two", "gamma", "delta__x"], rng.randint(1, 3)):
        spell = rng.choice([str.lower, str.upper, str.title])
        annotation, texts, nested = rng.choice(KINDS)
        first, second = spell(f"one{word}"), spell(f"two{word}")
        alias, variable = rng.choice(
            [(None, prefix + spell(word))] * 4
            + [(first, first), (AliasChoices(first, second), rng.choice([first, second]))]
            + [(AliasPath(first, "key"), first)]
        )
        fields[spell(word)] = (annotation, Field("default", validation_alias=alias))
        if isinstance(alias, AliasPath):
            variables[variable] = json.dumps({"key": rng.choice(texts)})
        elif nested and delimiter and rng.random() < 0.7:
            for path in rng.sample(sorted(nested), rng.randint(1, len(nested))):
                variables[delimiter.join([variable, *path.split("/")])] = rng.choice(nested[path])
        elif rng.random() < 0.9:
            variables[variable] = rng.choice(texts)
    if rng.random() < 0.3:
        variables[rng.choice(["", prefix]) + "other"] = rng.choice(
            ["x"] if config["extra"] == "allow" else ["x", ""]  # A release keeps an empty extra.
        )
    if not config["case_sensitive"]:
        variables = {rng.choice([name, name.upper()]): text for name, text in variables.items()}
    return model_of(fields, **config), variables


@pytest.fixture(autouse=True)
def empty_environment(monkeypatch):
    for name in ("NAME", "PORT", "DB", "HOST", "OPTIONS", "ORIGINS"):
        monkeypatch.delenv(name, raising=False)


@pytest.fixture
def through_source(monkeypatch):
    """Return a function that builds a model whose only source is a release."""

    def build(model, release, resolve=None):
        monkeypatch.setattr(
            integration, "read_stored", lambda *_, **__: Stored(json.loads(json.dumps(release)), ())
        )

        class FromEtcd(model):
            @classmethod
            def settings_customise_sources(cls, settings_cls, **_):
                return (integration.EtcdSettingsSource(cls, "app", client={}, resolve=resolve),)

        return FromEtcd()

    return build


@pytest.fixture(params=["source", "live"])
def read(request, through_source):
    """Return a function that reads a release as the source does, or as ``settings()`` does."""
    if request.param == "source":
        return lambda model, release: dict(through_source(model, release))
    return lambda model, release: dict(LiveModel(model).load(release))


def outcome(build, *args, **kwargs):
    try:
        return dict(build(*args, **kwargs))
    except ValueError:
        return "invalid"


def test_a_release_is_read_like_its_file(through_source, tmp_path):
    file, valid = tmp_path / ".env", 0
    for seed in range(CASES):
        model, variables = random_case(random.Random(seed))
        file.write_text("".join(f"{name}='{text}'\n" for name, text in variables.items()))
        expected, release = outcome(model, _env_file=file), load_settings(file)
        case = f"seed {seed}: {variables} for {model.model_fields} with {model.model_config}"
        assert outcome(through_source, model, release) == expected, case
        assert outcome(LiveModel(model).load, release) == expected, case
        valid += expected != "invalid"
    assert valid > CASES / 3


NATIVE = {
    "name": (str, ["", "null", "12", '["a"]']),
    "PORT": (int | None, [1, None, "2"]),
    "origins": (Annotated[list[str], BeforeValidator(split)], [["a"], [], "a,b", '["a"]']),
    "either": (list[str] | str, ["12", '["a"]', ["a"]]),
    "options": (dict, [{}, {"zip": "12345"}, {"A": {"b__c": None}}, {"a": "[1]"}]),
    "anything": (Any, [{"a": "1"}, "[1]", [{"a": 1}]]),
    "db": (Db, [{"HOST": "", "port": None}, {"port": "1"}, {"POOL": {"Size": 1}, "Login": "a"}]),
}


def test_a_release_with_typed_values_is_passed_unchanged(through_source):
    fields = {name: (annotation, "default") for name, (annotation, _) in NATIVE.items()}
    for seed in range(CASES // 2):
        rng = random.Random(seed)
        config = {name: rng.choice(choices) for name, choices in OPTIONS.items()}
        model = model_of({**fields, "count": (int, 0)}, **config)
        release = {name: rng.choice(NATIVE[name][1]) for name in rng.sample(sorted(NATIVE), 3)}
        release |= {"count": 1, **rng.choice([{}, {"other": {"a": ""}}, {"other": ""}])}
        expected = outcome(model, **release)
        assert outcome(through_source, model, release) == expected, f"seed {seed}"
        assert outcome(LiveModel(model).load, release) == expected, f"seed {seed}"


@pytest.mark.parametrize("delimiter", [None, "__", "_"])
@pytest.mark.parametrize("prefix", ["", "APP_"])
def test_native_settings_that_are_all_strings_keep_their_meaning(read, delimiter, prefix):
    fields = {name: (NATIVE[name][0], ...) for name in NATIVE if name != "PORT"}
    release = {
        "name": "12",
        "origins": "a,b",
        "either": "12",
        "options": {"zip": "12345", "deep": {"on": "true"}},
        "anything": {"a": "1"},
        "db": {"port": "1"},
    }
    model = model_of(fields, env_nested_delimiter=delimiter, env_prefix=prefix)
    assert read(model, release) == {**release, "origins": ["a", "b"], "db": Db(port=1)}


TEXT = (str, "default")


@pytest.mark.parametrize(
    ("fields", "config", "release"),
    [
        ({"name": TEXT, "app_name": TEXT}, {"env_prefix": "APP_"}, {"name": "a", "app_name": "b"}),
        ({"name": TEXT, "app_name": TEXT}, {"env_prefix": "APP_"}, {"app_name": "b"}),
        ({"name": TEXT}, {"env_prefix": "APP_", "extra": "allow"}, {"name": "a", "app_id": "b"}),
        ({"name": TEXT}, {"extra": "allow"}, {"name": "a", "note": ""}),
        (
            {"db": (dict, {}), "db_host": TEXT},
            {"env_nested_delimiter": "_"},
            {"db": {"host": "a"}, "db_host": "b"},
        ),
        ({"options": (dict, {})}, {"env_nested_delimiter": "__"}, {"options": {"a_": {"b": "c"}}}),
        ({"ports": (Annotated[list[int], BeforeValidator(split)], [])}, {}, {"ports": "8080"}),
    ],
)
def test_strings_from_yaml_are_not_mistaken_for_variables(read, fields, config, release):
    model = model_of(fields, **config)
    assert read(model, release) == dict(model(**release))


def test_a_variable_with_the_prefix_decides_an_ambiguous_name(read):
    model = model_of({"name": TEXT, "app_name": TEXT, "host": TEXT}, env_prefix="APP_")
    expected = {"name": "a", "app_name": "default", "host": "h"}
    assert read(model, {"app_name": "a", "app_host": "h"}) == expected


def test_json_is_decoded_for_a_name_that_starts_like_a_section(read):
    model = model_of({"db": (Db, Db()), "db_ids": (list[int], [])}, env_nested_delimiter="_")
    assert read(model, {"db_ids": "[1]"})["db_ids"] == [1]


def test_a_file_may_be_merged_with_typed_settings(read):
    fields = {"NAME": (str, ""), "PORT": (int, 0), "origins": (list[str] | None, None)}
    model = model_of({**fields, "DB": (Db, None), "db2": (Db, None)}, env_nested_delimiter="__")
    section = {"host": "h", "port": 1, "pool": {"size": 2}}
    release = {"name": "x", "port": 5, "origins": '["a"]', "db": section, "db2": section}
    db = Db(HOST="h", port=1, POOL=Pool(Size=2))
    assert read(model, release) == {"NAME": "x", "PORT": 5, "origins": ["a"], "DB": db, "db2": db}


def test_an_alias_path_reads_json_next_to_typed_settings(read):
    host = Field("", validation_alias=AliasPath("db", "host"))
    model = model_of({"host": (str, host), "port": (int, 0)})
    for db in ('{"host": "h"}', {"host": "h"}):
        assert read(model, {"db": db, "port": 1}) == {"host": "h", "port": 1}


def test_a_validator_still_gets_its_text_from_typed_settings(read):
    class Settings(BaseSettings):
        origins: list[str]
        port: int

        @field_validator("origins", mode="before")
        @classmethod
        def decode(cls, text):
            return json.loads(text)

    assert read(Settings, {"origins": '["a"]', "port": 1})["origins"] == ["a"]


def test_the_later_layer_wins_if_spellings_differ(read):
    model = model_of({"NAME": (str, "")})
    assert read(model, {"NAME": "default", "name": "prod"}) == {"NAME": "prod"}
    assert read(model, {"name": "default", "NAME": "prod"}) == {"NAME": "prod"}


def test_a_file_with_the_prefix_may_hold_variables_of_other_programs(read, tmp_path, logged):
    model = model_of({"name": (str, ""), "port": (int, 0)}, env_prefix="APP_", extra="ignore")
    (file := tmp_path / ".env").write_text("APP_NAME=x\nPORT=80\n")
    expected = dict(model(_env_file=file))
    assert read(model, load_settings(file)) == expected
    assert {each["reason"].partition(",")[0] for each in logged} == {"ignored port"}


def test_secrets_are_read_like_the_values_in_a_file(through_source):
    fields = {"PASSWORD": (SecretStr, ...), "ORIGINS": (list[str], ...), "PORT": (int, ...)}
    model = model_of(fields)
    release = {name.lower(): f"secret://{name}" for name in fields}
    StoredModel(model).check(release)
    for port in ("1", 1):
        secrets = {"PASSWORD": "[1]", "ORIGINS": '["a"]', "PORT": port}
        found = through_source(model, release, secrets.get)
        assert dict(found) == {"PASSWORD": SecretStr("[1]"), "ORIGINS": ["a"], "PORT": 1}


def test_invalid_json_for_an_alias_path_is_reported_without_the_value(read):
    model = model_of({"host": (str, Field("", validation_alias=AliasPath("DB", "host")))})
    with pytest.raises(SettingsError, match=r'"host".*must be JSON') as raised:
        read(model, {"db": "hunter2"})
    assert "hunter2" not in str(raised.value)


def test_a_release_cannot_pass_options_to_the_constructor(tmp_path):
    (file := tmp_path / "local.env").write_text("NAME=private\n")
    with pytest.raises(SettingsError, match="_env_file is an option of pydantic-settings"):
        LiveModel(model_of({"name": (str, "")})).load({"_env_file": str(file)})


@pytest.mark.process
def test_publishing_and_following_a_file(direct, tmp_path):
    class Settings(BaseSettings, extra="ignore"):
        POSTGRES_SERVER: str = "localhost"
        POSTGRES_PORT: int = 5432
        origins: list[str] = []

    releases = direct.releases("billing", Settings)
    (file := tmp_path / ".env").write_text('POSTGRES_SERVER=db.prod\nORIGINS=["a","b"]\nOTHER=1\n')
    releases.publish(load_settings(file))
    with direct.settings("billing", Settings) as settings:
        assert settings.current == Settings(_env_file=file)
    with pytest.raises(SettingsError, match="POSTGRES_PORT: Input should be a valid integer"):
        releases.publish({"postgres_port": "x"})
    assert releases.publish(Settings(POSTGRES_PORT=1)).values == {"POSTGRES_PORT": 1}


def test_a_reference_inside_json_text_is_rejected(read):
    model = model_of({"db": (dict[str, str], {})})
    with pytest.raises(SettingsError, match="db: a secret:// reference inside JSON text"):
        read(model, {"db": '{"password": "secret://db"}'})
