"""A model decides what an unquoted YAML value means, wherever its type leaves one meaning."""

from dataclasses import dataclass, make_dataclass
from datetime import date, time, timedelta
from enum import StrEnum
from pathlib import Path
from typing import Annotated, Any, Literal, NewType, TypedDict

import pytest
from pydantic import BaseModel, BeforeValidator, Field, SecretStr, field_validator
from pydantic_settings import BaseSettings

from etcd_pinwheel import Config, ConfigError, InvalidArgument, load_settings
from etcd_pinwheel.client.recipes.configuration.files import read_defaults


class Mode(StrEnum):
    OFF = "off"


class Switches(TypedDict):
    on: bool


type Switch = bool | None
type Converted = Annotated[str, BeforeValidator(str)]
Code = NewType("Code", str)


@pytest.fixture
def load(tmp_path):
    def write_and_load(text, model, **options):
        (tmp_path / "a.yaml").write_text(text)
        return load_settings(tmp_path / "a.yaml", model=model, **options)

    return write_and_load


@pytest.mark.parametrize(
    ("kind", "text", "value"),
    [
        *((kind, "off", False) for kind in (bool, Switch, Literal["auto"] | bool)),
        *((kind, "off", "off") for kind in (str, Mode, Literal["off"] | int, str | list[str])),
        *((kind, "0644", "0644") for kind in (str, SecretStr, Path, Code, Annotated[str, ""])),
        *((str, text, text) for text in ("1.10", "007", "1_000", "1e3", "true", "2026-01-31")),
        *((kind, "12:30", "12:30") for kind in (str, time)),
        (int, "0o17", 15),
        (int, "08", 8),
        (int, "007", 7),
        (timedelta, "1:30:00", "1:30:00"),
        (timedelta, "1e3", 1000.0),
        (Converted, "false", False),
        (Converted, "off", "off"),
        (list[Converted | None], "[1.10]", [1.1]),
        (float, "1e3", 1000.0),
        (str | None, "null", None),
        (int | str, "12", 12),
        (timedelta, "30", 30),
        (date, "2026-01-31", date(2026, 1, 31)),
        *((kind[str], "[NO, SE]", ["NO", "SE"]) for kind in (list, set, frozenset)),
        (tuple[str, bool], "[no, no]", ["no", False]),
        (dict[str, bool], "{NO: NO, 1.10: on}", {"NO": False, "1.10": True}),
        (dict[bool, int], "{on: 1}", {True: 1}),
        (list[Switches] | None, "[{on: off}]", [{"on": False}]),
    ],
)
def test_the_type_decides(load, kind, text, value):
    assert repr(load(f"a: {text}", make_dataclass("Model", [("a", kind)]))) == repr({"a": value})


@pytest.mark.parametrize(
    ("kind", "text"),
    [
        *((kind, "0644") for kind in (int, float, int | str, Any)),
        *((kind, "off") for kind in (bool | str, int, Any, object)),
        *((kind, "12:30") for kind in (int, int | str, timedelta)),
        (float | str, "1e3"),
        (int | str, "007"),
        (dict, "{on: 1}"),
        (list, "[off]"),
        (dict[int, str], "{0644: a}"),
        (Switches, "{unknown: off}"),
    ],
)
def test_a_type_that_does_not_leave_one_meaning_decides_nothing(load, kind, text):
    with pytest.raises(InvalidArgument, match=r"line 2 has .* put it in quotes$"):
        load(f"\na: {text}", make_dataclass("Model", [("a", kind)]))


@dataclass
class Db:
    tls: bool
    country: str


class Shop(BaseModel):
    db: Db
    is_closed: bool = Field(alias="closed")


def test_each_use_of_an_anchor_has_its_own_type(load):
    values = load("closed: &x no\ndb: {<<: {tls: *x}, country: *x}", Shop)
    assert values == {"closed": False, "db": {"tls": False, "country": "no"}}


def test_a_use_without_a_type_follows_the_other_uses(load):
    values = load("x-base: &b {tls: off}\ndb: {<<: *b}", Shop)
    assert values == {"x-base": {"tls": False}, "db": {"tls": False}}


@pytest.mark.parametrize(
    "text", ["{closed: off, other: off}", "{closed: &x no, other: *x, db: {country: *x}}"]
)
def test_a_use_without_a_type_needs_one_meaning_of_the_same_scalar(load, text):
    with pytest.raises(InvalidArgument, match="line 1 has"):
        load(text, Shop)


def test_types_apply_after_profiles_and_nesting(load):
    text = "closed: on\n---\nspring.profiles: prod\ndb.tls: yes\n'%prod': {closed: off}"
    values = load(text, Shop, profile="prod", dotted_names="nest")
    assert values == {"closed": False, "db": {"tls": True}}


def test_only_the_values_that_apply_must_be_unambiguous(load):
    text = "a: 1\n---\nspring.profiles: no\na: off\n---\nspring.profiles: prod\na: 2"
    assert load(text, None, profile="prod") == {"a": 2}
    with pytest.raises(InvalidArgument, match=r"a\.yaml: line 4 has off"):
        load(text, None, profile="no")


def test_names_that_the_model_makes_equal_are_rejected(load):
    with pytest.raises(InvalidArgument, match="True appears twice"):
        load("on: 1\nyes: 2", dict[bool, int])


def test_the_model_decides_for_a_file_of_defaults(tmp_path):
    class Variables(BaseSettings):
        closed: bool

    (tmp_path / "a.yaml").write_text("closed: off")
    assert read_defaults(tmp_path / "a.yaml", Variables) == {"closed": False}


def test_a_settings_model_ignores_the_case_of_names(load):
    class Variables(BaseSettings, env_prefix="APP_"):
        closed: bool

    assert load("CLOSED: off", Variables) == {"CLOSED": False}


def test_a_tag_selects_the_member_of_a_union(load):
    text = make_dataclass("Text", [("kind", Literal["text"]), ("value", str)])
    flag = make_dataclass("Flag", [("kind", Literal["flag"]), ("value", bool)])
    model = dict[str, Annotated[text | flag, Field(discriminator="kind")]]
    values = load("a: {value: off, kind: flag}\nb: {kind: text, value: off}", model)
    assert (values["a"]["value"], values["b"]["value"]) == (False, "off")


def test_a_validator_gets_the_value_that_both_versions_agree_on(load):
    class Model(BaseModel):
        converted: str
        plain: str
        _convert = field_validator("converted", mode="before")(lambda value: str(value))

    assert load("converted: false\nplain: false", Model) == {"converted": False, "plain": "false"}


def test_the_configuration_of_the_client_follows_its_schema(tmp_path):
    file = tmp_path / "etcd.yaml"
    file.write_text("app: {closed: off}\netcd_pinwheel: {sync_interval: off, timeout: 1e1}")
    config = Config.from_toml(file)
    assert (config.sync_interval, config.timeout) == (None, 10)
    file.write_text("cluster_id: 0123456701234567")
    assert Config.from_toml(file) == Config(cluster_id="0123456701234567")
    file.write_text("%YAML 1.1\n---\nbatch_reads: y")
    assert Config.from_toml(file).batch_reads is True
    for text in ("metrics: off", "timeout: 1:30"):
        file.write_text(text)
        with pytest.raises(ConfigError, match=text.partition(":")[0]):
            Config.from_toml(file)


def test_the_numbers_of_the_client_are_decimal(tmp_path):
    (file := tmp_path / "etcd.yaml").write_text(
        "max_concurrent_retries: 05\nmax_receive_bytes: 08388608\n"
        "grpc_options: {grpc.enable_retries: 00, grpc.keepalive_time_ms: 010}"
    )
    config = Config.from_toml(file)
    assert (config.max_concurrent_retries, config.max_receive_bytes) == (5, 8388608)
    assert config.grpc_options == {"grpc.enable_retries": 0, "grpc.keepalive_time_ms": 10}


@pytest.mark.parametrize("table", ["grpc_options", "balancer_options", "balancers"])
def test_the_options_of_the_client_that_have_no_schema_cannot_be_off(tmp_path, table):
    file = tmp_path / "etcd.yaml"
    for text in (f"{table}:\n  a: off", f"etcd_pinwheel:\n  {table}: {{a: off}}"):
        file.write_text(text)
        with pytest.raises(ConfigError, match=r"line 2 has off, .* write false"):
            Config.from_toml(file)
    file.write_text(f"app: {{{table}: {{a: off}}}}\netcd_pinwheel: {{timeout: 3}}")
    assert Config.from_toml(file).timeout == 3
