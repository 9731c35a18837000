"""Validation errors name the setting, and give every reason that cannot depend on a secret."""

from dataclasses import dataclass
from typing import Annotated, Literal
from urllib.parse import urlsplit
from uuid import UUID

import pytest
from pydantic import AfterValidator, BaseModel, BeforeValidator, Field, create_model
from pydantic import field_validator as validator
from pydantic_core import PydanticCustomError
from pydantic_settings import BaseSettings

from etcd_pinwheel import SettingsError
from etcd_pinwheel.client.integrations.reading import read_secrets
from etcd_pinwheel.client.recipes.configuration import validation_errors
from etcd_pinwheel.client.recipes.configuration.model import LiveModel

REFERENCE = "secret://s"
HIDDEN = "(details hidden, because they may quote the secret in x)"


def message(model, values, secret=None):
    with pytest.raises(SettingsError) as caught:
        LiveModel(model).load(values, {"s": secret} if secret else None)
    assert (caught.value.__context__, caught.value.__cause__) == (None, None)
    return str(caught.value)


def raising(make):
    def check(value):
        raise make(value[::-1])

    return Annotated[str, AfterValidator(check)]


class Cat(BaseModel, extra="forbid"):
    kind: Literal["cat"]
    age: int = 0


class Dog(BaseModel):
    kind: Literal["dog"]


Pet = Annotated[Cat | Dog, Field(discriminator="kind")]
NOT_INT = "Input should be a valid integer, unable to parse string as an integer"
REJECTED = f"x: a validator rejected it {HIDDEN}"


@pytest.mark.parametrize(
    ("kind", "secret", "expected"),
    [
        (raising(ValueError), "hunter2", REJECTED),
        (raising(AssertionError), "hunter2", REJECTED),
        (raising(SettingsError), "hunter2", REJECTED),
        (raising(lambda text: PydanticCustomError(text, text)), "hunter2", REJECTED),
        (raising(lambda text: PydanticCustomError("missing", text)), "hunter2", REJECTED),
        (raising(KeyError), "hunter2", "the settings do not fit the model: KeyError"),
        (UUID, "hunter2", f"x: uuid_parsing error {HIDDEN}"),
        (Pet, {"kind": "hunter2"}, f"x: union_tag_invalid error {HIDDEN}"),
        (dict[str, int], {"hunter2": "a"}, f"x.*: {NOT_INT}"),
        (Annotated[dict[str, int], BeforeValidator(lambda x: {x: x})], "pw", f"x.*: {NOT_INT}"),
        (Cat, {"kind": "cat", "hunter2": 1}, "x.*: Extra inputs are not permitted"),
        (Cat, {"age": 1}, "x.kind: Field required"),
        (int, "hunter2", f"x: {NOT_INT}"),
        (Annotated[int, Field(gt=9)], "7", "x: Input should be greater than 9"),
    ],
)
def test_an_invalid_secret_is_not_quoted(kind, secret, expected):
    assert message(create_model("M", x=kind), {"x": REFERENCE}, secret) == expected


def test_a_validator_of_the_whole_model_does_not_quote_a_part_of_a_secret():
    @dataclass
    class Settings:
        x: str

        def __post_init__(self):
            self.port = urlsplit(self.x).port

    text = message(Settings, {"x": REFERENCE}, "postgres://app:hunter2/@db")
    assert text == f"all: a validator rejected it {HIDDEN}"


def test_only_messages_that_do_not_depend_on_the_secret_are_shown():
    class Settings(BaseModel):
        x: str
        size: int
        user: str

        @validator("size")
        @classmethod
        def even(cls, size):
            raise ValueError(f"{size} is odd")

        @validator("user")
        @classmethod
        def matches(cls, user, info):
            raise ValueError(f"{user} does not match {info.data['x'][:4]}")

    assert message(Settings, {"x": REFERENCE, "size": 3, "user": "ann"}, "hunter2") == (
        f"size: Value error, 3 is odd; user: a validator rejected it {HIDDEN}"
    )


@pytest.mark.parametrize(
    ("kind", "value", "path"),
    [
        (list[Cat], [{"kind": "cat"}, {}], "x[1].kind"),
        (dict[str, int], {"a.b": "?"}, 'x."a.b"'),
        (Pet, {"kind": "cat", "age": "?"}, "x.age"),
        (Pet, {"kind": "cat", "size": 1}, "x.size"),
        (Cat | None, {"kind": "cat", "size": 1}, "x.size"),
        (int | list[int], "?", "x"),
    ],
)
def test_locations_are_paths(kind, value, path):
    assert message(create_model("M", x=kind), {"x": value}).startswith(f"{path}: ")


def test_a_long_list_of_problems_is_cut():
    text = message(create_model("M", x=list[int]), {"x": ["?"] * 1050})
    assert text.endswith(f"x[49]: {NOT_INT}; and 1,000 more")


def test_the_error_of_a_resolver_is_not_quoted():
    with pytest.raises(SettingsError, match=r"^cannot resolve secret 's': ValueError$") as caught:
        read_secrets({"x": REFERENCE}, lambda _: int("hunter2"), dict, "shop")
    assert caught.value.__context__ is None


@pytest.mark.parametrize("defer_build", [False, True])
def test_a_pydantic_settings_model_with_a_secret_reports_its_problem(defer_build):
    class Settings(BaseSettings, defer_build=defer_build):
        x: str
        pool: int

    assert message(Settings, {"x": REFERENCE}, "hunter2") == "pool: Field required"


def test_a_failure_to_describe_an_error_reveals_nothing(monkeypatch):
    monkeypatch.setattr(validation_errors, "_names_and_texts", None)
    model = create_model("Model", x=int)
    assert message(model, {"x": REFERENCE}, "hunter2") == f"validation failed {HIDDEN}"
