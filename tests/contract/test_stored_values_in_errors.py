"""A recipe that meets another application's key does not quote its value, which may be secret."""

import json
from dataclasses import dataclass
from enum import Enum
from typing import Annotated, Literal

import pytest
from pydantic import BaseModel, Field, ValidationError

from etcd_pinwheel import InvalidArgument, KeyValue, SettingsError, WaitTimedOut
from etcd_pinwheel.client.recipes.configuration.release import Pointer, Release
from etcd_pinwheel.client.recipes.configuration.reports import SettingsUser
from etcd_pinwheel.client.recipes.discovery.catalog import Catalog
from etcd_pinwheel.client.recipes.discovery.formats import FORMATS, format_of
from etcd_pinwheel.client.recipes.lock_queue import LockQueue
from etcd_pinwheel.client.recipes.mirroring.decoding import decoder

SECRET = b"hunter2"
VALUES = [
    SECRET,
    SECRET + b"\xff",
    b'"hunter2"',
    b'["hunter2"]',
    b'{"release": "hunter2", "releases": {"a": "hunter2"}, "Addr": "hunter2"}',
    b'{"values": {}, "ended_trials": [{"release": "hunter2"}], "pet": {"kind": "hunter2"}}',
]


def assert_keeps_secret(error):
    """Check an error and its whole chain, which an error tracker may serialize."""
    while error is not None:
        assert SECRET.decode() not in f"{error} {error!r}"
        error = error.__cause__ or error.__context__


class Cat(BaseModel):
    kind: Literal["cat"]


class Dog(BaseModel):
    kind: Literal["dog"]


class Owner(BaseModel):
    pet: Annotated[Cat | Dog, Field(discriminator="kind")]


@dataclass
class Version:
    release: int


class Color(Enum):
    RED = b"red"


def test_a_counter(etcd):
    etcd.put("password", SECRET)
    counter = etcd.counter("password")
    for call in (counter.value, counter.add):
        with pytest.raises(InvalidArgument, match="must hold an integer") as caught:
            call()
        assert_keeps_secret(caught.value)


@pytest.mark.parametrize(
    ("key", "lease", "is_claim"),
    [
        (b"db/1f", 0x1F, True),
        (b"db/shared/1f", 0x1F, True),
        (b"db/password", 0, False),
        (b"db/0", 0, False),
        (b"db/session", 0x1F, False),
        (b"db/nested/1f", 0x1F, False),
    ],
)
def test_a_lock_tells_its_claims_from_other_keys(key, lease, is_claim):
    assert LockQueue.of("db").is_claim(KeyValue(key, SECRET, 1, 1, 1, lease)) == is_claim


@pytest.mark.parametrize("wanted", [str, int, float, Color, dict, Owner, Version, list[int]])
def test_a_watch_cache(wanted):
    errors = []
    for value in VALUES:
        try:
            decoder(wanted)(value)
        except ValueError as error:
            errors.append(error)
    assert errors
    for error in errors:
        assert_keeps_secret(error)


def test_a_validation_error_keeps_its_class_and_location():
    with pytest.raises(ValidationError, match=r"release\n.*valid integer"):
        decoder(Version)(json.dumps({"release": "x"}).encode())


@pytest.mark.parametrize(
    "parse", [Pointer.from_json, SettingsUser.from_json, lambda data: Release.from_json(1, data)]
)
def test_settings(parse):
    for value in VALUES:
        with pytest.raises(SettingsError, match="cannot be read") as caught:
            parse(value)
        assert_keeps_secret(caught.value)


@pytest.mark.parametrize("name", FORMATS)
def test_registrations(name):
    catalog = Catalog(format_of(name, None), "web")
    for number, value in enumerate(VALUES):
        catalog.put(KeyValue(f"{catalog.prefix}{number}".encode(), value, 1, 1, 1, 1))
    assert SECRET.decode() not in str(catalog.unreadable)


def test_a_lock_quotes_only_the_value_of_a_claim(etcd):
    etcd.put("db/password", SECRET)
    with pytest.raises(WaitTimedOut, match="held by 'db/password'") as caught:
        etcd.lock("db", timeout=0).open()
    assert_keeps_secret(caught.value)
    with etcd.lock("door", value="me"), pytest.raises(WaitTimedOut, match="with value b'me'"):
        etcd.lock("door", timeout=0).open()
