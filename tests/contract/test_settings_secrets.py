"""A resolved secret reaches neither etcd, a file nor the log."""

import asyncio
import json
import threading
import traceback
from dataclasses import dataclass
from urllib.parse import urlsplit

import pytest

from etcd_pinwheel import InvalidArgument, SettingsError, save_settings
from tests.support.waiting import eventually

SECRET = "hunter2"


@pytest.fixture
def releases(etcd):
    releases = etcd.releases("shop")
    releases.publish({"password": "secret://db", "pool": 5})
    return releases


@pytest.fixture
def current(etcd, releases):
    with etcd.settings("shop", resolve=lambda _: SECRET) as settings:
        return settings.current


def test_nothing_with_a_secret_is_published(etcd, releases, current):
    values = json.loads(json.dumps(current, default=dict))
    other = etcd.releases("other")
    for name, attempt in [
        ("password", lambda: releases.publish(values | {"pool": 10})),
        ("password", lambda: releases.start_trial(values)),
        ("dsn", lambda: other.publish({"dsn": f"postgres://app:{SECRET}@db"})),
        ("comment", lambda: other.publish({}, comment=f"was {SECRET}")),
        ("comment", lambda: releases.rollback(1, comment=f"was {SECRET}")),
        ("labels", lambda: releases.start_trial({}, labels={"key": SECRET})),
    ]:
        with pytest.raises(InvalidArgument, match=f"{name} holds a resolved secret"):
            attempt()
    assert not [kv.key for kv in etcd.get_prefix("settings/") if SECRET in kv.text]


def test_a_reference_can_be_replaced_with_another_value(releases, current):
    assert releases.publish({"password": "for-development"}).number == 2


def test_a_text_that_etcd_holds_already_can_stay(etcd):
    releases = etcd.releases("shop")
    releases.publish({"token": "secret://host", "replica": "db-1.prod"})
    with etcd.settings("shop", resolve=lambda _: "db-1.prod"):
        releases.publish({**releases.current().values, "pool": 10})
        releases.publish({"host": "secret://host"})
        assert releases.rollback(1).values["replica"] == "db-1.prod"


def test_a_secret_is_not_saved_for_another_process_to_publish(current, tmp_path):
    with pytest.raises(InvalidArgument, match="nothing was saved: password holds a resolved"):
        save_settings(current, tmp_path / "shop.json")
    assert not (tmp_path / "shop.json").exists()


@dataclass
class Db:
    dsn: str

    def __post_init__(self):
        self.port = urlsplit(self.dsn).port  # Its error quotes the password.


VAULT = {"good": "postgres://app:first@db:5432", "bad": f"postgres://app:{SECRET}/@db:5432"}


def test_an_invalid_secret_is_in_no_report_error_log_or_cache_file(etcd, caplog, tmp_path):
    releases, cache = etcd.releases("shop"), tmp_path / "cache.json"
    releases.publish({"dsn": "secret://good"})
    releases.publish({"dsn": "secret://bad"})
    with pytest.raises(SettingsError, match="the newest valid release is 1") as caught:
        etcd.settings("shop", Db, resolve=VAULT.get).open()
    texts, error = [], caught.value
    while error is not None:
        texts.append(repr(error))
        error = error.__context__
    options = {"resolve": VAULT.get, "cache_file": cache, "start_on_last_valid": True}
    with etcd.settings("shop", Db, **options) as settings:
        (user,) = eventually(releases.users)
        assert "may quote the secret in dsn" in user.trouble
        texts += [user.trouble, settings.last_error, caplog.text, cache.read_text()]
    assert not [text for text in texts if SECRET in text]


def with_note(value):
    error = KeyError("pool")
    error.add_note(value)
    raise error


def with_cause(value):
    raise RuntimeError("cannot connect") from ValueError(value)


@pytest.mark.parametrize(
    ("secret", "callback", "kind"),
    [
        ("admin", int, "ValueError"),
        (SECRET, with_note, "KeyError"),
        (SECRET, with_cause, "RuntimeError"),
        (f"x-{SECRET}-x", lambda value: int(value[2:-2]), "ValueError"),
        (SECRET, lambda _: 1 / 0, None),
        (f"postgres://app:{SECRET}@db/divisions", lambda _: 1 / 0, None),
        ({"password": SECRET, "host": "db.division"}, lambda _: 1 / 0, None),
    ],
)
def test_a_failed_callback_cannot_log_a_secret(etcd, monkeypatch, secret, callback, kind):
    errors, releases = [], etcd.releases("shop")
    monkeypatch.setattr(threading, "excepthook", lambda found: errors.append(found.exc_value))
    monkeypatch.setattr(
        asyncio.BaseEventLoop,
        "call_exception_handler",
        lambda _, context: errors.append(context["exception"]),
    )
    releases.publish({"login": "1"})
    settings = etcd.settings("shop", resolve=lambda _: secret)
    settings.on_change("login")(callback)
    with settings:
        releases.publish({"login": "secret://db"})
        (error,) = eventually(lambda: errors)
    if kind is None:
        assert isinstance(error, ZeroDivisionError)
        return
    text = "".join(traceback.format_exception(error))
    assert f"callback failed: {kind} (details hidden" in text
    assert "subscription.function" in text  # the original traceback
    assert secret.strip("x-") not in text
    assert error.__context__ is None


def test_a_generated_comment_and_another_applications_setting_are_accepted(etcd):
    releases = etcd.releases("shop", env="prod-eu")
    releases.publish({"token": "secret://a", "port": "secret://b"})
    with etcd.settings("shop", env="prod-eu", resolve={"a": "prod-eu", "b": 5432}.get):
        assert "prod-eu" in etcd.releases("shop", env="test").copy_from("prod-eu").comment
        etcd.releases("other").publish({"port": 5432})
        with pytest.raises(InvalidArgument, match="port holds a resolved secret"):
            releases.publish({"port": 5432})


def test_a_reference_inside_json_text_is_not_published(etcd):
    with pytest.raises(SettingsError, match=r"dbs\[0\]: a secret:// reference inside JSON text"):
        etcd.releases("shop").publish({"dbs": ['{"password": "secret://db"}']})
    assert etcd.releases("shop").history() == ()
