"""The values that a release stores for an instance of its model."""

import dataclasses
from datetime import date, timedelta
from decimal import Decimal
from enum import Enum
from pathlib import PurePosixPath
from typing import Annotated, Any, Literal, TypedDict

import pydantic
import pytest
from pydantic import AliasChoices, AliasPath, BaseModel, Field, SecretStr, computed_field

from etcd_pinwheel import InvalidArgument, Section
from etcd_pinwheel.client.recipes.configuration.model import LiveModel, StoredModel
from etcd_pinwheel.client.recipes.mirroring.decoding import decoder


def stored(instance):
    """Return an instance's values, and check that applications load the same instance from them."""
    model = StoredModel(type(instance))
    values = model.stored_values(instance)
    model.check_names(values, values)
    assert LiveModel(type(instance)).load(values) == instance
    return values


class Db(BaseModel):
    size: int = Field(5, alias="poolSize")
    password: SecretStr = SecretStr("")


class App(BaseModel):
    name: str = "app"
    db: Db = Db()
    replicas: list[Db] = []
    shards: dict[int, Db] = {}

    @computed_field
    def title(self) -> str:
        return self.name.title()


def test_unset_fields_are_left_out():
    assert stored(App()) == {}
    assert stored(App(name="app", db=Db(poolSize=7))) == {"name": "app", "db": {"poolSize": 7}}
    assert stored(App(replicas=[Db()], shards={1: Db()})) == {"replicas": [{}], "shards": {"1": {}}}


def test_a_default_that_was_changed_in_place_is_stored():
    app = App()
    app.db.size = 9
    app.replicas.append(Db(poolSize=1))
    assert stored(app) == {"db": {"poolSize": 9}, "replicas": [{"poolSize": 1}]}


def test_names_are_those_that_validation_reads():
    class Names(BaseModel, extra="allow"):
        a: int = Field(validation_alias="in", serialization_alias="out")
        b: int = Field(serialization_alias="shown")
        c: int = Field(validation_alias=AliasChoices(AliasPath("list", 0), "first", "second"))
        d: int = Field(validation_alias=AliasPath("outer", "inner"))

    values = {"in": 1, "b": 2, "first": 3, "outer": {"inner": 4}, "more": 5}
    assert stored(Names(**values)) == values


def test_the_tag_of_a_union_is_stored():
    class File(BaseModel):
        kind: Literal["file"] = "file"

    class Syslog(BaseModel):
        kind: Literal["syslog"] = "syslog"

    class Logging(BaseModel):
        sink: File | Syslog = Field(discriminator="kind")

    assert stored(Logging(sink=Syslog())) == {"sink": {"kind": "syslog"}}


class Level(Enum):
    HIGH = "high"


@pytest.mark.parametrize("decorate", [dataclasses.dataclass, pydantic.dataclasses.dataclass])
def test_a_dataclass_has_all_of_its_fields_stored_as_json(decorate):
    @decorate
    class Job:
        db: Db
        every: timedelta = timedelta(minutes=1)
        start: date = date(2024, 1, 31)
        price: Decimal = Decimal("1.10")
        level: Level = Level.HIGH
        tags: frozenset[str] = frozenset("a")
        retries: Annotated[int, Field(alias="maxRetries")] = 3

    assert stored(Job(Db(password="secret://db"))) == {
        "db": {"password": "secret://db"},
        "every": "PT1M",
        "start": "2024-01-31",
        "price": "1.10",
        "level": "high",
        "tags": ["a"],
        "maxRetries": 3,
    }


class Paths(TypedDict):
    home: PurePosixPath
    token: SecretStr
    db: Db


def test_a_typed_dict_is_converted_and_keeps_misspelled_names():
    given = {"home": PurePosixPath("/srv"), "token": SecretStr("secret://t"), "db": Db(), "hom": 1}
    expected = {"home": "/srv", "token": "secret://t", "db": {}, "hom": 1}
    assert StoredModel(Paths).stored_values(given) == expected
    with pytest.raises(InvalidArgument, match="token is a secret"):
        StoredModel(Paths).stored_values(given | {"token": SecretStr("hunter2")})


def test_a_watch_cache_decodes_a_typed_dict():
    assert decoder(Paths)(b'{"home": "/", "token": "", "db": {}}')["db"] == Db()


class Awkward(BaseModel):
    hidden: str = Field("", exclude=True)
    doubled: Annotated[int, pydantic.AfterValidator(lambda number: 2 * number)] = 0
    anything: Any = None


@pytest.mark.parametrize(
    ("instance", "problem"),
    [
        (App(db=Db(password="hunter2")), r"db\.password is a secret"),
        (App(replicas=[Db(password="hunter2")]), r"replicas\[0\]\.password is a secret"),
        (Awkward(hidden="hunter2"), "hidden is excluded from serialization"),
        (Awkward(doubled=1), "doubled would be loaded with a different value"),
        (Awkward(anything=object()), "values cannot be serialized"),
    ],
)
def test_an_instance_that_would_change_is_rejected(instance, problem):
    with pytest.raises(InvalidArgument, match=problem) as caught:
        StoredModel(type(instance)).stored_values(instance)
    assert "hunter2" not in str(caught.value)


@pytest.mark.parametrize("model", [Section, dict, Db, Paths])
def test_an_instance_of_another_model_is_rejected(model):
    with pytest.raises(InvalidArgument, match=r"an instance of the model .*; got App"):
        StoredModel(model).stored_values(App())


@pytest.mark.parametrize("decorate", [None, dataclasses.dataclass, pydantic.dataclasses.dataclass])
def test_the_fields_of_a_subclass_are_not_dropped(decorate):
    def define(name, base, **types):
        bases = (base,) if base else () if decorate else (BaseModel,)
        kind = type(name, bases, {"__annotations__": types, "__module__": __name__})
        return decorate(kind) if decorate else kind

    base = define("Base", None, n=int)
    sub, same = define("Sub", base, extra=int), define("Same", base)
    outer = define("Outer", None, inner=base)
    with pytest.raises(InvalidArgument, match=": extra is a field of Sub"):
        StoredModel(base).stored_values(sub(n=2, extra=4))
    with pytest.raises(InvalidArgument, match=r"inner\.extra is a field of Sub"):
        StoredModel(outer).stored_values(outer(inner=sub(n=2, extra=4)))
    assert StoredModel(base).stored_values(same(n=2)) == {"n": 2}
    assert stored(sub(n=2, extra=4)) == {"n": 2, "extra": 4}
