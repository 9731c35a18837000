"""The watch cache that ``mirror()`` returns."""

from typing import Literal

import pytest
from pydantic import BaseModel, ByteSize, Field, ImportString

from etcd_pinwheel import WaitTimedOut
from tests.support.contract import BRIEF, DEADLINE
from tests.support.waiting import eventually


def test_follows_a_prefix(etcd):
    etcd.put("m/a", "1")
    etcd.put("other", "1")
    with etcd.mirror("m/") as cache:
        before = cache.snapshot()
        etcd.delete("m/a")
        revision = etcd.put("m/b", "2").revision
        cache.sync()
        assert dict(before) == {"m/a": b"1"}
        assert dict(cache.items()) == {"m/b": b"2"}
        assert (list(cache.keys()), list(cache.values())) == (["m/b"], [b"2"])
        assert (cache["m/b"], cache.get("m/a"), len(cache)) == (b"2", None, 1)
        assert cache.kv("m/b").mod_revision == cache.revision == revision


def test_decodes_values(etcd):
    etcd.put("m/a", "1")
    with etcd.mirror("m/", int) as cache:
        etcd.put("m/a", "not a number")
        cache.sync()
        assert (cache["m/a"], list(cache.invalid)) == (1, ["m/a"])


def test_an_invalid_value_is_logged_and_fails_the_guard(etcd, logged):
    etcd.put("m/a", "1")
    valid = etcd.get("m/a")
    etcd.put("m/never", "secret")
    with etcd.mirror("m/", int) as cache:
        for _ in range(2):
            revision = etcd.put("m/a", "secret").revision
        cache.sync()
        assert cache.entry("m/a") == (1, valid) == (cache["m/a"], cache.kv("m/a"))
        assert not etcd.compare_and_swap("m/a", cache.kv("m/a"), "2").succeeded
        assert cache.kv("m/never") is None
        with pytest.raises(KeyError):
            cache.entry("m/never")

        etcd.put("m/a", "3")
        cache.sync()
        assert cache.entry(b"m/a") == (3, etcd.get("m/a"))
    warnings = [each for each in logged if each["event"] == "invalid_value"]
    assert [each["key"] for each in warnings] == ["m/never", "m/a", "m/a"]
    assert (warnings[-1]["revision"], warnings[-1]["error"]) == (revision, "ValueError")
    assert "secret" not in str(logged)


class Service(BaseModel, extra="forbid"):
    size: ByteSize = Field(alias="maxSize")
    plugin: ImportString
    ports: list[dict[int, Literal["tcp"]]]


def test_a_validation_error_quotes_no_stored_name_or_value(etcd):
    stored = '{"maxSize": "1secret", "plugin": "secret", "ports": [{"secret": "tcp", "777": 1}]'
    etcd.put("m/a", stored + ', "secret": 1}')
    with etcd.mirror("m/", Service) as cache:
        error = cache.invalid["m/a"]
    assert "secret" not in f"{error} {error!r} {error.json()} {error.__context__}"
    assert {each["type"]: each["loc"] for each in error.errors()} == {
        "extra_forbidden": ("*",),
        "byte_size_unit": ("maxSize",),
        "import_error": ("plugin",),
        "int_parsing": ("ports", 0, "*", "*"),
        "literal_error": ("ports", 0, "*"),
    }


def test_wait_for(etcd):
    with etcd.mirror("m/") as cache:
        with pytest.raises(WaitTimedOut):
            cache.wait_for(lambda view: view.get("m/a"), timeout=BRIEF)
        etcd.put("m/a", "1")
        assert cache.wait_for(lambda view: view.get("m/a"), timeout=DEADLINE) == b"1"


def test_changes(etcd):
    etcd.put("m/a", "old")
    cache = etcd.mirror("m/", str).open()
    changes = cache.changes()
    etcd.put("m/a", "new")
    change = changes.next_change(DEADLINE)
    assert (change.key, change.previous, change.value) == ("m/a", "old", "new")
    etcd.put("m/a", "skipped")
    cache.sync()
    assert changes.wait_and_clear(DEADLINE)
    with pytest.raises(WaitTimedOut):
        changes.next_change(BRIEF)
    cache.close()
    assert changes.next_change(DEADLINE) is None


def test_callbacks(etcd):
    kept, removed = [], []
    with etcd.mirror("m/") as cache:
        cache.add_callback(removed.append)
        cache.add_callback(kept.append)
        cache.remove_callback(removed.append)
        etcd.put("m/a", "1")
        assert eventually(lambda: kept)[0].value == b"1"
    assert removed == []
