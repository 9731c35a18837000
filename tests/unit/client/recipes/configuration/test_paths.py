"""The one syntax for paths, with and without a model."""

from dataclasses import dataclass, field
from enum import Enum
from typing import Annotated, Literal, NotRequired, TypedDict

import pytest
from hypothesis import given
from hypothesis import strategies as st
from pydantic import AliasPath, AnyUrl, BaseModel, Field, RootModel
from pydantic.alias_generators import to_camel
from pydantic_settings import BaseSettings

from etcd_pinwheel import InvalidArgument
from etcd_pinwheel.client.recipes.configuration.model import model_adapter
from etcd_pinwheel.client.recipes.configuration.model_paths import types_at
from etcd_pinwheel.client.recipes.configuration.paths import parse_path, path_text
from etcd_pinwheel.client.recipes.configuration.selection import Selection
from etcd_pinwheel.client.recipes.configuration.subscription import WatchedPath
from etcd_pinwheel.client.recipes.configuration.values import Section, differences

NAMES = st.text('ab0."[]\\ \né', max_size=4)
SETTINGS = st.dictionaries(
    NAMES, st.recursive(st.integers(), lambda inner: st.dictionaries(NAMES, inner), max_leaves=4)
)


@given(NAMES, st.lists(NAMES | st.integers(0, 99)))
def test_a_printed_path_parses_to_its_steps(first, rest):
    assert parse_path(path_text([first, *rest])) == (first, *rest)


@given(SETTINGS)
def test_every_path_of_a_diff_can_be_watched_and_copied(values):
    paths = []
    for difference in differences({}, values):
        assert WatchedPath(Section, difference.path).value(Section(values)) == difference.after
        paths.append(difference.path)
    assert Selection.of(paths, ()).apply(values, {}) == values
    assert Selection.of(None, paths).apply(values, {}) == {}


@pytest.mark.parametrize(
    "path", [".", "a.", ".a", "a..b", "[0]", "a[", "a[-1]", "a[x]", "a[0]b", '"a', 'a"b"', r'"\x"']
)
def test_a_malformed_path_is_rejected(path):
    with pytest.raises(InvalidArgument, match="is not a path; write it as a diff does"):
        parse_path(path)


@pytest.mark.parametrize(
    ("name", "written", "meant"),
    [
        ("com.example", "log.com.example.level", 'log."com.example".level'),
        ('"com.example"', 'log."com.example".level', r'log."\"com.example\"".level'),
        ("a[0]", "log.a[0].level", 'log."a[0]".level'),
    ],
)
def test_a_path_without_its_quotes_names_the_right_one(name, written, meant):
    values = {"log": {name: {"level": 1}}}
    with pytest.raises(InvalidArgument) as watching:
        WatchedPath(Section, written).check(Section(values))
    with pytest.raises(InvalidArgument) as copying:
        Selection.of(None, written).apply(values, {})
    assert str(watching.value) == str(copying.value)
    assert str(watching.value).endswith(f"write it as {meant}")


def test_a_position_needs_its_brackets():
    with pytest.raises(InvalidArgument, match=r"write it as rules\[0\]\.weight"):
        WatchedPath(Section, "rules.0.weight").check(Section({"rules": [{"weight": 1}]}))


def test_a_dotted_and_a_nested_setting_can_both_be_excluded():
    source, target = {"a.b": 1}, {"a": {"b": 2}}
    assert Selection.of(None, ['"a.b"', "a.b"]).apply(source, target) == target


@dataclass
class Plain:
    pool_size: int = 1


class Generated(BaseModel, alias_generator=to_camel, extra="allow"):
    main_db: Plain = Plain()
    flags: dict[bool, int] = {}


class Color(Enum):
    RED = "red"


class Rule(TypedDict):
    weight: NotRequired[Annotated[int, Field(alias="Weight")]]


@dataclass
class Pool:
    size: int = Field(1, alias="poolSize")
    rules: list[Rule] = field(default_factory=list)

    def __post_init__(self):
        self.double = self.size * 2


class Disk(BaseModel):
    kind: Literal["disk"]


class Model(BaseModel):
    pool: Pool | Disk | None = None
    host: str = Field("", validation_alias=AliasPath("db", "host"))
    url: AnyUrl | None = None
    ports: dict[int, str] = {}
    colors: RootModel[dict[Color, int]] | None = None


class Variables(BaseSettings, env_prefix="SHOP_", env_nested_delimiter="__"):
    PORT: int = 0
    model: Model = Model()


@pytest.mark.parametrize(
    ("model", "values", "path", "expected"),
    [
        (Model, {"pool": {"poolSize": 3}}, "pool.poolSize", 3),
        (Model, {"pool": {"poolSize": 3}}, "pool.size", 3),
        (Model, {"pool": {"poolSize": 3}}, "pool.double", 6),
        (Model, {"pool": {"rules": [{"Weight": 2}]}}, "pool.rules[0].Weight", 2),
        (Model, {}, "pool.rules[5].weight", None),
        (Model, {"pool": {}}, "pool.kind", None),
        (Model, {"db": {"host": "a"}}, "db.host", "a"),
        (Model, {"url": "http://a/"}, "url.host", "a"),
        (Model, {"ports": {"80": "web"}}, "ports.80", "web"),
        (Model, {"colors": {"red": 1}}, "colors.red", 1),
        (Generated, {"mainDb": {"poolSize": 2}}, "mainDb.poolSize", 2),
        (Generated, {"schema": "v2"}, "schema", "v2"),
        (Generated, {"flags": {"true": 1}}, "flags.true", 1),
        (Variables, {"shop_port": "80"}, "shop_port", 80),
        (Variables, {"shop_model": {"url": "http://a/"}}, "shop_model.url", AnyUrl("http://a/")),
    ],
)
def test_a_model_is_watched_by_stored_names_or_attributes(model, values, path, expected):
    settings, watched = model_adapter(model).validate_python(values), WatchedPath(model, path)
    watched.check(settings)
    assert watched.value(settings) == expected


@pytest.mark.parametrize(
    "path",
    ["pol", "pool.sise", "pool[0]", "pool.rules.0", "pool.rules[0].x", "host.title", "ports.1.a"],
)
def test_a_path_that_the_model_cannot_have_is_rejected(path):
    with pytest.raises(InvalidArgument, match="Model has no setting"):
        WatchedPath(Model, path).check(Model())


def test_booleans_in_a_list_differ_from_numbers():
    assert differences({"a": [1, {"b": 0}]}, {"a": [1, {"b": False}]})


@pytest.mark.filterwarnings("ignore:Field name")
def test_a_field_may_shadow_a_method_of_the_model():
    class Database(BaseModel):
        schema: str

    assert WatchedPath(Database, "schema").value(Database(schema="v2")) == "v2"


type Optional[T] = T | None


class Early(BaseModel):
    late: "Late"


class Late(BaseModel):
    ssl: Optional[bool]


def test_types_are_found_behind_forward_references_and_generic_aliases():
    assert types_at(Early, ("late", "ssl")) == [bool, type(None)]
