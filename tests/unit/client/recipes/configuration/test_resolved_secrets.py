"""Resolved secrets are recognized in the values to publish, and equal values are not."""

import dataclasses
from typing import TypedDict

import pytest
from pydantic import BaseModel, Field, HttpUrl, SecretStr

from etcd_pinwheel import InvalidArgument, Section
from etcd_pinwheel.client.recipes.configuration.model import checker
from etcd_pinwheel.client.recipes.configuration.resolved_secrets import (
    ResolvedSecrets,
    private_copy,
)
from etcd_pinwheel.client.recipes.configuration.values import resolved

REFERENCE = "secret://s"


@dataclasses.dataclass
class Db:
    password: str = ""
    port: int = 5432


class App(BaseModel, str_strip_whitespace=True):
    user: str = ""
    password: str = ""
    token: SecretStr = SecretStr("")
    pin: int = Field(0, alias="code")
    hook: HttpUrl | None = Field(None, alias="webHook")
    keys: list[str] = []
    tags: set[str] = set()
    db: Db = Db()


class Typed(TypedDict, total=False):
    password: str
    pin: int


def load(model, values, secret, tracked=None):
    tracked = tracked or ResolvedSecrets()
    secrets = {"s": private_copy(secret)}
    current = checker(model)(resolved(values, secrets.__getitem__))
    tracked.record(values, secrets, current)
    return tracked, current


@pytest.mark.parametrize(
    ("model", "values", "secret", "path"),
    [
        (App, {"password": REFERENCE}, "hunter2", "password"),
        (App, {"password": REFERENCE}, "hunter2\n", "password"),
        (App, {"password": REFERENCE}, "1", "password"),
        (App, {"token": REFERENCE}, "hunter2", "token"),
        (App, {"code": REFERENCE}, "7", "pin"),
        (App, {"webHook": REFERENCE}, "https://hunter2.example", "hook"),
        (App, {"keys": ["open", REFERENCE]}, "hunter2", "keys[1]"),
        (App, {"tags": [REFERENCE]}, "1", "tags[0]"),
        (App, {"db": REFERENCE}, {"password": "hunter2"}, "db.password"),
        (Db, {"port": REFERENCE}, "7", "port"),
        (Typed, {"password": REFERENCE}, "hunter2", "password"),
        (Typed, {"pin": REFERENCE}, "123456", "pin"),
        (Section, {"a": {"b": REFERENCE}}, "1", "a.b"),
        (dict, {"a": REFERENCE}, {"b": ["hunter2"]}, "a.b[0]"),
    ],
)
def test_loaded_settings_are_rejected(model, values, secret, path):
    tracked, current = load(model, values, secret)
    with pytest.raises(InvalidArgument) as caught:
        tracked.check_absent(current)
    assert f": {path} holds a resolved secret" in str(caught.value)
    assert "hunter2" not in str(caught.value)


class Keys(BaseModel):
    keys: list[str]


@pytest.mark.parametrize(("model", "secret"), [(Keys, "pw"), (App, "correct horse\n")])
def test_a_secret_is_followed_through_edits(model, secret):
    tracked, current = load(model, {"keys": [REFERENCE]}, secret)
    for edited in (
        App(keys=["secret://new", *current.keys]),
        model.model_validate_json(current.model_dump_json()),
        current.model_dump(),
        {"renamed": current.keys[0]},
        Db(password=current.keys[0]),
    ):
        with pytest.raises(InvalidArgument, match="holds a resolved secret"):
            tracked.check_absent(edited)


@pytest.mark.parametrize("secret", ["1", "admin", ""])
def test_equal_values_from_elsewhere_are_accepted(secret):
    tracked, current = load(App, {"user": secret, "password": REFERENCE}, secret)
    tracked.check_absent(current.model_copy(update={"password": REFERENCE}))
    tracked.check_absent(App(user=secret, code=1, keys=[secret], password="other"))
    tracked.check_absent({"user": secret, "password": secret})


def test_the_neighbors_of_a_secret_are_accepted():
    values = {"keys": ["open", REFERENCE], "tags": ["open", REFERENCE]}
    load(App, values, "hunter2")[0].check_absent(App(keys=["open"], tags={"open"}))
    load(App, {"db": REFERENCE}, {"password": "hunter2"})[0].check_absent(App(db=Db(REFERENCE)))


def test_only_the_latest_secrets_are_kept():
    tracked = ResolvedSecrets(limit=2)
    first, second, _ = (load(Db, {"password": REFERENCE}, f"pw{n}", tracked)[1] for n in range(3))
    tracked.check_absent(first)
    with pytest.raises(InvalidArgument):
        tracked.check_absent(second)


def test_a_cycle_ends_the_search():
    values = {}
    values["self"] = values
    load(Db, {"password": REFERENCE}, "hunter2")[0].check_absent(values)
